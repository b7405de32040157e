// Backups and restores of compacted streams and of transactions, between real stores.
#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "apps/backup/restore.hpp"
#include "storage/sim/sim_bucket.hpp"
#include "tests/support/keyed_writes.hpp"
#include "tests/unit/streams/stored_streams.hpp"

namespace cairn::backup {
namespace {

struct gapped_node : testing::stored_streams {
  gapped_node() : stored_streams(actors::history_config{}) {}

  /// Runs a round with all that it can remove.
  void compact() {
    env.advance_ms(1000);
    const auto [begin, round] =
        log->streams()->with_state([this](const actors::stream_state& state, const auto&) {
          return std::pair(
              state.compaction().begin_command({env.now_ms(), env.now_ms()}, true).value_or(""),
              state.compaction().round() + 1);
        });
    write({.what = proto::op::compaction{begin}});
    for (int i = 0; i < 200 && log->streams()->files_round() < round; ++i)
      work(1);
    REQUIRE(log->streams()->files_round() == round);
    const std::string finish = actors::compaction_table::finish_command(round);
    write({.what = proto::op::compaction{finish}});
  }

  [[nodiscard]] std::uint64_t position() const {
    return log->streams()->summary().applied.next_position.value();
  }

  /// As letter_writer takes them, with a dot for each removed offset.
  [[nodiscard]] std::string letters() const {
    std::string all;
    for (std::uint64_t from = 0; from == 0 || from < all.size();) {
      const auto got = read(from);
      REQUIRE(got.code == errc::none);
      const auto& reply = got.as<records_reply>();
      all.resize(reply.bounds.next.value(), '.');
      for (const record_frame& frame : reply.frames) {
        proto::batch_reader reader(frame.payload.span());
        for (proto::record_view record; reader.next(record);) {
          const char key = as_text(record.key.value_or(byte_span())).at(0);
          all.at(frame.base_offset.value() + reader.position() - 1) =
              record.tombstone ? static_cast<char>(std::toupper(key)) : key;
        }
      }
      REQUIRE(reply.searched_to.value() > from);
      from = reply.searched_to.value();
    }
    return all;
  }

  cluster_access access() {
    const auto read_page = [this](const read_request& request) -> result<shared_bytes> {
      if (request.as<saved_runs_query>() != nullptr) std::exchange(before_runs, [] {})();
      const auto* const list = request.as<saved_streams_query>();
      if (!has_journal && list != nullptr && list->consumers == proto::k_consumers_journal)
        return error{errc::invalid_argument, "as an earlier release"};
      const auto got = actors::stream_reader(log->streams(), log->reader()).read(request, false);
      REQUIRE(got.code == errc::none);
      return got.as<backup_reply>().page;
    };
    return {
        "gapped", read_page, [this](std::string_view bytes) {
          const auto positions = proto::decode_page({nullptr, as_byte_span(bytes)})->positions();
          write({.what = proto::op::restore{as_byte_span(bytes),
                                            static_cast<std::uint32_t>(positions)}});
          return status();
        }};
  }

  bool has_journal = true;
  std::function<void()> before_runs = [] {};  ///< is called once
};

struct gapped_backups {
  void create(const stream_settings& settings) {
    old.write({"kept", proto::op::create{testing::naming(settings)}});
  }
  taken_backup back_up(bool full = false) {
    auto made = take_backup(old.access(), *store, "", full, pace);
    REQUIRE_MESSAGE(made.ok(), made.error().detail);
    return *std::move(made);
  }
  restore_plan plan(const restore_point& point) { return *plan_restore(*store, point, "", pace); }
  std::string restored(const restore_point& point = {}) {
    gapped_node fresh;
    fresh.env.advance_ms(3'600'000);
    const auto done = restore(fresh.access(), *store, plan(point), {}, pace);
    REQUIRE_MESSAGE(done.ok(), done.error().detail);
    std::string letters = fresh.letters();
    CHECK(done->records ==
          letters.size() - static_cast<std::size_t>(std::ranges::count(letters, '.')));
    fresh.seal();
    fresh.work(10);
    REQUIRE(fresh.open().ok());
    CHECK(fresh.letters() == letters);
    return letters;
  }

  gapped_node old;
  testing::letter_writer writer{[this](const proto::command& c) { old.write(c); }};
  testing::sim_env world;
  testing::sim_bucket bucket{world};
  std::unique_ptr<target> store = bucket.open();
  std::atomic<bool> stop = false;
  pacer pace{stop};
};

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
  CHECK(plan({.before_position = first.position + 1}).doubtful.size() == 1);
  CHECK(plan({.before_position = first.position + 2}).doubtful.empty());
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
  CHECK(plan({.before_position = back_up().position - 1}).doubtful.size() == 1);
  CHECK(restored() == latest);
  writer.put("ef");
  CHECK(plan({.before_position = back_up().position - 1}).doubtful.empty());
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
  const auto doubts = plan({.before_position = trimmed_at}).doubtful;
  REQUIRE(doubts.size() == 1);
  CHECK(doubts.begin()->first.find("aborted") != std::string_view::npos);
  CHECK(plan({.before_position = trimmed_at + 1}).doubtful.empty());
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
  CHECK(plan(point).doubtful.empty());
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
    CHECK(plan(point).doubtful.empty());
    CHECK(restored(point) == "a.");
  }
  SUBCASE("without one") {
    old.has_journal = false;
    back_up();
    CHECK(plan(point).doubtful.size() == 1);
  }
  SUBCASE("if it has replaced a record since") {
    old.write({"kept", proto::op::configure{testing::naming({.compact = 1})}});
    writer.put_open("a");
    const restore_point inside{.before_position = old.position()};
    writer.end(true);
    old.compact();
    back_up();
    CHECK(plan(inside).doubtful.size() == 1);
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
  CHECK(made.has_inexact_cursors);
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
  CHECK(made.has_inexact_cursors == !old.has_journal);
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

}  // namespace
}  // namespace cairn::backup
