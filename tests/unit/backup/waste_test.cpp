// When a backup becomes a full one.
#include "apps/backup/take/waste.hpp"

#include "storage/sim/sim_bucket.hpp"
#include "storage/sim/sim_env.hpp"

#include <doctest/doctest.h>

namespace cairn::backup {
namespace {

/// A backup of 100 MB of a compacted stream that has had a billion updates.
struct updated_table {
  /// All of its records are live, and a gap follows each.
  void fill(std::size_t record_bytes) {
    constexpr unix_ms k_time_ms = 1'800'000'000'000;
    constexpr std::uint64_t k_records = 100;
    const shared_bytes record = shared_bytes::from(std::string(record_bytes, 'x'));
    proto::backup_page page;
    for (std::uint64_t at = 0; at < 1000 * k_records; at += 1000) {
      page.runs.push_back({1, at, 1, at, k_time_ms, record, true});
      page.runs.push_back({1, at + 1, 999, at + 999, k_time_ms, {}, true});
    }
    const parcel one = *write_parcel(*store, last, page, false);
    last.records.assign(100'000'000 / one.size_bytes, one);
    last.live_bytes = last.records.size() * k_records * record_bytes;
    last.record_count = 1'000'000'000;
    last.has_gaps = true;
  }
  bool becomes_full() {
    const auto without_undo = [](const read_request&) -> result<shared_bytes> {
      return error{errc::unsupported, "this cluster keeps no removals"};
    };
    return *is_wasteful({"c", without_undo}, *store, last);
  }

  testing::sim_env world;
  testing::sim_bucket bucket{world};
  std::unique_ptr<target> store = bucket.open();
  manifest last;
};

TEST_CASE_FIXTURE(updated_table, "waste: replaced records count, but headers and gaps do not") {
  for (const std::size_t record_bytes : {10U, 100U, 10'000U}) {
    CAPTURE(record_bytes);
    fill(record_bytes);
    const std::uint64_t all = last.live_bytes;
    CHECK_FALSE(becomes_full());
    last.live_bytes = all / 2;
    CHECK_FALSE(becomes_full());
    last.live_bytes = all / 3;
    CHECK(becomes_full());
  }
}

TEST_CASE_FIXTURE(updated_table, "waste: a damaged or missing sample leads to a full backup") {
  fill(10);
  REQUIRE(store->remove(last.records[0].name()).ok());
  CHECK(becomes_full());
  REQUIRE(store->put(last.records[0].name(), "damaged").ok());
  CHECK(becomes_full());
}

}  // namespace
}  // namespace cairn::backup
