// Backups and restores of compacted streams and of transactions, between real stores.
#include "tests/unit/backup/gapped_backups.hpp"

namespace cairn::backup {
namespace {

TEST_CASE_FIXTURE(gapped_backups, "backup: a deleted stream's gap may cover another node's runs") {
  gapped_node lagging;
  const auto write = [&](const proto::command& c) {
    old.write(c);
    lagging.write(c);
  };
  write({"kept", proto::op::create{testing::naming({.compact = 1})}});
  const std::uint64_t first = old.position();
  testing::letter_writer both{write};
  for (int i = 0; i < 4; ++i)
    both.put("a");
  old.compact();
  while (lagging.position() < old.position())
    lagging.write({"default", proto::op::create{}});
  write({"kept", proto::op::remove{}});

  const auto read = [&](read_request request) {
    auto* const runs = std::get_if<saved_runs_query>(&request.what);
    if (runs != nullptr && runs->from > first) return lagging.access().read(request);
    if (runs != nullptr) runs->to = first + 1;
    return old.access().read(request);
  };
  const auto made = take_backup({"gapped", read}, *store, "", false, pace);
  REQUIRE_MESSAGE(made.ok(), made.error().detail);
  CHECK(made->position == old.position());
}

TEST_CASE_FIXTURE(gapped_backups, "gaps of any length are restored, and a chain outlasts rounds") {
  create({.compact = 1});
  writer.put("aa");
  writer.put("b" + std::string(500, 'a') + "c");
  writer.put("dda");
  old.compact();
  const taken_backup first = back_up();
  CHECK(read_manifest(*store, 1)->has_gaps);
  const std::string before = "..b" + std::string(500, '.') + "c.da";
  CHECK(restored() == before);
  writer.put("a");
  writer.put("a");
  old.compact();
  CHECK(back_up().records.at(0).name() == first.records.at(0).name());
  CHECK(restored() == before + ".a");
  CHECK(plan({.before_position = first.position + 1}).caveats.doubtful.size() == 1);
  CHECK(plan({.before_position = first.position + 2}).caveats.doubtful.empty());
}

TEST_CASE_FIXTURE(gapped_backups, "a stream is in doubt if its gap may begin before the point") {
  create({.compact = 1});
  const std::uint64_t first = old.position();
  writer.put("a");
  writer.put("x", {.stream = "other"});
  writer.put("a");
  writer.put("a");
  old.compact();
  back_up();
  const auto doubts = plan({.before_position = first + 1}).caveats.doubtful;
  REQUIRE(doubts.size() == 1);
  CHECK(doubts.begin()->first.starts_with("compaction may have removed"));
  CHECK(doubts.begin()->second == name_set{"kept"});
}

TEST_CASE_FIXTURE(gapped_backups, "a stream is in doubt if its gap may end after the point") {
  create({.compact = 1, .compact_lag_ms = 60'000, .tombstone_ms = 0});
  writer.put("ab");
  writer.put("ccccc");
  const std::uint64_t first = old.position();
  writer.put("CA");
  bool may_be_one_append = true;
  SUBCASE("another stream is written in the same millisecond") {}
  SUBCASE("or later") {
    old.env.advance_ms(1);
    may_be_one_append = false;
  }
  writer.put("x", {.stream = "other"});
  old.env.advance_ms(60'000);
  writer.put("z");  // too new for a round, and a stream's last record is never purged
  old.compact();
  old.compact();
  REQUIRE(old.letters() == ".b.......z");
  back_up();
  // The key "a" was deleted at this position, so it had its value before.
  const auto doubts = plan({.before_position = first + 1}).caveats.doubtful;
  REQUIRE(doubts.size() == 1);
  CHECK(doubts.begin()->first.starts_with("compaction may have removed"));
  CHECK(plan({.before_position = first + 2}).caveats.doubtful.empty() == !may_be_one_append);
}

TEST_CASE_FIXTURE(gapped_backups, "a new stream is in doubt if the point is in a thinned run") {
  const std::uint64_t first = old.position();
  writer.put("aabc");  // the backup cannot tell this from several writes in one run
  old.write({"kept", proto::op::configure{testing::naming({.compact = 1})}});
  old.compact();
  back_up();
  CHECK(plan({.before_position = first}).caveats.doubtful.empty());
  const auto doubts = plan({.before_position = first + 3}).caveats.doubtful;
  REQUIRE(doubts.size() == 1);
  CHECK(doubts.begin()->second == name_set{"kept"});
}

TEST_CASE_FIXTURE(gapped_backups, "a deleted stream is in doubt if the point is in a thinned run") {
  SUBCASE("the earlier backup has the stream") {
    writer.put("x");
  }
  SUBCASE("no backup lists the stream") {}
  old.write({"other", proto::op::create{testing::naming({.compact = 1})}});
  writer.put("x", {.stream = "other"});
  const std::uint64_t first = back_up().position;
  REQUIRE(first == old.position());
  writer.put("aabc");
  writer.put("x", {.stream = "other"});  // the earlier backup still has the value that it replaces
  old.write({"kept", proto::op::configure{testing::naming({.compact = 1})}});
  old.compact();
  old.write({"kept", proto::op::remove{}});
  back_up();
  CHECK(plan({.before_position = first}).caveats.doubtful.empty());
  const auto doubts = plan({.before_position = first + 3}).caveats.doubtful;
  REQUIRE(doubts.size() == 1);
  CHECK(doubts.begin()->first.contains("where the append at that position began"));
  CHECK(doubts.begin()->second == name_set{"kept"});
}

TEST_CASE_FIXTURE(gapped_backups, "a backup reads on to the records that have replaced others") {
  create({.compact = 1});
  writer.put("b");
  writer.put("a");
  old.before_runs = [this] {
    writer.put("a");
    writer.put("a");
    old.compact();
  };
  back_up();
  CHECK(restored() == "b..a");
}

TEST_CASE_FIXTURE(gapped_backups, "a chain that has missed a tombstone starts again") {
  create({.compact = 1, .tombstone_ms = 0});
  writer.put("ab");
  back_up();
  writer.put("Ac");
  old.compact();
  SUBCASE("before the backup") {
    old.compact();
  }
  SUBCASE("during it") {
    old.before_runs = [this] { old.compact(); };
  }
  back_up();
  CHECK(restored() == ".b.c");
  CHECK(restored({1}) == "ab");
}

TEST_CASE_FIXTURE(gapped_backups, "no restore silently undoes a purged tombstone") {
  create({.compact = 1, .tombstone_ms = 0});
  writer.put("ab");
  std::string latest = ".b.cd";
  SUBCASE("that no backup has") {
    back_up();
    writer.put("Ac");
  }
  SUBCASE("that was open when it was copied") {
    writer.put_open("A");
    writer.put("c");
    back_up();
    writer.end(true);
    latest = "abAcd";  // the chain has the tombstone, and the journal its commit
  }
  old.compact();
  old.compact();
  writer.put("d");
  CHECK(plan({.before_position = back_up().position - 1}).caveats.doubtful.size() == 1);
  CHECK(restored() == latest);
  writer.put("ef");
  CHECK(plan({.before_position = back_up().position - 1}).caveats.doubtful.empty());
}

/// The key "a" has a value and a tombstone. Both stay on the disk.
struct trimmed_key : gapped_backups {
  trimmed_key() { create({.compact = 1, .tombstone_ms = 0}); }

  void put_and_delete() {
    writer.put("aA");
    writer.put("b");
  }
  /// Compaction passes over the trimmed value, but the purge hides its tombstone.
  void trim_and_purge() {
    old.write({"kept", proto::op::trim{2}});
    for (int i = 0; i < 2; ++i)
      old.compact();
  }
};

TEST_CASE_FIXTURE(trimmed_key, "a point before a trim is in doubt if tombstones were purged") {
  SUBCASE("before the first backup") {}
  SUBCASE("after a backup of the empty stream") {
    back_up();
  }
  put_and_delete();
  const restore_point point{.before_position = old.position()};
  trim_and_purge();
  const std::uint64_t end = back_up().position;
  CHECK(restored(point) == "a.b");  // as with --accept-gaps
  const auto doubts = plan(point).caveats.doubtful;
  REQUIRE(doubts.size() == 1);
  CHECK(doubts.begin()->first.starts_with("deleted keys may come back"));
  CHECK(plan({.before_position = end - 1}).caveats.doubtful.empty());
}

TEST_CASE_FIXTURE(trimmed_key, "a purge casts no doubt on a point if nothing was trimmed") {
  put_and_delete();
  const restore_point point{.before_position = old.position()};
  for (int i = 0; i < 2; ++i)
    old.compact();
  SUBCASE("the stream still exists") {}
  SUBCASE("it was deleted") {
    old.write({"kept", proto::op::remove{}});
  }
  back_up();
  CHECK(plan(point).caveats.doubtful.empty());
  CHECK(restored(point) == "..b");
}

TEST_CASE_FIXTURE(trimmed_key, "a point before a trim is in doubt also after a deletion") {
  put_and_delete();
  const restore_point point{.before_position = old.position()};
  trim_and_purge();
  old.write({"kept", proto::op::remove{}});
  back_up();
  CHECK(std::ranges::any_of(plan(point).caveats.doubtful, [](const auto& doubt) {
    return doubt.first.starts_with("deleted keys may come back");
  }));
}

TEST_CASE_FIXTURE(trimmed_key, "a trim and a purge during a backup revive no key") {
  put_and_delete();
  old.before_runs = [this] { trim_and_purge(); };
  back_up();
  CHECK(plan({}).streams.rbegin()->second.bounds.lowest.value() == 2);
}

TEST_CASE_FIXTURE(gapped_backups, "a restore aborts what was open, and later backups decide it") {
  create({});
  writer.put("a");
  CHECK_FALSE(back_up().has_gaps);
  writer.put_open("bb");
  writer.put("c");
  old.before_runs = [this] { writer.end(true); };
  back_up();
  CHECK(restored() == "a..c");
  writer.put_open("d");
  back_up();
  CHECK(restored() == "abbc.");
  writer.end(false);
  bool full = false;
  SUBCASE("while the cluster knows the abort") {}
  SUBCASE("after it has forgotten it") {
    old.compact();
  }
  SUBCASE("in a full backup") {
    full = true;
  }
  writer.put("e");
  writer.put("f");
  CHECK(restored({.before_position = back_up(full).position - 1}) == "abbc.e");
  back_up();
  CHECK(restored() == "abbc.ef");
}

TEST_CASE_FIXTURE(gapped_backups, "without a journal, aborts before a trim are in doubt") {
  old.has_journal = false;
  create({});
  writer.put("a");
  writer.put_open("B");  // a tombstone marks it as Kafka's
  SUBCASE("in the first backup") {}
  SUBCASE("after a backup that has them as open") {
    back_up();
  }
  writer.end(false);
  writer.put("c");
  const std::uint64_t trimmed_at = old.log->streams()->summary().applied.next_position.value();
  old.write({"kept", proto::op::trim{2}});
  old.compact();
  back_up();
  const auto doubts = plan({.before_position = trimmed_at}).caveats.doubtful;
  REQUIRE(doubts.size() == 1);
  CHECK(doubts.begin()->first.find("aborted") != std::string_view::npos);
  CHECK(plan({.before_position = trimmed_at + 1}).caveats.doubtful.empty());
}

TEST_CASE_FIXTURE(gapped_backups, "aborted records stay out when the cluster has forgotten them") {
  create({});
  writer.put("a");
  writer.put_open("B");
  bool is_deleted = false;
  SUBCASE("after a trim") {}
  SUBCASE("after a deletion") {
    is_deleted = true;
  }
  SUBCASE("after a backup that has them as open") {
    back_up();
  }
  writer.end(false);
  writer.put("c");
  const restore_point point{.before_position = old.position()};
  is_deleted ? old.write({"kept", proto::op::remove{}}) : old.write({"kept", proto::op::trim{2}});
  if (!is_deleted) old.compact();
  back_up();
  CHECK(plan(point).caveats.doubtful.empty());
  CHECK(restored(point) == "a.c");
}

TEST_CASE_FIXTURE(gapped_backups, "a deletion during a backup brings no aborted record into it") {
  create({});
  writer.put_open("a");
  writer.end(false);
  writer.put("b");
  old.before_runs = [this] { old.write({"kept", proto::op::remove{}}); };
  back_up();
  CHECK(restored() == ".b");
}

TEST_CASE_FIXTURE(gapped_backups, "a point inside a transaction has none of it, or is in doubt") {
  create({});
  writer.put("a");
  writer.put_open("B");
  const restore_point point{.before_position = old.position()};
  writer.end(true);
  writer.put("C");
  SUBCASE("with a journal") {
    back_up();
    CHECK(plan(point).caveats.doubtful.empty());
    CHECK(restored(point) == "a.");
  }
  SUBCASE("without one") {
    old.has_journal = false;
    back_up();
    CHECK(plan(point).caveats.doubtful.size() == 1);
  }
  SUBCASE("if it has replaced a record since") {
    old.write({"kept", proto::op::configure{testing::naming({.compact = 1})}});
    writer.put_open("a");
    const restore_point inside{.before_position = old.position()};
    writer.end(true);
    old.compact();
    back_up();
    CHECK(plan(inside).caveats.doubtful.size() == 1);
  }
}

TEST_CASE_FIXTURE(gapped_backups,
                  "a restore fails if live records do not come back from the cluster") {
  writer.put("a");
  writer.put("b");
  back_up();
  gapped_node fresh;
  fresh.env.advance_ms(3'600'000);
  cluster_access lossy = fresh.access();
  SUBCASE("beside expired ones") {
    fresh.before_runs = [&fresh] { fresh.write({"kept", proto::op::trim{1}}); };
  }
  SUBCASE("alone") {}
  lossy.read = [read = lossy.read](const read_request& request) -> result<shared_bytes> {
    proto::backup_page page = *proto::decode_page(*read(request));
    std::erase_if(page.runs, [](const auto& r) { return r.offset == 1; });
    return shared_bytes::from(proto::encode_page(page));
  };
  CHECK(restore(lossy, *store, plan({}), {}, pace).code() == errc::corruption);
}

TEST_CASE_FIXTURE(gapped_backups, "the cursor of a redrive is as old as its subscription") {
  writer.put("abc");
  for (const std::uint64_t offset : {1U, 2U}) {
    for (const char* const name : {"plain", "redrive:s"})
      old.write({"kept", proto::op::set_cursor{name, offset}});
    writer.put("d");
    back_up();
  }
  const restore_plan made = plan({.before_position = old.position() - 1});
  CHECK(made.streams.at(2).cursors.at(0).offset.value() == 2);
  CHECK(made.streams.at(2).cursors.at(1).offset.value() == 1);
  CHECK(made.caveats.has_inexact_cursors);
}

TEST_CASE_FIXTURE(gapped_backups, "only a journal knows the cursors of a deleted stream") {
  SUBCASE("with one") {}
  SUBCASE("without") {
    old.has_journal = false;
  }
  writer.put("a");
  back_up();
  old.write({"kept", proto::op::set_cursor{"plain", 1}});
  const std::uint64_t point = old.position();
  old.write({"kept", proto::op::remove{}});
  back_up();
  const restore_plan made = plan({.before_position = point});
  CHECK(made.streams.at(2).cursors.empty() == !old.has_journal);
  CHECK(made.caveats.has_inexact_cursors == !old.has_journal);
}

TEST_CASE_FIXTURE(gapped_backups, "a purge without tombstones does not end a chain") {
  create({.compact = 1, .tombstone_ms = 0});
  writer.put("ab");
  const taken_backup first = back_up();
  writer.put("aac");
  old.compact();
  old.compact();
  CHECK(back_up().records.at(0).name() == first.records.at(0).name());
  CHECK(restored() == "ab.ac");
}

TEST_CASE_FIXTURE(gapped_backups, "a purge that overtakes a full backup revives no key") {
  create({.compact = 1, .tombstone_ms = 0});
  writer.put("aab");
  old.before_runs = [this] {  // the backup must read on after this round
    writer.put("c");
    old.compact();
  };
  bool has_purged = false;
  pace.on_progress = [&](const pacer& now) {
    if (now.records == 0 || std::exchange(has_purged, true)) return;
    writer.put("Ad");
    for (int i = 0; i < 2; ++i)
      old.compact();
  };
  CHECK(back_up().records.size() == 2);  // it has not started again
  CHECK(restored() == "..bc.d");
}

TEST_CASE_FIXTURE(gapped_backups, "a copy inherits a purge, and shows its own as a rise") {
  const auto purged_in = [](const gapped_node& node) {
    return node.log->streams()->with_state([](const actors::stream_state& state, const auto&) {
      stream_info info;
      state.compaction().describe(*state.find("kept"), info);
      return info.purged_offset.value();
    });
  };
  create({.compact = 1, .tombstone_ms = 0});
  writer.put("bb");
  old.compact();
  writer.put("aAc");
  back_up();
  restore_point point;
  SUBCASE("of the newest backup") {}
  SUBCASE("of a later one, beyond the restored end") {
    old.write({"other", proto::op::create{}});
    point.before_position = old.position();
    writer.put("xXy");
  }
  for (int i = 0; i < 2; ++i)
    old.compact();
  REQUIRE(old.letters().starts_with(".b..c"));
  REQUIRE(purged_in(old) == (point.before_position ? 7 : 4));
  back_up();

  gapped_node fresh;
  fresh.env.advance_ms(3'600'000);
  REQUIRE(restore(fresh.access(), *store, plan(point), {}, pace).ok());
  CHECK(fresh.letters() == ".baAc");  // hiding the tombstone would bring its key back
  CHECK(purged_in(fresh) == 4);
  fresh.compact();
  CHECK(purged_in(fresh) == 4);
  fresh.compact();
  CHECK(fresh.letters() == ".b..c");
  CHECK(purged_in(fresh) == 5);
}

TEST_CASE_FIXTURE(gapped_backups, "a copy delays a purge that a backup could not notice") {
  proto::saved_stream s = open_import();
  gapped_backups source;
  source.create({.compact = 1});
  source.writer.put("aAb");
  const auto records = source.old.read(0).as<records_reply>().frames.at(0).payload;
  send({.step = proto::restore_step::fill,
        .runs = {{s.id, 0, 3, 0, 0, records}, {s.id, 3, 1, 0, 0, {}, true}}});
  s.bounds.next = record_offset(4);
  s.settings = {.compact = 1, .tombstone_ms = 0};
  send({.step = proto::restore_step::finish, .streams = {s}, .marks = {{s.id, 0, 0, 4}}});
  for (int i = 0; i < 2; ++i)
    old.compact();
  CHECK(old.letters() == ".Ab.");  // its purged offset is at the end, and could not rise

  writer.put("c");
  for (int i = 0; i < 2; ++i)
    old.compact();
  CHECK(old.letters() == "..b.c");
  back_up();
  CHECK(plan({}).purged_offset.at(s.id) == 5);
}

// A copy's `purged_offset` can arrive where its source's was, so a reader depends on this time.
TEST_CASE_FIXTURE(gapped_backups, "a tombstone that a restore brings back gets its whole time") {
  create({.compact = 1, .tombstone_ms = 60'000});
  writer.put("aAbc");
  back_up();
  old.compact();
  old.env.advance_ms(60'000);
  old.compact();
  REQUIRE(old.letters() == "..bc");
  back_up();

  gapped_node fresh;
  fresh.env.advance_ms(3'600'000);
  REQUIRE(restore(fresh.access(), *store, plan({}), {}, pace).ok());
  REQUIRE(fresh.letters() == "aAbc");
  fresh.compact();
  fresh.env.advance_ms(55'000);
  testing::letter_writer{[&fresh](const proto::command& c) { fresh.write(c); }}.put("d");
  fresh.compact();
  CHECK(fresh.letters() == ".Abcd");
  fresh.env.advance_ms(5'000);
  fresh.compact();
  CHECK(fresh.letters() == "..bcd");
}

TEST_CASE_FIXTURE(gapped_backups, "an inherited purge casts no doubt on a point") {
  proto::saved_stream s = open_import();
  send({.step = proto::restore_step::fill,
        .runs = {{s.id, 0, 1, 0, 0, shared_bytes::from("\x0a\x03\x0a\x01x")}}});
  back_up();
  send({.step = proto::restore_step::fill, .runs = {{s.id, 1, 3, 0, 0, {}, true}}});
  s.bounds.next = record_offset(4);
  send({.step = proto::restore_step::finish, .streams = {s}, .marks = {{s.id, 0, 0, 3}}});
  writer.put("a");
  const restore_plan planned = plan({.before_position = back_up().position - 1});
  CHECK(planned.caveats.unfinished.contains("kept"));
  CHECK(planned.caveats.doubtful.empty());
}

}  // namespace
}  // namespace cairn::backup
