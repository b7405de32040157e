#include "actors/wire/body_compressor.hpp"

#include <algorithm>
#include <doctest/doctest.h>
#include <random>

namespace cairn::wire::body_compressor_test {

using actors::peer_envelope;
using actors::peer_kind;

peer_envelope envelope_of(std::string body) {
  return {.kind = peer_kind::append,
          .head = shared_bytes::from(std::string("head")),
          .body = shared_bytes::from(std::move(body))};
}

/// Each compression seems to take 10 ms.
struct timed_compressor {
  peer_envelope compress(std::string body) {
    peer_envelope envelope = envelope_of(std::move(body));
    compressor.compress(envelope, now_ns);
    return envelope;
  }
  bool compresses(std::string body) {
    return compress(std::move(body)).kind == peer_kind::compressed;
  }

  std::uint64_t readings = 0;
  std::uint64_t now_ns = 0;
  body_compressor compressor{[this] { return ++readings * 10'000'000; }};
};

TEST_CASE("body compressor: an envelope comes back whole, and all followers share the work") {
  timed_compressor s;
  const std::string body(100'000, 'b');
  for (int follower = 0; follower < 2; ++follower) {
    peer_envelope envelope = s.compress(body);
    CHECK(envelope.body.size() < 1000);
    REQUIRE(expand(envelope, body.size()).ok());
    CHECK(envelope.kind == peer_kind::append);
    CHECK(envelope.head.text() == "head");
    CHECK((envelope.body.text() == body));
  }
  CHECK(s.readings == 2);
}

TEST_CASE("body compressor: it uses a quarter of a core at most") {
  timed_compressor s;
  int compressed = 0;
  for (std::size_t i = 0; i < 1000; ++i, s.now_ns += 10'000'000)
    compressed += s.compresses(std::string(5000 + i, 'b')) ? 1 : 0;
  CHECK(compressed == doctest::Approx(275).epsilon(0.02));  // with the burst of one second
}

TEST_CASE(
    "body compressor: it tries ever less of data that does not shrink, but notices a change") {
  timed_compressor s;
  std::mt19937 random(1);  // NOLINT(cert-msc*): it must repeat
  std::string noise(5000, ' ');
  for (int i = 0; i < 500; ++i, s.now_ns += 1'000'000'000) {
    std::ranges::generate(noise, [&] { return static_cast<char>(random()); });
    CHECK_FALSE(s.compresses(noise));
  }
  CHECK(s.readings / 2 < 40);
  for (std::size_t i = 0; i < 64; ++i)
    s.compress(std::string(5000 + i, 'b'));
  s.now_ns += 10'000'000'000;
  CHECK(s.compresses(std::string(9000, 'b')));
}

TEST_CASE("body compressor: an envelope that is damaged, too large or of another kind is refused") {
  const peer_envelope good = timed_compressor().compress(std::string(100'000, 'b'));
  const auto is_refused = [](peer_envelope envelope, std::size_t bytes_max = k_mib_bytes) {
    return expand(envelope, bytes_max).code() == errc::invalid_argument;
  };
  const auto changed = [](const shared_bytes& bytes, std::size_t at, char by) {
    std::string text(bytes.text());
    text[at] = static_cast<char>(text[at] ^ by);
    return shared_bytes::from(std::move(text));
  };
  CHECK_FALSE(is_refused(good));
  CHECK(is_refused(good, 99'999));
  peer_envelope bad = good;
  for (const std::size_t at : {0U, 1U, 4U}) {  // the kind becomes `inspect`; the size changes
    bad.head = changed(good.head, at, 4);
    CHECK(is_refused(bad));
  }
  bad = good;
  for (std::size_t size = 0; size < good.body.size(); ++size) {
    bad.body = good.body.slice(0, size);
    CHECK(is_refused(bad));
  }
  bad.body = changed(good.body, good.body.size() - 1, 1);
  CHECK(is_refused(bad));
}

}  // namespace cairn::wire::body_compressor_test
