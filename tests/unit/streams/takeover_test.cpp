// A takeover rebuilds all missing packs, or none.
#include "actors/history/takeover_proof.hpp"
#include "tests/unit/streams/forked.hpp"

namespace cairn::testing::compactor_test::takeover_test {

TEST_CASE("takeover: a proof needs the pack's commit there, and its last round here") {
  using actors::pack_proof;
  actors::own_history own;
  own.cluster_id = "recovered";
  v1::Tenure& ours = *own.head.add_tenures();
  ours.set_token(1);
  ours.set_last_job(5);
  ours.set_cluster_id("old");
  v1::Catalog other;
  other.set_cluster_id("old");
  v1::Tenure& theirs = *other.add_tenures() = ours;
  v1::PackRow missing;
  missing.set_job(5);
  v1::PackRow successor;
  successor.set_job(7);
  v1::PackOrigin& origin = *successor.mutable_origin();
  const auto is = [&](pack_proof expected) {
    return actors::prove_pack(own, missing, other, successor) == expected;
  };
  CHECK(is(pack_proof::unproven));  // the other log may have cancelled job 5
  theirs.set_last_commit(5);
  CHECK(is(pack_proof::proven));
  theirs.clear_last_commit();
  theirs.set_last_job(9);
  CHECK(is(pack_proof::proven));

  SUBCASE("the pack is from after the fork") {
    missing.set_job(6);
    CHECK(is(pack_proof::unproven));
  }
  SUBCASE("the other cluster is a later recovery") {
    other.set_cluster_id("third");
    CHECK(is(pack_proof::unproven));
  }
  SUBCASE("it has rebuilt the pack without a proof") {
    origin.set_unproven_job(7);
    CHECK(is(pack_proof::unproven));
  }
  SUBCASE("it has compacted the pack") {
    origin.set_compacted_job(7);
    origin.mutable_round()->set_round(3);
    origin.mutable_round()->set_began_ms(1000);
    own.rounds.set_round(3);
    CHECK(is(pack_proof::unless_gaps));
    *own.rounds.add_last_of_terms() = origin.round();
    CHECK(is(pack_proof::proven));
  }
  SUBCASE("a transaction was open") {
    missing.mutable_origin()->set_has_open_transaction(true);
    CHECK(is(pack_proof::unless_gaps));
    own.cluster_id = "old";
    CHECK(is(pack_proof::unless_gaps));
  }
  SUBCASE("both have continued the same tenure") {
    ours.set_last_job(9);
    CHECK(is(pack_proof::unproven));
  }
  SUBCASE("only a later pack is common") {
    theirs.set_token(2);
    CHECK(is(pack_proof::unproven));
    v1::PackRow& later = *other.add_packs();
    later.set_job(6);
    later.set_file_bytes(1);
    own.packs.push_back(std::make_shared<v1::PackRow>(later));
    CHECK(is(pack_proof::unless_gaps));
  }
}

TEST_CASE("takeover: a lost round refuses it, also without an owner, until gaps are accepted") {
  forked t;
  t.both([](with_bucket& s) { s.run(30); });
  t.take_over();
  with_bucket& s = t.copy;
  CHECK(s.status.trouble.find("come back in 'kept'") != std::string::npos);
  s.target->bucket.lose(actors::k_owner_name);
  const std::vector<std::string> objects = s.target->bucket.names();
  s.run(30);
  const record_offset end = s.log->range().next;
  s.run(30);
  CHECK(s.log->range().next == end);
  CHECK(s.target->bucket.names() == objects);
  CHECK(s.head().last_repair() == 0);

  forked::claim(s, true);
  CHECK(s.status.writes);
  CHECK(!s.head().accepts_gaps());
  CHECK(s.status.trouble.find("'kept' before offset 2") != std::string::npos);
}

TEST_CASE("takeover: whenever the version rises, an unproven one is refused or warns") {
  std::set<bool> refusals;
  constexpr int k_steps = 300;
  bool was_finished = false;  // when the version rose
  for (int rises_at = 0; !was_finished; ++rises_at) {
    CAPTURE(rises_at);
    REQUIRE(rises_at < k_steps);
    forked t(proto::k_cluster_version_proofs - 1);
    t.both([](with_bucket& s) { s.run(30); });
    t.lose_packs();
    with_bucket& s = t.copy;
    forked::ask_for_takeover(s);
    std::string warnings;
    for (int step = 0; step < k_steps; ++step) {
      if (step == rises_at) {
        was_finished = s.head().last_repair() != 0;
        s.write_control({}, proto::k_cluster_version_proofs);
      }
      const actors::history_effects out = s.keeper->work();
      for (const std::string& warning : out.warnings)
        warnings += warning;
      if (out.command) {
        s.submit(*out.command);
        s.keeper->command_ended(errc::none);
      }
      if (step % 10 == 9) s.work(1);
    }
    const bool is_refused = !s.head().refusal().empty();
    CHECK(is_refused != warnings.contains("without a proof"));
    CHECK(is_refused == (s.head().last_repair() == 0));
    refusals.insert(is_refused);
  }
  CHECK(refusals.size() == 2);
}

TEST_CASE("takeover: a leader that meets its clone's catalog leaves their common tenure") {
  forked t;
  t.both([](with_bucket& s) { s.run(30); });
  const int tenures = t.copy.head().tenures_size();
  const std::uint64_t last_job = t.copy.head().last_job();
  static_cast<void>(t.copy.env.random_u64());
  t.original.put({"later"});
  t.original.run(30);
  const std::string name = t.original.target->catalogs().back();
  REQUIRE(t.copy.target->bucket.open()->put(name, *t.original.target->bucket.find(name)).ok());
  forked::claim(t.copy);
  REQUIRE(t.copy.head().tenures_size() == tenures + 1);
  CHECK(t.copy.head().tenures(tenures - 1).last_job() == last_job);
}

TEST_CASE("takeover: a round that both logs have needs no flag") {
  forked t;
  t.both([](with_bucket& s) {
    s.run(30);
    s.put({"hot"});
    s.env.advance_ms(1500);
    s.lead();
    REQUIRE(s.offsets().compact_to == 3);
  });
  t.original.pass(60);
  forked::take_bucket(t.copy, t.original, "recovered");
  CHECK(t.copy.status.writes);
  CHECK(t.copy.shown() == t.copy.latest);
}

}  // namespace cairn::testing::compactor_test::takeover_test
