// Two clusters with a compacted stream, one of which takes over the bucket of the other.
#pragma once

#include "tests/unit/streams/compacting.hpp"

namespace cairn::testing::compactor_test {

/// Two nodes with the same past. The original goes on alone, and replaces the key "hot".
struct forked {
  explicit forked(std::uint64_t version = proto::k_cluster_version_max)
      : original(std::make_shared<bucket_test::test_target>(), 0U, k_mib_bytes, version),
        copy(std::make_shared<bucket_test::test_target>(), 0U, k_mib_bytes, version) {
    both([](with_bucket& s) {
      s.put({"cold"});
      s.put({"hot"});
    });
  }

  void both(const auto& step) {
    step(original);
    step(copy);
  }
  void part() {
    static_cast<void>(copy.env.random_u64());
    copy.start_keeper();
  }
  /// The copy gets the original's bucket, where a round has replaced the packs that it needs.
  void lose_packs() {
    original.put({"hot"});
    original.put({"hot"});
    original.run(30);
    original.pass(60);
    original.check_compacted();
    share_bucket(copy, original, "recovered");
  }
  void take_over() {
    lose_packs();
    claim(copy);
  }
  /// As if the copy had taken over while its packs were there, and had discarded the original's.
  void take_back() {
    const std::string name = original.target->catalogs().back();
    REQUIRE(copy.target->bucket.open()->put(name, *original.target->bucket.find(name)).ok());
    claim(copy);
    take_bucket(original, copy, "c1");
  }
  static void take_bucket(with_bucket& taker, const with_bucket& other,
                          const std::string& cluster) {
    share_bucket(taker, other, cluster);
    claim(taker);
  }
  static void share_bucket(with_bucket& taker, const with_bucket& other,
                           const std::string& cluster) {
    taker.history.target = taker.target = other.target;
    for (int i = 0; i < 10'000; ++i)
      static_cast<void>(taker.env.random_u64());
    taker.restart();
    taker.start_keeper(cluster);
    taker.run(20);
    REQUIRE(taker.head().findings().missing_packs() > 0);
  }
  static void ask_for_takeover(with_bucket& taker, bool accepts_gaps = false) {
    v1::HistoryCommand c;
    c.mutable_takeover()->set_accepts_gaps(accepts_gaps);
    const std::string body = c.SerializeAsString();
    taker.write({.what = proto::op::history{body}});
  }
  static void claim(with_bucket& taker, bool accepts_gaps = false) {
    ask_for_takeover(taker, accepts_gaps);
    taker.run(30);
    REQUIRE(taker.status.writes == taker.head().refusal().empty());
  }

  with_bucket original;
  with_bucket copy;
};

}  // namespace cairn::testing::compactor_test
