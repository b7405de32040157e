// Damage is found wherever it is, and rewriting the frames brings back the very bytes.
#include "storage/segment/segment_check.hpp"

#include "storage/log/background_work.hpp"
#include "storage/log/log_scrubber.hpp"
#include "tests/unit/storage/log_harness.hpp"

#include <doctest/doctest.h>
#include <string>
#include <vector>

using namespace cairn;
using namespace cairn::testing;

namespace {

/// A log of several segments, all published, and the first store as it was written.
struct sound_log {
  sound_log() : h(env, small_config(), 5) {
    REQUIRE(h.open());
    for (int i = 0; i < 3; ++i) {
      REQUIRE(h.append(6, 300));
      REQUIRE(h.append_one("", 0, storage::frame_kind::no_op));
      REQUIRE(h.acknowledge());
      REQUIRE(h.roll());
    }
    REQUIRE(h.append(2, 100));
    REQUIRE(h.acknowledge());
    h.work();
    for (const auto& name : env.names(log_harness::k_directory)) {
      if (name.ends_with(".store"))
        stores.push_back(std::string(log_harness::k_directory) + "/" + name);
    }
    REQUIRE(stores.size() == 4);
    before = env.bytes(stores[0]);
  }

  std::vector<storage::damaged_range> damage(log_index from = log_index(1)) {
    auto check = h.log().scrubber().check(from);
    REQUIRE(check != nullptr);
    while (!check->step(100)) {
    }
    return check->damage();
  }

  [[nodiscard]] storage::frame_input copy(log_index index) const {
    const auto& entry = h.entries()[index.value() - 1];
    storage::frame_input frame;
    frame.kind = entry.kind;
    frame.term = entry.term;
    frame.index = entry.index;
    frame.timestamp_ms = entry.timestamp_ms;
    frame.record_count = entry.record_count;
    frame.base_offset = entry.base_offset;
    frame.payload = {shared_bytes::copy_of(as_byte_span(entry.payload))};
    return frame;
  }

  status mend(storage::damaged_range& range) {
    std::vector<storage::frame_input> frames;
    for (auto index = range.first_index(); index < range.end_index; index = index.next())
      frames.push_back(copy(index));
    return h.log().scrubber().replace(range, frames);
  }

  /// What differs on purpose: "durable bytes" of rewritten frames whose header was lost.
  [[nodiscard]] bool as_before() const { return env.bytes(stores[0]) == before; }

  sim_env env{5};
  log_harness h;
  std::vector<std::string> stores;
  std::vector<std::byte> before;
};

}  // namespace

TEST_CASE("segment check: a sound log has no damage, in no segment") {
  sound_log log;
  for (const auto& part : log.h.log().segments())
    CHECK(log.damage(part.base_index).empty());
  CHECK(log.h.log().scrubber().check(log.h.log().next_index()) == nullptr);
}

TEST_CASE("segment check: each flipped byte is found and repaired, and the log reads as before") {
  sound_log log;
  const auto first = log.h.log().segments().front();
  // Changed padding between frames is not damage.
  std::size_t found = 0;
  for (std::uint64_t at = storage::k_store_header_bytes; at < first.size_bytes; at += 3) {
    log.env.flip_bit(log.stores[0], at, static_cast<unsigned>(at % 8));
    auto damage = log.damage();
    if (damage.empty()) {
      log.env.flip_bit(log.stores[0], at, static_cast<unsigned>(at % 8));
      continue;
    }
    ++found;
    REQUIRE(damage.size() == 1);
    REQUIRE(damage[0].end_index == damage[0].first_index().next());
    REQUIRE(damage[0].before.end_bytes <= at);
    REQUIRE(damage[0].end_bytes > at);
    const auto mended = log.mend(damage[0]);
    REQUIRE_MESSAGE(mended.ok(), mended.error().detail);
    REQUIRE(damage[0].done());
    REQUIRE(log.damage().empty());
  }
  CHECK(found > first.size_bytes / 3 - 30);
  log.h.check_everything();
}

TEST_CASE("segment check: a damaged payload is replaced byte for byte") {
  sound_log log;
  log.env.flip_bit(log.stores[0], storage::k_store_header_bytes + storage::k_frame_header_bytes);
  CHECK_FALSE(log.as_before());
  auto damage = log.damage();
  REQUIRE(damage.size() == 1);
  REQUIRE(log.mend(damage[0]).ok());
  CHECK(log.as_before());
}

TEST_CASE("segment check: neighbours are one range, and may be replaced one after the other") {
  sound_log log;
  const std::vector<std::byte> junk(900, std::byte{0x5a});
  log.env.overwrite(log.stores[0], 400, junk);
  auto damage = log.damage();
  REQUIRE(damage.size() == 1);
  const auto first = damage[0].first_index();
  REQUIRE(damage[0].end_index > first.next());
  const std::vector one{log.copy(first)};
  REQUIRE(log.h.log().scrubber().replace(damage[0], one).ok());
  CHECK(damage[0].first_index() == first.next());
  CHECK_FALSE(damage[0].done());
  REQUIRE(log.mend(damage[0]).ok());
  CHECK(damage[0].done());
  CHECK(log.damage().empty());
  log.h.check_everything();
}

TEST_CASE("segment check: sectors that cannot be read are damage, and are written over") {
  sound_log log;
  log.env.set_bad_range(log.stores[0], 512, 200);
  auto damage = log.damage();
  REQUIRE_FALSE(damage.empty());
  for (auto& range : damage)
    REQUIRE(log.mend(range).ok());
  CHECK(log.damage().empty());
  log.h.check_everything();
}

TEST_CASE("segment check: a copy that does not fit changes nothing") {
  sound_log log;
  log.env.flip_bit(log.stores[0], storage::k_store_header_bytes + storage::k_frame_header_bytes);
  const auto damaged = log.env.bytes(log.stores[0]);
  auto range = log.damage().at(0);
  const auto refused = [&](auto spoil) {
    auto frame = log.copy(range.first_index());
    spoil(frame);
    const auto mended = log.h.log().scrubber().replace(range, {&frame, 1});
    CHECK(mended.code() == errc::invalid_argument);
    CHECK(mended.error().detail.find(log.stores[0]) != std::string::npos);
    CHECK(log.env.bytes(log.stores[0]) == damaged);
  };
  refused([](auto& frame) { frame.index = frame.index.next(); });
  refused([](auto& frame) { frame.timestamp_ms = 0; });
  refused([](auto& frame) { frame.term = frame.term.plus(5); });
  refused([](auto& frame) { frame.payload.clear(); });
  refused([](auto& frame) { ++frame.record_count; });
  // As long as what was there, but another entry.
  refused([](auto& frame) {
    std::string text(frame.payload[0].text());
    text[0] ^= 1;
    frame.payload = {shared_bytes::copy_of(as_byte_span(text))};
  });
  CHECK(log.mend(range).ok());
}

TEST_CASE("segment check: nothing is written into a segment that has been trimmed") {
  sound_log log;
  log.env.flip_bit(log.stores[0], 200);
  auto range = log.damage().at(0);
  const auto second = log.h.log().segments()[1].base_offset;
  REQUIRE(log.h.trim_to(second));
  CHECK(log.mend(range).code() == errc::offset_trimmed);
}
