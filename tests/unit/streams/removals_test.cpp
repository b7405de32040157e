// The rows of removals, what files hold for them, and when they end.
#include "actors/state/rules/removal_rules.hpp"
#include "proto/settings_codec.hpp"
#include "storage/base/text.hpp"
#include "tests/support/keyed_writes.hpp"
#include "tests/unit/streams/checked_state.hpp"
#include "tests/unit/streams/modelled_stream.hpp"
#include "tests/unit/streams/undoing_state.hpp"

namespace cairn::testing::removals_test {

TEST_CASE("removals: each row keeps what it has removed, until both clocks say that it is old") {
  undoing s;
  for (int i = 0; i < 3; ++i)
    s.submit(append_of("r", "s"));
  s.submit({"s", op::trim{1}});
  s.lead(s.now_ms, 0);
  CHECK(s.fates() == "kLL");
  s.now_ms += 10'000;
  s.submit({"s", op::remove{}});
  s.submit(append_of("r", "s"));
  s.lead(s.now_ms + 100 * k_hour_ms, 10'000);
  s.lead(s.now_ms, k_hour_ms);
  CHECK(s.fates() == "kkkL");
  s.lead(s.now_ms + k_hour_ms - 5000, 2 * k_hour_ms);
  CHECK(s.fates() == ".kkL");
  s.lead(s.now_ms + k_hour_ms + 1000, 2 * k_hour_ms);
  CHECK(s.fates() == "...L");
}

TEST_CASE("removals: the deletion of a stream without live records is one, from its version on") {
  for (const auto rules :
       {proto::k_cluster_version_fetch_codecs, proto::k_cluster_version_replace}) {
    undoing s(rules);
    s.submit({"empty", op::create{}});
    s.submit({"empty", op::remove{}});
    CHECK(s.plain.kept().listed_count() == (rules == proto::k_cluster_version_replace ? 1 : 0));
  }
}

TEST_CASE("removals: a round stops at an open record that a trim has passed") {
  undoing s;
  s.submit({"kept", op::create{naming({.compact = 1})}});
  letter_writer writer{[&s](const proto::command& c) { s.submit(c); }};
  writer.put("a");
  writer.put_open("a");
  writer.put("b");
  s.submit({"kept", op::trim{2}});
  s.now_ms += 10'000;
  v1::CompactionCommand c;
  c.mutable_begin()->set_settled_ms(s.now_ms);
  c.mutable_begin()->set_log_ms(s.now_ms);
  c.mutable_begin()->set_slowdown(1);
  c.mutable_begin()->set_takes_all(true);
  s.submit({.what = op::compaction{c.SerializeAsString()}});
  CHECK(s.plain.compaction().of(s.plain.find("kept")->id).compact_to == 1);
}

TEST_CASE("removals: an expiry is kept only while its setting is new") {
  undoing s;
  settings_change brief;
  brief[number_of_setting(&stream_settings::expire_ms)] = 1;
  s.submit({"usual", op::create{brief}});
  for (const char* name : {"usual", "slip"})
    s.submit(append_of("r", name));
  s.submit({"slip", op::configure{brief}});
  const log_index slip = s.plain.applied().entry.index;
  s.now_ms += k_hour_ms;
  for (const char* name : {"usual", "slip"})
    s.submit({name, op::expire{static_cast<std::uint64_t>(s.now_ms)}});
  CHECK(s.fates() == ".k");
  CHECK(s.loaded->kept().listed_count() == 1);
  s.apply(control_after(s.plain.applied(), ending(slip)));
  CHECK(s.loaded->kept().all().empty());
}

TEST_CASE("removals: the cluster's shorter retention also keeps a stream that is deleted later") {
  undoing s;
  for (const char* name : {"old", "a", "b"})
    s.submit(append_of("r", name));
  s.apply(control_after(s.plain.applied(), {}, record_offset(1)));
  s.submit({.what = op::patch_settings{patch_of("retention_ms", 30)}});
  const log_index slip = s.plain.applied().entry.index;
  s.apply(control_after(s.plain.applied(), {}, record_offset(3)));
  s.submit({"b", op::remove{}});
  CHECK(s.fates() == ".kk");
  CHECK(s.loaded->applied().kept_below.value() == 1);
  s.apply(control_after(s.plain.applied(), ending(slip)));
  CHECK(s.fates() == "...");
  CHECK(s.loaded->applied().kept_below.value() == 3);
}

TEST_CASE(
    "removals: at the limit the busiest subject loses its oldest, with that stream's others") {
  undoing s;
  for (const char* name : {"a", "b", "b", "c", "d", "e", "f"})
    s.submit(append_of("r", name));
  s.submit({.stream = "a", .what = op::remove{}, .sender = "ada"});
  s.submit({.stream = "b", .what = op::trim{1}, .sender = "bob"});
  for (const char* name : {"b", "c", "d"})
    s.submit({.stream = name, .what = op::remove{}, .sender = "busy"});
  CHECK(s.fates() == "k..kkLL");
  for (const char* name : {"e", "f"})
    s.submit({.stream = name, .what = op::remove{}, .sender = "busy"});
  CHECK(s.fates() == "k...kkk");
}

TEST_CASE("removals: a prefix finds only its own rows, held or not") {
  undoing s(proto::k_cluster_version_max);
  s.lose("ended");
  s.begin_undo("copy", s.lose("ab"));
  for (const char* name : {"b", "a", "c"})
    s.lose(name);
  CHECK(s.loaded->kept().complete_from_ms() == 0);
  s.now_ms += 5;
  s.lose("ac");
  for (const actors::stream_state* state : {&s.plain, s.loaded.get()}) {
    using numbers = std::vector<std::uint64_t>;
    CHECK(state->kept().numbers_under("a", 3) == numbers{2, 4, 6});
    CHECK(state->kept().numbers_under("ab~1", 3) == numbers{2});
    CHECK(state->kept().numbers_under("ended", 3) == numbers{});
    CHECK_FALSE(state->kept().numbers_under("a", 2).has_value());
    CHECK(state->kept().complete_from_ms() == s.now_ms - 5);
  }
}

TEST_CASE("removals: neither time, space, the limit nor undo_ms 0 ends a row that an undo reads") {
  undoing s(proto::k_cluster_version_one_history);
  s.begin_undo("copy", s.lose("a"));
  for (const char* name : {"b", "c", "d", "e", "f"})
    s.lose(name);
  CHECK(s.fates() == "k.kkkk");
  s.wait(2 * k_hour_ms);
  CHECK(s.fates() == "k.....");
  s.lose("g");
  s.lead(s.now_ms, s.waited_ms, log_index(UINT64_MAX));
  CHECK(s.fates() == "k......");
  s.lose("h");
  s.settings.values.undo_ms = 0;
  s.wait(1);
  CHECK(s.fates() == "k.......");
  s.settings.values.undo_ms = k_hour_ms;
  s.finish_undo("copy");
  s.wait(1);
  CHECK(s.loaded->kept().all().empty());
}

TEST_CASE("removals: an undo holds nothing before its cluster version") {
  undoing s(proto::k_cluster_version_one_history - 1);
  const proto::undo_mark mark = s.lose("a");
  s.begin_undo("copy", mark);
  CHECK(s.loaded->kept().holds().empty());
  s.apply(control_after(s.plain.applied(), {}, {}, proto::k_cluster_version_one_history));
  s.begin_undo("copy", mark);
  s.wait(2 * k_hour_ms);
  CHECK(s.fates() == "k");
}

TEST_CASE("removals: an undo that begins while the end of its row is on the way keeps it") {
  undoing s(proto::k_cluster_version_one_history);
  const proto::undo_mark mark = s.lose("a");
  const std::string end =
      s.driver.control(s.plain, s.settings, {{}, true}, {log_index(UINT64_MAX)});
  s.begin_undo("copy", mark);
  s.apply(control_after(s.plain.applied(), end));
  CHECK(s.fates() == "k");
  s.submit({"copy", op::remove{}});
  s.apply(control_after(s.plain.applied(), end));
  CHECK(s.fates() == "k");
}

TEST_CASE("removals: an undo holds its source's later deletion, but no later trim") {
  undoing s(proto::k_cluster_version_one_history);
  for (int i = 0; i < 3; ++i)
    s.submit(append_of("r", "a"));
  const proto::undo_mark mark = s.next_removal_of("a");
  s.submit({"a", op::trim{1}});
  s.begin_undo("copy", mark);
  s.submit({"a", op::trim{2}});
  s.submit({"a", op::remove{}});
  s.wait(2 * k_hour_ms);
  CHECK(s.fates() == "kkk");
  CHECK(s.loaded->kept().listed_count() == 2);
}

TEST_CASE("removals: giving up an undo begins the time again, by both clocks") {
  for (const std::string copy : {"copy", "default"}) {
    undoing s(proto::k_cluster_version_one_history);
    s.begin_undo(copy, s.lose("a"));
    s.wait(2 * k_hour_ms);
    s.lose("b");
    s.wait(k_hour_ms / 2);
    s.submit({copy, copy == "copy" ? proto::operation(op::remove{}) : op::trim{0}});
    s.wait(k_hour_ms - 5000);
    CHECK(s.fates() == "k.");
    s.lead(s.now_ms + 100 * k_hour_ms, s.waited_ms);
    CHECK(s.fates() == "k.");
    s.wait(10'000);
    CHECK(s.fates() == "..");
  }
}

TEST_CASE("removals: the deadline for erasure ends held and renewed rows") {
  undoing s(proto::k_cluster_version_one_history);
  s.settings.values.erase_within_ms = 12 * k_hour_ms;
  s.begin_undo("held", s.lose("a"));
  s.begin_undo("given-up", s.lose("b"));
  s.wait(2 * k_hour_ms - 5000);
  s.submit({"given-up", op::remove{}});
  CHECK(s.fates() == "kk");
  s.wait(10'000);
  CHECK(s.fates() == "..");
  s.submit({"held", op::remove{}});
  CHECK(s.loaded->kept().holds().empty());
}

TEST_CASE("removals: a full follower foresees that an undo holds a row") {
  undoing s(proto::k_cluster_version_one_history);
  const proto::undo_mark mark = s.lose("a");
  const auto ends_all = [&s](const std::string& end) {
    log_index newest = s.plain.kept().newest_entry();
    REQUIRE(foresee_removals(s.plain.tables(), control_after(s.plain.applied(), end), newest));
    return newest == log_index{};
  };
  const auto order = [&s] {
    return s.driver.control(s.plain, s.settings, {{}, true}, {log_index(UINT64_MAX)});
  };
  const std::string early = order();
  CHECK(ends_all(early));
  s.begin_undo("copy", mark);
  CHECK(!ends_all(early));
  s.lose("b");
  CHECK(!ends_all(order()));
}

TEST_CASE("removals: a leader whose settings may be outdated does not turn them off") {
  undoing s;
  s.settings.values.undo_ms = 0;
  const auto told = [&s](const actors::stream_state& state, bool knows_settings) {
    v1::RemovalControl c;
    REQUIRE(c.ParseFromString(s.driver.control(state, s.settings, {{}, knows_settings}, {})));
    return c.has_undo_ms() ? c.undo_ms() : state.kept().head().undo_ms();
  };
  CHECK(told(s.plain, false) != 0);
  CHECK(told(actors::stream_state(), false) != 0);  // it is about to raise the cluster version
  CHECK(told(s.plain, true) == 0);
}

TEST_CASE("removals: a full follower releases nothing that an unwritten entry keeps") {
  stored_streams s(actors::history_config{});
  s.write({.what = op::patch_settings{patch_of("undo_ms", k_hour_ms)}});
  s.fill(4, 2);
  actors::applied_streams& streams = *s.log->streams();
  actors::applied_point at = streams.summary().applied;
  const auto pass = [&](const raft::entry& e) {
    REQUIRE(streams.release_early(e));
    at.entry = e.position();
  };
  const proto::command removal{"junk", op::remove{}};
  pass(entry_of_write({&removal, 1}, at.entry.index.next(), at.next_position, 0));
  pass(control_after(at, {}, record_offset(4)));
  CHECK(streams.released_early().value() == 0);
  pass(control_after(at, ending(at.entry.index)));
  CHECK(streams.released_early().value() == 4);
}

TEST_CASE("removals: erasure does not pass a row, on the disk or in the bucket") {
  bucket_test::tiered s(std::make_shared<bucket_test::test_target>(), 30'000);
  s.write({.what = op::patch_settings{patch_of("undo_ms", k_hour_ms)}});
  s.fill(60, 60);
  const actors::applied_point before = s.log->streams()->summary().applied;
  s.delete_junk();
  s.run();
  CHECK(s.counts().record_bytes > 25'000);
  CHECK(s.head().erased_position() <= before.next_position.value());
  CHECK(s.store->counts().erasure.erased_to <= before.next_position);
  s.commit(control_after(s.log->streams()->summary().applied, ending(before.entry.index.next())));
  s.run(30);
  CHECK(s.counts().record_bytes < 1000);
  CHECK(s.store->counts().erasure.erased_to > before.next_position);
}

TEST_CASE("removals: a lost pack is given up only when those that keep its records have ended") {
  bucket_test::tiered s;
  s.write({.what = op::patch_settings{patch_of("undo_ms", k_hour_ms)}});
  s.fill(100, 1);
  s.run(30);
  for (const std::string& name : s.target->bucket.names())
    s.target->bucket.lose(name);
  s.run(30);
  const unix_ms until_ms = s.env.now_ms() + k_hour_ms;
  std::uint64_t next_offset = 100;
  SUBCASE("a deletion") {
    s.write({"kept", op::remove{}});
    next_offset = 0;
  }
  SUBCASE("a trim") {
    s.write({"kept", op::trim{100}});
  }
  SUBCASE("the cluster's retention") {
    s.write({.what = op::patch_settings{patch_of("retention_ms", 1000)}});
    s.begin_at(s.log->range().next);
  }
  const log_index removed = s.log->streams()->summary().applied.entry.index;
  s.run(5);
  s.fill(10, 1);
  s.write({"kept", op::trim{next_offset + 5}});
  s.run(120);
  CHECK(s.target->bucket.names().empty());
  CHECK(s.status.trouble.find(utc_text(until_ms)) != std::string::npos);
  CHECK(s.log->streams()->summary().kept_removals == 2);

  // The later one keeps only records that are not lost.
  s.commit(control_after(s.log->streams()->summary().applied, ending(removed)));
  s.run(120);
  CHECK(s.head().findings().missing_packs() == 0);
  CHECK(s.status.trouble == "");
  CHECK(s.log->streams()->summary().kept_removals == 1);
}

// Another node may have a gap row there, which begins below the floor.
TEST_CASE("removals: an undo that starts too low gets gaps for what had expired before") {
  gap_reads_test::modelled_stream s;
  s.write({.what = op::patch_settings{patch_of("undo_ms", k_hour_ms)}});
  const auto keep_for = [&s](std::uint64_t ms) {
    settings_change change;
    change[number_of_setting(&stream_settings::retention_ms)] = ms;
    s.write({"s", op::configure{change}});
  };
  keep_for(60'000);
  s.append("ab");
  s.begin_round();
  s.env.advance_ms(40'000);
  s.append("cd");
  s.env.advance_ms(30'000);
  s.write_control();
  const stream_info was = s.info();
  REQUIRE(was.bounds.lowest.value() == 2);
  SUBCASE("a deletion") {
    s.write({"s", op::remove{}});
  }
  SUBCASE("a shorter retention") {
    keep_for(1000);
  }
  const std::uint64_t removal = s.log->streams()->with_state(
      [](const actors::stream_state& now, const auto&) { return now.kept().head().last_number(); });

  const actors::read_outcome got =
      s.ask({removed_query{.places = {{removal, was.stream_id, 0, 0, 4}}}});
  REQUIRE_MESSAGE(got.code == errc::none, got.detail);
  const auto page = proto::decode_page(got.as<backup_reply>().page);
  REQUIRE(page.ok());
  std::string runs;
  for (const proto::saved_run& r : page->runs) {
    if (r.count > 0) runs += fmt::format("{}+{}{} ", r.offset, r.count, r.is_gap() ? " gap" : "");
  }
  CHECK(runs == "0+2 gap 2+2 ");
}

TEST_CASE("removals: an undo of the cluster's retention starts above what had expired before") {
  gap_reads_test::modelled_stream s;
  s.write({.what = op::patch_settings{patch_of("undo_ms", k_hour_ms)}});
  settings_change change;
  change[number_of_setting(&stream_settings::retention_ms)] = 600'000;
  s.write({"s", op::configure{change}});
  s.append("ab");
  s.env.advance_ms(400'000);
  s.append("ab");
  s.append("ab");
  s.begin_round();
  s.finish_round();
  s.env.advance_ms(300'000);
  s.write_control();
  const std::uint64_t id = s.info().stream_id;
  s.write({.what = op::patch_settings{patch_of("retention_ms", 1000)}});
  s.begin_at(s.counts().next_position);
  const std::uint64_t removal = s.log->streams()->with_state(
      [](const actors::stream_state& now, const auto&) { return now.kept().head().last_number(); });

  // One gap row has the offsets 0 to 3. Another node may still have 0 and 1.
  const actors::read_outcome got = s.ask({removed_query{.places = {{removal, id, 0, 0, 0}}}});
  REQUIRE_MESSAGE(got.code == errc::none, got.detail);
  const auto page = proto::decode_page(got.as<backup_reply>().page);
  REQUIRE(page.ok());
  CHECK(page->streams.at(0).bounds.lowest.value() == 3);
  CHECK(page->streams.at(0).bounds.next.value() == 6);
}

TEST_CASE("removals: a catalog stays as long as the packs that only it names") {
  bucket_test::tiered s;
  s.fill(60, 1);
  s.run();
  s.write({.what = op::patch_settings{patch_of("history_after_ms", 150'000)}});
  s.run(20);
  const std::string last = s.target->catalogs().back();
  s.begin_at(s.counts().next_position);
  s.run(120);
  REQUIRE(s.target->catalogs().back() != last);
  CHECK(std::ranges::count(s.target->catalogs(), last) == 1);
  s.run(120);
  CHECK(s.target->packs().empty());
  CHECK(std::ranges::count(s.target->catalogs(), last) == 0);
}

TEST_CASE("removals: damage ends them only if a removal was the way out of it") {
  for (const bool was_live : {false, true}) {
    stored_streams s(actors::history_config{});
    s.write({.what = op::patch_settings{patch_of("undo_ms", k_hour_ms)}});
    s.fill(100, 100);
    if (!was_live) s.delete_junk();
    s.work();
    s.env.flip_bit(k_first_store, as_text(s.env.bytes(k_first_store)).find("      12"), 0);
    CHECK(s.store->repair(record_offset(13)).code() == errc::corruption);
    s.work(5);
    if (was_live) s.delete_junk();
    s.work(5);
    CHECK(s.log->streams()->rounds.progress().ends_through == log_index(was_live ? UINT64_MAX : 0));
  }
}

TEST_CASE("removals: a member without room ends them even if it has missed the start of undo") {
  for (const bool has_undo : {false, true}) {
    stored_streams leader;
    stored_streams s;
    leader.fill(400, 400);
    if (has_undo) {
      v1::RemovalControl on;
      on.set_undo_ms(k_hour_ms);
      leader.commit(control_after(leader.log->streams()->summary().applied, on.SerializeAsString(),
                                  {}, proto::k_cluster_version_undo));
      leader.delete_junk();
    }
    REQUIRE(leader.store->save().ok());
    s.env.set_capacity_bytes(s.env.used_bytes() + 6 * k_segment);
    s.store->catch_up(offer_of(leader));
    s.work(5, &leader);
    REQUIRE(s.store->counts().unready.find("add disk space") != std::string::npos);
    CHECK(s.log->streams()->rounds.progress().ends_through == log_index(has_undo ? UINT64_MAX : 0));
    // The leader's answer does not outlast a period of undo that the member has seen itself.
    s.write_control();
    for (const unix_ms undo_ms : {k_hour_ms, unix_ms{0}}) {
      s.write({.what = op::patch_settings{patch_of("undo_ms", undo_ms)}});
      s.work(1);
    }
    CHECK(s.log->streams()->rounds.progress().ends_through == log_index(0));
  }
}

}  // namespace cairn::testing::removals_test
