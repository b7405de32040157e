// Rounds of compaction on a simulated disk and bucket, compared with a model.
#include "actors/history/loss_search.hpp"
#include "actors/history/upload_survey.hpp"
#include "tests/unit/streams/forked.hpp"

namespace cairn::testing::compactor_test {

const raft::node_id k_one(1);
const raft::node_id k_two(2);
const actors::history_config k_plain;

TEST_CASE("compactor: the hash of a key is OpenSSL's SipHash-1-3") {
  CHECK(actors::hash_of_key({}, {1, 2}) ==
        actors::key_hash{0xf739445e14ea2177, 0xd6e938e0c109d46a});
  CHECK(actors::hash_of_key(as_byte_span(std::string_view("abcdefghijklmno")), {1, 2}) ==
        actors::key_hash{0x681deca8b95cce60, 0xf792f2cf9dc95fcd});
}

TEST_CASE("compactor: kept records are compacted, but not by those after a trim of all") {
  on_disk s(k_plain);
  s.write({.what = proto::op::patch_settings{
               proto::encode_patch({{setting_number("undo_ms").value_or(0), 3'600'000}})}});
  s.put({"a"}, "<replaced>");
  s.put({"a"}, "<trimmed>");
  s.write({.stream = "kept", .what = proto::op::trim{2}});
  s.put({"a"}, "<replaced>");
  s.put({"a"}, "<live>");
  s.pass();
  REQUIRE(s.offsets().compacted_offset == 4);
  std::vector<std::uint64_t> stored;
  actors::live_scan scan(*s.log->streams(), 0, s.log->log().next_offset().value());
  while (scan.next()) {
    for (const actors::live_run& r : scan.runs()) {
      if (r.range && r.stream != storage::k_event_stream) stored.push_back(r.offset);
    }
  }
  CHECK(stored == std::vector<std::uint64_t>{1, 3});
}

TEST_CASE("compactor: a full key set keeps its size, and has each key in exactly one share") {
  actors::seen_keys keys(32 * k_kib_bytes);
  CHECK(keys.memory_bytes() < 16 * k_kib_bytes);
  std::vector<actors::key_hash> all(10'000);
  for (std::size_t i = 0; i < all.size(); ++i)
    all[i] = actors::hash_of_key({}, {i, 0});
  std::vector<int> found(all.size());
  int shares = 0;
  for (bool more = true; more; more = keys.next_share(), ++shares) {
    for (const auto& key : all)
      keys.add(key);
    for (std::size_t i = 0; i < all.size(); ++i)
      found[i] += keys.has(all[i]) ? 1 : 0;
    CHECK(keys.memory_bytes() == 32 * k_kib_bytes);
  }
  CHECK(found == std::vector<int>(all.size(), 1));
  CHECK(shares <= 7);
}

TEST_CASE("compactor: dense and sparse marks are exact and small") {
  actors::offset_marks marks;
  for (std::uint64_t i = 0; i < 70'000; i += 3)
    marks.add(1, i);
  CHECK(marks.add(2, UINT64_MAX));
  CHECK_FALSE(marks.add(1, 3));
  int wrong = 0;
  for (std::uint64_t i = 0; i < 70'000; ++i)
    wrong += marks.has(1, i) != (i % 3 == 0) || marks.has(2, i) ? 1 : 0;
  CHECK(wrong == 0);
  CHECK(marks.memory_bytes() < 12'000);
}

TEST_CASE("compactor: rounds keep the latest record of each key, and free the log") {
  for (const actors::history_config& config :
       {k_plain, actors::history_config{.compress_after_ms = 1000},
        actors::history_config{.key_table_bytes = 128}}) {
    on_disk s(config);
    for (const int appends : {300, 5, 60}) {
      s.put_some(appends, 40);
      s.pass(12);
      s.check_compacted();
    }
    CHECK(s.store->is_idle());
    CHECK(s.log->log().size_bytes() + s.store->counts().table_bytes < k_segment);
  }
}

TEST_CASE("compactor: a small stream in a large log costs only its own tables") {
  on_disk s(k_plain);
  s.put({"a", "b"});
  for (int i = 0; i < 100; ++i)
    s.write(append_of(std::string(4000, 'x'), "other"));
  s.pass();
  CHECK(s.store->counts().rewritten_bytes == 0);
  const std::size_t tables = s.log->streams()->tables()->files.size();
  s.env.fail(sim_op::read, 1, errc::io_error, s.log->streams()->tables()->files[tables / 2]->path);
  for (int i = 0; i < 12; ++i) {
    s.put({"c", "c"});
    s.pass(4);
    REQUIRE(s.offsets().compacted_offset == s.next);  // a reader would probe that table
  }
  CHECK(s.env.faults_left() == 1);
  CHECK(s.store->counts().rewritten_bytes < 2 * k_segment);
  CHECK(s.log->streams()->tables()->files.size() <= tables + 4);

  SUBCASE("until its dead records are worth moving the others") {
    s.env.clear_faults();
    for (int i = 0; i < 100; ++i)
      s.put({"c"}, std::string(4000, '2'));
    s.pass(12);
    CHECK(s.log->log().size_bytes() < k_segment);
  }
  SUBCASE("and a rebuild from the log passes each round again") {
    s.env.clear_faults();
    s.env.erase_file("/log/streams/manifest");
    s.env.erase_file("/log/streams/manifest.copy");
    REQUIRE(s.open().ok());
  }
  s.check_compacted();
}

TEST_CASE("compactor: a power cut at any step loses nothing, and the next start finishes it") {
  for (std::uint64_t step = 0, steps = 1; step <= steps; ++step) {
    CAPTURE(step);
    on_disk s(k_plain);
    s.put_some(60, 20);
    s.pass(1);
    s.lead();
    const std::uint64_t before = s.env.operations();
    if (step > 0) s.env.stop_at(before + step);
    s.pass(5, false);
    if (step == 0) steps = s.env.operations() - before;
    const actors::compaction_status told = s.store->counts().compaction;
    s.env.crash(crash_keep::at_random);
    REQUIRE(s.open().ok());
    REQUIRE(std::ranges::includes(s.shown(), s.latest));
    if (told.round == 1 && told.waits.empty()) REQUIRE(s.shown() == s.latest);
    s.pass(3);
    s.check_compacted();
  }
}

TEST_CASE("compactor: a full disk is named, and a little room is enough") {
  on_disk s(k_plain);
  s.put_some(300, 10);
  s.env.advance_ms(1000);
  s.lead();
  s.env.set_capacity_bytes(s.env.used_bytes());
  s.pass(3, false);
  CHECK(s.store->counts().compaction.waits.at(0).reason.starts_with("cannot compact"));
  const std::uint64_t full_bytes = s.env.used_bytes();
  s.env.set_capacity_bytes(full_bytes + 2 * k_segment);
  s.pass(12);
  s.check_compacted();
  CHECK(s.env.used_bytes() < full_bytes / 2);
}

TEST_CASE("compactor: a search that begins before a late checkpoint covers all its tables") {
  on_disk s(k_plain);
  s.saves_in_time = false;
  s.put_some(300, 10);
  s.env.advance_ms(1000);
  s.lead();
  s.env.set_capacity_bytes(s.env.used_bytes());
  s.pass(3, false);
  REQUIRE(s.log->streams()->tables()->files.empty());
  s.env.set_capacity_bytes(std::nullopt);
  s.pass(12);
  s.check_compacted();
}

TEST_CASE("compactor: a silent member is named, and delays the purge but no round") {
  on_disk s(k_plain);
  s.set(&stream_settings::tombstone_ms, 0);
  s.store->set_members(k_one, {k_one, k_two});
  s.put({"gone", "b"});
  s.pass();
  s.put({"gone"}, "");
  s.put({"b"});
  s.pass();
  CHECK(s.shown() == s.latest);
  CHECK(s.offsets().compacted_offset == 0);
  CHECK(s.store->is_idle());
  CHECK_FALSE(s.store->counts().compaction.is_overdue);
  s.env.advance_ms(3'600'000);
  s.pass(1);
  const actors::compaction_status told = s.store->counts().compaction;
  REQUIRE(told.waits.size() == 1);
  CHECK((told.is_overdue && told.waits[0].node == k_two));
  CHECK(told.waits[0].reason == "does not answer");

  const auto report = wire::encode_copy(wire::copy_request{.compaction = wire::round_report{1}});
  REQUIRE(s.store->receive(k_two, report.kind, report.head, report.body).ok());
  s.pass();
  CHECK(s.offsets().compacted_offset == 2);
  s.store->set_members(k_one, {k_one});
  s.pass(12);
  s.latest.erase(2);
  s.check_compacted();
  CHECK_FALSE(s.disk_has("gone"));
}

TEST_CASE("compactor: the deadline for erasure starts a round, and erases what that replaces") {
  on_disk s(actors::history_config{.erase_within_ms = 12'000});
  s.set(&stream_settings::compact_within_ms, 0);
  for (int i = 0; i < 20; ++i)
    s.write(append_of(std::string(4000, 'x'), "other"));
  s.put({"a"}, "a secret");
  s.pass();
  REQUIRE(s.disk_has("a secret"));
  s.put({"a"});
  s.pass(12);
  s.check_compacted();
  CHECK_FALSE(s.disk_has("a secret"));
}

TEST_CASE("compactor: erasure takes the replaced records of a stream that a round has lost") {
  on_disk s(actors::history_config{.erase_within_ms = 120'000});
  s.put({"a"}, "a secret");
  for (int i = 0; i < 16; ++i)
    s.write(append_of(std::string(4000, 'x'), i < 3 ? "other" : "junk"));
  s.delete_junk();
  for (int i = 0; i < 50; ++i) {  // more tables than one step of the search reads
    REQUIRE(s.store->save().ok());
    s.put({i == 0 ? "a" : std::to_string(i)});
  }
  s.lead();
  static_cast<void>(s.store->work());  // erasure begins, and then the cleaner moves the secret
  REQUIRE(as_text(s.env.bytes(s.first_file(".cleaned"))).find("a secret") != std::string::npos);
  s.write({.stream = "kept", .what = proto::op::remove{}});
  for (int i = 0; i < 39 && s.store->counts().erasure.erased_to.value() == 0; ++i)
    s.pass(1, false);
  REQUIRE(s.store->counts().erasure.erased_to.value() > 0);
  CHECK_FALSE(s.disk_has("a secret"));
}

TEST_CASE("compactor: packs are compacted during uploads, faults and restarts") {
  with_bucket s;
  s.history.key_table_bytes = 1024;
  for (int i = 0; i < 12; ++i) {
    s.put_some(40, 120);
    s.target->bucket.set_faults({.refused_one_in = i % 2 == 0 ? 0U : 20U});
    s.pass(1 + i % 5);
    if (i % 4 == 0) s.restart();
  }
  s.target->bucket.set_faults({});
  s.pass(60);
  s.check_compacted();
  CHECK(s.counts().record_bytes > 150 * s.latest.size());
  CHECK(s.counts().record_bytes < 250 * s.latest.size());
}

TEST_CASE("compactor: a bucket that is down delays the end of its streams, but not the disk") {
  with_bucket s;
  s.put({"a", "b"});
  s.pass(15);
  REQUIRE(s.counts().local_from.value() > 0);
  s.target->bucket.set_faults({.down = true});
  for (int i = 0; i < 3; ++i) {
    s.put({"a"});
    s.pass();
  }
  CHECK(s.offsets().compact_to == s.next);
  CHECK(s.offsets().compacted_offset == 2);
  s.target->bucket.set_faults({});
  s.pass(60);
  s.check_compacted();
}

TEST_CASE("compactor: a lost pack or a dead bucket holds only the streams that are there") {
  for (const bool is_down : {false, true}) {
    CAPTURE(is_down);
    with_bucket s(std::make_shared<bucket_test::test_target>(), 0U, 0U);
    const letter_writer writer([&s](const proto::command& c) { s.write(c); });
    s.write({"hurt", proto::op::create{naming({.compact = 1, .compact_within_ms = 1000})}});
    if (!is_down) s.put({"a", "b"}, std::string(5000, '1'));
    s.pass(15);
    writer.put("a", {.stream = "hurt"});
    s.write(append_of(std::string(10'000, 'x'), "other"));
    s.pass(15);
    const std::string name = s.target->packs().back();
    const std::string bytes = *s.target->bucket.find(name);
    s.target->bucket.lose(name);
    s.target->bucket.set_faults({.down = is_down});
    s.restart();
    for (int i = 0; i < 2; ++i) {
      writer.put("a", {.stream = "hurt"});
      s.put({"a", "a"});
      s.pass(20);
      s.check_compacted();
    }
    CHECK(s.offsets("hurt").compacted_offset == 1);
    CHECK(s.store->counts().compaction.waits.at(0).reason.starts_with(
        "waits for the bucket to compact 'hurt';"));
    s.target->bucket.set_faults({});
    REQUIRE(s.target->bucket.open()->put(name, bytes).ok());
    s.pass(60);
    CHECK(s.offsets("hurt").compacted_offset == 3);
    CHECK(s.ask(with_bucket::page(0, 100, "hurt")).as<records_reply>().first_offset() ==
          record_offset(2));
    CHECK(s.store->counts().compaction.waits.empty());
  }
}

TEST_CASE("compactor: packs keep a replaced record until all members have the new one") {
  with_bucket s;
  s.put({"a"});
  s.pass(15);
  s.store->set_members(k_one, {k_one, k_two});
  for (int i = 0; i < 2; ++i) {
    s.put({"a", "a"});
    s.pass(15);
  }
  CHECK(s.offsets().compact_to == s.next);
  CHECK(s.shown().contains(0));
  s.store->set_members(k_one, {k_one});
  s.pass(15);
  s.check_compacted();
}

TEST_CASE("compactor: a disk that is nearly full starts a round, also that of another member") {
  on_disk s(k_plain);
  s.set(&stream_settings::compact_within_ms, 0);
  s.put_some(300, 10);
  s.pass();
  REQUIRE(s.offsets().compact_to == 0);
  const std::uint64_t full_bytes = s.env.used_bytes();
  SUBCASE("its own") {
    s.env.set_capacity_bytes(full_bytes + 3 * k_segment);
  }
  SUBCASE("another") {
    s.store->set_members(k_one, {k_one, k_two});
    const auto report =
        wire::encode_copy(wire::copy_request{.compaction = wire::round_report{.needs_room = true}});
    REQUIRE(s.store->receive(k_two, report.kind, report.head, report.body).ok());
  }
  s.pass(12);
  CHECK(s.shown() == s.latest);
  CHECK(s.env.used_bytes() < full_bytes / 2);
}

TEST_CASE("compactor: a pack that is full after a gap row contains that row") {
  on_disk s(k_plain);
  const std::uint64_t begin = s.log->log().next_offset().value();
  s.put({"a"});
  s.env.advance_ms(5000);
  s.put({"a"});
  s.pass();
  s.check_compacted();
  actors::upload_survey survey(begin, {.bytes = k_mib_bytes, .span_ms = 1000});
  REQUIRE(survey.extend(*s.log->streams(), begin + 2, UINT64_MAX).ok());
  CHECK(survey.is_full());
  CHECK(survey.end() == begin + 1);
}

TEST_CASE("compactor: a gap row stands in for a lost pack only once it is in the bucket") {
  with_bucket s;
  s.history.upload_after_ms = 60'000;
  s.restart();
  s.put({"a"});
  s.write(append_of("plain", "other"));
  s.env.advance_ms(50'000);
  s.put({"a"});
  s.put({"a"});
  s.pass(40);
  s.check_compacted();
  REQUIRE(s.target->packs().size() == 1);  // it ends inside the gap
  s.target->bucket.lose(s.target->packs()[0]);
  s.write({.stream = "other", .what = proto::op::remove{}});
  const auto needed = [&s] {
    const actors::history_context node{
        s.env, s.log->streams(), s.log->reader(), {s.target, "c1", *s.log->streams()}};
    actors::loss_search search(node, 0);
    while (!*search.advance()) {
    }
    return search.needed();
  };
  CHECK(needed() == actors::trim_list{{"kept", 2}});
  s.pass(60);
  CHECK(needed().empty());
  s.check_compacted();
}

// Most of these takeovers run below cluster version 19. For later ones, see takeover_test.cpp.

TEST_CASE("compactor: a takeover cuts the other cluster's gap at the end of a rebuilt pack") {
  forked t(proto::k_cluster_version_breaks);
  t.both([](with_bucket& s) { s.run(30); });
  REQUIRE(t.copy.target->packs().size() == 1);
  keys_by_offset expected{{0, "cold"}};
  SUBCASE("the stream ends in the pack") {}
  SUBCASE("it goes on on the disk") {
    t.both([](with_bucket& s) { s.put({"hot"}); });
    expected[2] = "hot";
  }
  SUBCASE("it goes on in a second lost pack") {
    t.both([](with_bucket& s) {
      s.put({"hot"});
      s.run(30);
    });
  }
  t.take_over();
  CHECK(t.copy.status.trouble == "");
  CHECK(t.copy.shown() == expected);
  expected[t.copy.next] = "new";
  t.copy.put({"new"});
  t.copy.run(30);
  CHECK(t.copy.shown() == expected);
}

TEST_CASE("compactor: a takeover takes no gap from a log that has forked within the pack") {
  forked t(proto::k_cluster_version_breaks);
  t.part();
  t.copy.put({"only here"});
  t.copy.put({"only here too"});
  t.copy.run(30);
  t.original.env.advance_ms(60'000);
  SUBCASE("the other cluster has a row from after the fork") {
    t.original.write(append_of("plain", "other"));
  }
  SUBCASE("it has compacted them all") {}
  for (int i = 0; i < 10; ++i)
    t.original.put({"hot"});
  t.take_over();
  CHECK(t.copy.status.trouble.find("'kept' before offset 4") != std::string::npos);
}

TEST_CASE("compactor: a takeover takes no record that the other cluster wrote after a fork") {
  forked t(proto::k_cluster_version_breaks);
  t.both([](with_bucket& s) { s.run(30); });
  t.part();
  t.copy.put({"ours"});
  t.original.put({"alien"});  // at the same position and time
  t.copy.run(30);
  SUBCASE("both know their last common tenure") {}
  SUBCASE("the other cluster has forgotten it") {
    for (int i = 0; i < 2 * actors::k_tenures_max; ++i) {
      t.original.start_keeper();
      t.original.run(2);
    }
    REQUIRE(t.original.head().tenures(0).token() != t.copy.head().tenures(0).token());
  }
  t.take_over();
  CHECK(t.copy.status.trouble.find("'kept' before offset 3") != std::string::npos);
}

/// The copy's packs still have the key that the original has deleted.
void take_back_after_deletion(forked& t) {
  t.both([](with_bucket& s) {
    s.set(&stream_settings::tombstone_ms, 0);
    s.write(append_of(std::string(5000, 'x'), "other"));  // so that no merge takes this pack
    s.write(append_of(std::string(8000, 'x'), "junk"));
    s.run(30);
    s.put({"hot"}, "");
    s.put({"last"});
    s.run(30);
  });
  SUBCASE("the logs part before the round") {}
  SUBCASE("they part while it rewrites the pack") {
    t.both([](with_bucket& s) {
      s.lead();
      for (int turn = 0; turn < 100 && s.head().open_token() == 0; ++turn) {
        s.work(1);
        if (const auto command = s.step()) {
          s.submit(*command);
          s.keeper->command_ended(errc::none);
        }
      }
      REQUIRE((s.head().open_token() != 0 && !s.head().open_is_catalog()));
    });
    t.copy.store->set_members(k_one, {k_one, k_two});  // its round waits for that one
    t.copy.lead();
    t.copy.work(1);
    SUBCASE("the copy keeps the old pack") {}
    SUBCASE("it sweeps that in a later job") {
      t.copy.write({.stream = "junk", .what = proto::op::remove{}});
      SUBCASE("the original's leader goes on") {}
      SUBCASE("the rewrite is its last job") {
        t.original.submit(t.original.step().value());
        REQUIRE(t.original.head().last_commit() == t.copy.head().last_job());
        t.original.start_keeper();
      }
    }
  }
  t.part();
  t.copy.run(30);
  t.original.pass(60);
  CHECK(t.original.shown() == keys_by_offset{{0, "cold"}, {3, "last"}});
  t.take_back();
  REQUIRE((t.copy.counts().record_bytes > 8000) ==
          (t.copy.ask(with_bucket::page(0, 1, "junk")).code == errc::none));
  REQUIRE(t.copy.shown().contains(1));
}

TEST_CASE("compactor: a takeover that could bring back a deleted key is refused") {
  forked t;
  take_back_after_deletion(t);
  CHECK(t.original.head().refusal().find("'kept'") != std::string::npos);
  CHECK(t.original.head().last_repair() == 0);
}

TEST_CASE("compactor: a takeover brings back no key that this cluster deleted after a fork") {
  forked t(proto::k_cluster_version_breaks);
  take_back_after_deletion(t);
  CHECK(t.original.ask(with_bucket::page(1)).code == errc::unavailable);
  CHECK(t.original.status.trouble.find("'kept' before offset") != std::string::npos);
  CHECK(t.original.ask(with_bucket::page(0, 1, "other")).code == errc::none);
}

TEST_CASE(
    "compactor: an empty bucket is not erased while its first pack may get replaced records") {
  with_bucket s(std::make_shared<bucket_test::test_target>(), std::uint64_t{9000});
  s.pass();
  s.put({"a", "a"});
  s.env.advance_ms(3000);
  s.lead();
  REQUIRE(s.offsets().compact_to == 2);
  const std::uint64_t end = s.log->range().next.value();
  for (int turn = 0; turn < 300; ++turn) {  // the files do not pass the round
    s.env.advance_ms(100);
    if (const auto command = s.step()) {
      s.submit(*command);
      s.keeper->command_ended(errc::none);
    }
  }
  REQUIRE(s.target->packs().empty());
  CHECK(s.head().erased_position() < end);
  s.pass(60);
  CHECK(s.head().erased_position() >= end);
  s.check_compacted();
}

TEST_CASE("compactor: without tenures, a row at another time discredits the rows before it") {
  forked t(proto::k_cluster_version_scale);
  t.both([](with_bucket& s) { s.run(30); });
  t.part();
  t.copy.put({"ours"});
  t.copy.write(append_of("plain", "other"));
  t.original.put({"alien"});  // at the same position and time
  t.original.env.advance_ms(60'000);
  t.original.write(append_of("plain", "other"));
  t.copy.run(30);
  t.take_over();
  REQUIRE(t.copy.head().tenures().empty());
  CHECK(t.copy.status.trouble.find("'kept' before offset 3") != std::string::npos);
}

}  // namespace cairn::testing::compactor_test
