#include "net/kafka/wire.hpp"

#include "net/kafka/frame_buffer.hpp"

#include <doctest/doctest.h>

namespace cairn::net::kafka {
namespace {

using namespace std::string_literals;

struct sample_message {
  std::int16_t number = 0;
  std::string name;
  nullable_string note;
  std::vector<std::int8_t> list;
  std::int8_t newer = 9;

  void fields(auto& f) { f(number)(name)(note)(list)(newer, since(1)); }
  bool operator==(const sample_message&) const = default;
};

const sample_message k_sample{-2, "ab", std::nullopt, {1, 2}, 9};
const std::string k_classic_bytes = "\xff\xfe\0\2ab\xff\xff\0\0\0\2\1\2"s;
const std::string k_flexible_bytes = "\xff\xfe\3ab\0\3\1\2\x09\0"s;

/// Version 1 is flexible.
std::optional<sample_message> sample_in(std::string_view bytes, int version,
                                        std::size_t elements_max = 10) {
  sample_message found;
  message_reader from(bytes, version, version == 1, elements_max);
  if (!from(found).ok() || !from.rest().empty()) return std::nullopt;
  return found;
}

/// Returns how many bytes the buffer has taken.
std::size_t feed(frame_buffer& to, std::string_view bytes) {
  if (to.wanted_capacity() != to.capacity()) to.resize(to.wanted_capacity());
  const std::span<char> room = to.room();
  const std::size_t size = bytes.copy(room.data(), room.size());
  to.received(size);
  return size;
}

TEST_CASE("message_writer: one description gives the classic and the flexible encoding") {
  sample_message message = k_sample;
  std::string classic;
  std::string flexible;
  message_writer(classic, 0, false)(message);
  message_writer(flexible, 1, true)(message);
  CHECK(classic == k_classic_bytes);
  CHECK(flexible == k_flexible_bytes);
}

TEST_CASE("message_writer: cuts a text that its length cannot describe") {
  std::string text(40'000, 'x');
  std::string bytes;
  message_writer(bytes, 0, false)(text);
  CHECK(bytes == "\x7f\xff" + text.substr(0, k_string_bytes_max));
}

TEST_CASE("message_reader: reads both encodings, and refuses every truncation") {
  for (const int version : {0, 1}) {
    const std::string& bytes = version == 0 ? k_classic_bytes : k_flexible_bytes;
    CHECK(sample_in(bytes, version) == k_sample);
    for (std::size_t size = 0; size < bytes.size(); ++size)
      CHECK_FALSE(sample_in(bytes.substr(0, size), version));
  }
}

TEST_CASE("message_reader: skips tagged fields") {
  CHECK(sample_in("\xff\xfe\3ab\0\3\1\2\x09\2\0\1x\x80\1\2yz"s, 1) == k_sample);
}

TEST_CASE("message_reader: refuses impossible lengths, and too many elements") {
  CHECK_FALSE(sample_in("\0\0\xff\xfe\xff\xff\0\0\0\0"s, 0));
  CHECK_FALSE(sample_in("\0\0\0\0\xff\xff\x7f\xff\xff\xff\1"s, 0));
  CHECK(sample_in(k_classic_bytes, 0, 2));
  CHECK_FALSE(sample_in(k_classic_bytes, 0, 1));
}

TEST_CASE("frame_buffer: gives the same frames however the bytes arrive") {
  const std::vector<std::string> sent{"a", "", std::string(70'000, 'b'), "cd"};
  std::string bytes;
  for (const std::string& one : sent) {
    blob frame{one};
    message_writer(bytes, 0, false)(frame);
  }
  for (const std::size_t piece : {3U, 4096U, 1'000'000U}) {
    frame_buffer in;
    std::vector<std::string> found;
    for (std::string_view rest = bytes; !rest.empty();) {
      const std::size_t taken = feed(in, rest.substr(0, piece));
      if (taken == 0) FAIL("it has no room, and no frame");
      rest.remove_prefix(taken);
      while (const auto frame = in.frame()) {
        found.emplace_back(*frame);
        in.drop(*frame);
      }
    }
    CHECK(found == sent);
    CHECK(in.held().empty());
  }
}

TEST_CASE("frame_buffer: grows with what has arrived, not with the claimed size") {
  frame_buffer in;
  std::size_t arrived = feed(in, "\x7f\xff\xff\xff");
  CHECK(in.claimed() == 0x7fff'ffff);
  while (arrived < 200'000) {
    CHECK(in.capacity() <= std::max(frame_buffer::k_small_bytes, 4 * arrived));
    const std::size_t taken = feed(in, std::string(10'000, 'x'));
    REQUIRE(taken > 0);
    arrived += taken;
  }
  CHECK_FALSE(in.frame());
}

}  // namespace
}  // namespace cairn::net::kafka
