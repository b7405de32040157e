// Backups beside a history whose bucket fails, and restores from that bucket alone.
#include "actors/history/catalog.hpp"
#include "actors/state/kafka/journal_table.hpp"
#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/streams/read/stream_list.hpp"
#include "apps/backup/plan/history_plan.hpp"
#include "proto/lost_records.hpp"
#include "tests/support/keyed_writes.hpp"
#include "tests/unit/streams/modelled_stream.hpp"

namespace cairn::backup::history_test {

namespace op = proto::op;
using testing::append_of;

std::string whole_list(const actors::applied_streams& streams) {
  std::string list;
  actors::encode_stream_list(streams, [&list](std::string_view part) { list += part; });
  return list;
}

struct old_node : testing::bucket_test::tiered {
  old_node() {
    fill(200, 2);
    run(20);
    REQUIRE(counts().local_from.value() >= 200);
    REQUIRE(rows().size() > 4);
  }

  /// Those with an object.
  [[nodiscard]] std::vector<actors::pack_row> rows() const {
    auto all = log->streams()->with_state(
        [](const auto& state, const auto&) { return state.history().packs_in(0, UINT64_MAX); });
    std::erase_if(all, [](const auto& row) { return row->file_bytes() == 0; });
    return all;
  }
  [[nodiscard]] std::string pack(std::size_t i) const {
    return actors::pack_name(rows().at(i)->job(), rows().at(i)->token());
  }
  void trim(std::uint64_t before) { write({.stream = "kept", .what = op::trim{before}}); }
  void retain(std::uint64_t ms, std::uint64_t bytes, std::string_view stream = "kept") {
    write({.stream = stream, .what = op::configure{{ms, bytes}}});
  }
  [[nodiscard]] std::uint64_t lowest() const {
    return ask({stream_query{.stream = "kept"}}).as<stream_reply>().info.bounds.lowest.value();
  }

  /// The records of "kept", with 500 times '?' for each that is lost.
  result<std::string> restored(const restore_plan& from) {
    std::string all;
    const auto done = read_planned(runs_in(*backups), from, pace, [&](proto::saved_run& r) {
      if (from.streams.at(r.stream).name != "kept") return cairn::status();
      all += proto::is_lost(r.bytes.text()) ? std::string(500 * r.count, '?')
                                            : std::string(r.bytes.text());
      return cairn::status();
    });
    if (!done) return done.error();
    return all;
  }

  testing::sim_env backup_env{2};
  testing::sim_bucket backup_bucket{backup_env};
  std::unique_ptr<backup::target> backups = backup_bucket.open();
  std::atomic<bool> stop = false;
  pacer pace{stop};
};

struct backed_up : old_node {
  result<taken_backup> back_up(bool full = false) {
    const auto page_of = [this](const read_request& request) -> result<shared_bytes> {
      const actors::read_outcome got = ask(request);
      if (got.code != errc::none) return error{got.code, got.detail};
      return got.as<backup_reply>().page;
    };
    return take_backup({"c1", page_of}, *backups, "", full, pace);
  }
  void set_down(bool down) {
    target->bucket.set_faults({.down = down});
    restart();  // empties the cache
  }
  void check_backup(std::uint64_t first, bool warns = true) {
    const auto made = back_up();
    REQUIRE_MESSAGE(made.ok(), (made ? std::string() : made.error().detail));
    CHECK(made->warning.empty() != warns);
    CHECK((*restored(*plan_restore(*backups, {}, "", pace)) == kept.substr(500 * first)));
  }
};

TEST_CASE_FIXTURE(backed_up, "an incremental backup needs no bucket for records on the disk") {
  SUBCASE("all are live") {}
  SUBCASE("after a trim") {
    trim(7);
  }
  SUBCASE("records that had expired stay out") {
    retain(0, 20'000);
    retain(0, 0);
  }
  SUBCASE("a pack has positions after the last backup") {
    REQUIRE(back_up().ok());
    fill(2, 2);
    const auto last = back_up();
    delete_junk();
    run(20);
    REQUIRE(counts().local_from.value() > last->position);
  }
  const std::uint64_t first = lowest();
  if (backup_numbers(*backups)->empty()) check_backup(first, false);
  set_down(true);
  fill(4, 2);
  check_backup(first);
  CHECK(is_of_bucket(back_up(true).error()));
  set_down(false);
  fill(4, 2);
  check_backup(first, false);
}

TEST_CASE_FIXTURE(backed_up, "a backup fails if new records are only in a bucket that is down") {
  REQUIRE(back_up().ok());
  fill(4, 2);
  run(20);
  SUBCASE("their stream goes on") {
    fill(4, 2);
  }
  SUBCASE("only another stream does") {
    write(append_of("x", "other"));
  }
  set_down(true);
  CHECK(is_of_bucket(back_up().error()));
  CHECK(backup_numbers(*backups)->size() == 1);
  set_down(false);
  check_backup(0, false);
}

TEST_CASE_FIXTURE(backed_up, "a backup reads new packs although an older one is lost") {
  trim(3);
  REQUIRE(back_up().ok());
  fill(4, 2);
  run(20);
  target->bucket.lose(pack(0));
  restart();
  check_backup(3);
}

struct lost_node : old_node {
  /// What the leader would write now.
  [[nodiscard]] v1::Catalog catalog() const {
    v1::Catalog made = *actors::read_catalog(*objects, own);
    made.clear_packs();
    log->streams()->with_state([&](const auto& state, const auto&) {
      for (const auto& row : state.history().packs())
        *made.add_packs() = *row.second;
    });
    made.set_streams(whole_list(*log->streams()));
    made.set_cut(actors::encode_cut(*log->streams(), made.packs().rbegin()->end(), UINT64_MAX));
    return made;
  }
  std::string put(const v1::Catalog& made, std::uint64_t job = 1000) {
    std::string name = actors::catalog_name(job, actors::k_pack_token_bit);
    REQUIRE(objects->put(name, actors::encode_catalog(made)).ok());
    return name;
  }
  history_plan planned(const history_choice& wanted = {}) {
    return *plan_from_history(*objects, wanted, pace);
  }
  void flip(const std::string& name, std::uint64_t at) {
    std::string bytes = *target->bucket.find(name);
    bytes.at(at) = static_cast<char>(~bytes.at(at));
    REQUIRE(objects->put(name, bytes).ok());
  }
  /// Some records in the middle are placeholders, and all others are right.
  void check_partly_lost(const std::string& got) const {
    CHECK(std::ranges::equal(got, kept, [](char a, char b) { return a == b || a == '?'; }));
    CHECK(got.find('?') >= 500);
    CHECK(got.rfind('?') < got.size() - 500);
  }

  std::unique_ptr<backup::target> objects = target->bucket.open();
  std::string own = planned().catalog;
};

TEST_CASE_FIXTURE(lost_node, "a history gives its records, also if reads return wrong bytes") {
  const history_plan made = planned();
  CHECK((made.passed_over.empty() && made.newer_packs.empty() && made.lost_packs.empty()));
  CHECK(made.plan.streams.size() == 3);
  target->bucket.set_faults({.wrong_bytes_one_in = 5});
  CHECK((*restored(made.plan) == kept));
  target->bucket.set_faults({.down = true});
  CHECK(restored(made.plan).code() == errc::unavailable);
}

TEST_CASE_FIXTURE(lost_node, "a history has no transaction that was open where its packs end") {
  testing::letter_writer writer([this](const proto::command& c) { write(c); });
  writer.put_open("a");
  run(20);
  own = planned().catalog;
  bool is_whole = false;
  SUBCASE("only its commit is missing") {
    is_whole = true;
  }
  SUBCASE("a record before its commit is missing") {
    writer.put("b");
  }
  SUBCASE("the catalog of an earlier release is in doubt") {
    v1::Catalog earlier = catalog();
    earlier.clear_cut();
    put(earlier);
    CHECK(planned().plan.caveats.doubtful.size() == 1);
    return;
  }
  writer.end(true);
  put(catalog());
  CHECK(planned().plan.caveats.doubtful.empty());
  CHECK((*restored(planned().plan) != kept) == is_whole);
}

TEST_CASE_FIXTURE(lost_node, "a history ends before an atomic append that its packs split") {
  const std::array parts{append_of("x", "kept"), append_of("y", "junk")};
  const record_offset first = log->log().next_offset();
  commit(testing::entry_of_write(parts, log->log().next_index(), first, env.now_ms()));
  run(20);
  own = planned().catalog;
  v1::Catalog made = catalog();
  made.set_cut(actors::encode_cut(*log->streams(), first.value() + 1, UINT64_MAX));
  put(made);
  CHECK(planned().plan.source.position == first.value());
  CHECK(planned().passed_over.size() == 1);
  CHECK((*restored(planned().plan) == kept));
}

struct short_journal : testing::stored_streams {
  short_journal() : stored_streams(actors::history_config{}) {
    log->streams()->with_state([](const actors::stream_state& state, const auto&) {
      // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): no other thread uses it
      const_cast<actors::stream_state&>(state).journal().set_limits({200, {400, 400, 400}});
    });
    writer.put("a");
  }
  /// Returns a position inside the transaction.
  std::uint64_t transact() {
    writer.put_open("b");
    const std::uint64_t inside = log->log().next_offset().value();
    writer.put("c");
    writer.end(true);
    return inside;
  }
  void move_cursors(int count, int pause_ms = 0) {
    for (int i = 0; i < count; ++i) {
      env.advance_ms(pause_ms);
      write({"kept", op::set_cursor{std::to_string(i % 50), i / 50 % 2 == 0 ? 1U : 0U}});
    }
  }
  [[nodiscard]] v1::JournalCut cut(std::uint64_t end) const {
    v1::JournalCut made;
    REQUIRE(made.ParseFromString(actors::encode_cut(*log->streams(), end, UINT64_MAX)));
    return made;
  }

  testing::letter_writer writer{[this](const proto::command& c) { write(c); }};
};

TEST_CASE_FIXTURE(short_journal, "moves of many cursors do not push a cut out of the journal") {
  const std::uint64_t inside = transact();
  move_cursors(600);
  CHECK_FALSE(cut(inside).is_lost());
  CHECK_FALSE(cut(inside).may_split());
  CHECK(cut(inside).open_size() == 1);
}

TEST_CASE_FIXTURE(short_journal, "a cut does not fall back to an earlier minute") {
  transact();
  env.advance_ms(60'000);
  const std::uint64_t inside = transact();
  move_cursors(30);
  CHECK(cut(inside).before_position() == inside);
  CHECK(cut(inside).open_size() == 1);
}

TEST_CASE_FIXTURE(short_journal, "doubts about transactions outlast their ids") {
  const std::uint64_t inside = transact();
  v1::TransactionCommand c;
  c.set_id("1");
  c.mutable_forget()->set_since_position(log->log().next_offset().value() - 1);
  write({.what = op::transaction{c.SerializeAsString()}});
  log->streams()->with_state(
      [](const auto& state, const auto&) { REQUIRE(state.transactions().all().empty()); });
  move_cursors(150, 60'000);
  CHECK(cut(inside).may_split());
  restore_plan plan;
  const auto take = [&](actors::stream_list_part& part) { return add_to_plan(part.page, plan); };
  REQUIRE(actors::decode_stream_list(whole_list(*log->streams()), take).ok());
  CHECK(plan.has_transactions);
}

TEST_CASE_FIXTURE(lost_node, "a history doubts only compacted streams that transactions wrote") {
  testing::letter_writer writer([this](const proto::command& c) { write(c); });
  const settings_change compact = testing::naming({.compact = 1});
  write({"kept", op::configure{compact}});
  writer.put("a");
  SUBCASE("with the setting") {}
  SUBCASE("while it was off") {
    settings_change off = compact;
    std::ranges::replace(off, std::optional<std::uint64_t>(1), std::optional<std::uint64_t>(0));
    write({"kept", op::configure{off}});
  }
  writer.put_open("a");
  writer.end(true);
  write({"kept", op::configure{compact}});
  writer.put("a");
  write({"plain", op::create{compact}});
  writer.put("aa", {.stream = "plain"});
  const auto begin =
      log->streams()->with_state([this](const actors::stream_state& state, const auto&) {
        return state.compaction().begin_command({env.now_ms(), env.now_ms()}, true).value_or("");
      });
  write({.what = op::compaction{begin}});
  put(catalog());
  const history_plan made = planned();
  CHECK(made.compacted.contains("plain"));
  REQUIRE(made.plan.caveats.doubtful.size() == 1);
  CHECK(made.plan.caveats.doubtful.begin()->second == name_set{"kept"});
}

TEST_CASE_FIXTURE(lost_node, "a history leaves out what is dead, although packs still have it") {
  SUBCASE("trimmed") {
    trim(33);
  }
  SUBCASE("trimmed beyond the bucket") {
    fill(4, 2);
    trim(102);
  }
  SUBCASE("expired by an earlier size") {
    retain(0, 20'000);
  }
  SUBCASE("expired by an earlier age") {
    retain(1000, 0);
    write_control();
  }
  retain(0, 0);
  delete_junk();
  write(append_of("again", "junk"));
  put(catalog());
  const history_plan made = planned();
  REQUIRE(lowest() > 0);
  CHECK(made.plan.streams.at(2).bounds.lowest.value() == lowest());
  CHECK((*restored(made.plan) == kept.substr(500 * lowest())));
  CHECK(made.empty.contains("junk"));
  CHECK(planned({.prefix = "k"}).plan.streams.size() == 1);
}

TEST_CASE_FIXTURE(lost_node, "a history counts the first stream's bytes as the catalog's writer") {
  for (int i = 0; i < 10; ++i)
    write(append_of(std::string(100, 'x')));
  run(20);
  own = planned().catalog;
  retain(0, 500, k_default_stream);
  retain(0, 0, k_default_stream);
  v1::Catalog shifted = catalog();
  for (v1::PackRow& row : *shifted.mutable_packs())
    row.set_bytes_shift(200);
  put(shifted);
  CHECK(planned().plan.streams.at(1).bounds.lowest.value() == 3);
}

TEST_CASE_FIXTURE(lost_node, "a lost pack costs a history only its own records") {
  SUBCASE("missing") {
    target->bucket.lose(pack(2));
  }
  SUBCASE("cut short") {
    REQUIRE(objects->put(pack(2), "x").ok());
  }
  SUBCASE("its table is damaged") {
    flip(pack(2), rows()[2]->file_bytes() - 1);
  }
  const history_plan made = planned();
  CHECK(made.lost_packs == name_set{pack(2)});
  check_partly_lost(*restored(made.plan));
}

TEST_CASE_FIXTURE(lost_node, "a history whose first pack is gone starts after it") {
  target->bucket.lose(pack(0));
  CHECK((*restored(planned().plan) == kept.substr((rows()[0]->end() + 1) / 2 * 500)));
}

TEST_CASE_FIXTURE(lost_node, "a history starts after records that the cluster has removed") {
  v1::Catalog swept = catalog();
  swept.mutable_packs(1)->set_file_bytes(0);
  put(swept);
  const history_plan made = planned({.prefix = "kept"});
  CHECK(made.shortened == name_set{"kept"});
  CHECK((*restored(made.plan) == kept.substr((rows()[1]->end() + 1) / 2 * 500)));
}

TEST_CASE_FIXTURE(lost_node, "damaged records in a history are given up only on request") {
  flip(pack(2), 30);
  CHECK(restored(planned().plan).error().detail.find(pack(2)) != std::string::npos);
  check_partly_lost(*restored(planned({.accept_gaps = true}).plan));
}

TEST_CASE_FIXTURE(lost_node, "a catalog that cannot be used makes way for an older one") {
  v1::Catalog older = catalog();
  trim(50);
  v1::Catalog newer = catalog();
  SUBCASE("damaged") {
    target->bucket.damage(put(newer));
  }
  SUBCASE("of a copy") {
    older.add_answers(put(newer));
  }
  newer.clear_streams();
  SUBCASE("its list was too large") {
    newer.clear_streams_in();
    put(newer);
  }
  SUBCASE("its list is missing") {
    newer.set_streams_in(actors::catalog_name(998, actors::k_pack_token_bit));
    put(newer);
  }
  const std::string name = put(older, 999);
  const history_plan made = planned();
  CHECK(made.catalog == name);
  CHECK(made.passed_over.size() == 1);
  CHECK((*restored(made.plan) == kept));
}

TEST_CASE_FIXTURE(lost_node, "a history names packs that are newer than its catalog") {
  const std::string name = actors::pack_name(1001, actors::k_pack_token_bit);
  REQUIRE(objects->put(name, "x").ok());
  put(catalog(), 1002);
  CHECK(planned().newer_packs.empty());
  CHECK(planned({.catalog = own}).newer_packs == name_set{name});
}

TEST_CASE("the list of streams changes with its version, and not with appends or time") {
  testing::stored_streams node(actors::history_config{});
  const actors::applied_streams& streams = *node.log->streams();
  const auto look = [&] {
    const auto version = streams.with_state(
        [](const auto& state, const auto&) { return actors::stream_list_version(state); });
    return std::pair(version, whole_list(streams));
  };
  const auto check = [&](const proto::command& c, bool changes) {
    const auto before = look();
    node.write(c);
    node.env.advance_ms(5000);
    node.write_control();
    CHECK((look().first != before.first) == changes);
    CHECK((look().second != before.second) == changes);
  };
  proto::command durable = append_of("x", "d");
  durable.durable = proto::durable_write{.creates = true, .content_type = "text/plain"};
  check(durable, true);
  durable.durable = proto::durable_write{.content_type = "text/plain", .seq = "1"};
  check(durable, false);
  durable.durable = proto::durable_write{.closes = true, .content_type = "text/plain"};
  check(durable, true);
  check(append_of("x", "s"), true);
  check({.stream = "s", .what = op::trim{1}}, true);
  check({.stream = "s", .what = op::configure{{1000U, 1U, 1U}}}, true);
  for (int i = 0; i < 3; ++i)
    check(append_of("x", "s"), false);
  check({.stream = "s", .what = op::set_cursor{"c", 1}}, false);
  check({.stream = "p/", .what = op::set_defaults{{1000U}}}, true);
  check({.what = op::set_streams_max{5000}}, true);
  check({.stream = "s", .what = op::remove{}}, true);

  for (int i = 0; i < 1100; ++i)
    node.write(append_of("x", fmt::format("many/{}", i)));
  restore_plan plan;
  const auto take = [&](actors::stream_list_part& part) { return add_to_plan(part.page, plan); };
  REQUIRE(actors::decode_stream_list(look().second, take).ok());
  CHECK(plan.streams.size() == 1102);
  CHECK(plan.cluster.defaults.size() == 1);
}

TEST_CASE("the list of streams in the description of the format stays readable") {
  const std::vector<std::uint8_t> bytes{35, 1,   0, 0, 0, 0, 0, 0, 9, 100, 0, 1, 0,
                                        1,  'a', 0, 0, 0, 0, 0, 2, 3, 3,   0, 7, 0,
                                        0,  0,   0, 0, 0, 0, 0, 0, 0, 0,   4, 5, 6};
  const std::string_view list = as_text(std::as_bytes(std::span(bytes)));
  std::vector<storage::run_floor> floors;
  const auto take = [&](actors::stream_list_part& part) {
    floors = part.floors;
    return status();
  };
  REQUIRE(actors::decode_stream_list(list, take).ok());
  CHECK((floors.at(0) == storage::run_floor{3, 4, 5, 6}));
  for (std::size_t size = 0; size < list.size(); ++size)
    CHECK(actors::decode_stream_list(list.substr(0, size), take).code() == errc::corruption);
}

/// The key "a" has an expired value in a pack, and a purged tombstone.
struct expired_key : testing::gap_reads_test::modelled_stream {
  void expire_and_purge() {
    constexpr std::uint64_t k_retention_ms = 600'000;
    write({.stream = "s", .what = op::configure{{k_retention_ms, 0}}});
    append("a");
    fill(100, 2);  // so that the value's pack stays
    run(20);
    env.advance_ms(k_retention_ms);
    append("Ab");
    fill(100, 2);
    run(20);
    for (int i = 0; i < 2; ++i) {
      begin_round();
      finish_round(true);
    }
    run();
    REQUIRE(info().purged_offset.value() == 2);
  }

  std::unique_ptr<backup::target> objects = target->bucket.open();
  std::atomic<bool> stop = false;
  pacer pace{stop};
};

TEST_CASE_FIXTURE(expired_key, "a restore from the bucket has no value of a purged tombstone") {
  expire_and_purge();
  const auto made = plan_from_history(*objects, {.prefix = "s"}, pace);
  REQUIRE_MESSAGE(made.ok(), made.error().detail);
  REQUIRE(made->plan.streams.size() == 1);
  CHECK(made->plan.streams.begin()->second.bounds.lowest.value() == 1);
  CHECK(made->plan.streams.begin()->second.bounds.next.value() == 3);
  CHECK(made->plan.caveats.doubtful.empty());
}

TEST_CASE_FIXTURE(expired_key, "the catalog of an earlier release may revive deleted keys") {
  expire_and_purge();
  v1::Catalog earlier =
      *actors::read_catalog(*objects, plan_from_history(*objects, {}, pace)->catalog);
  for (v1::Tenure& tenure : *earlier.mutable_tenures())
    tenure.clear_cluster_id();
  const std::string name = actors::catalog_name(1000, actors::k_pack_token_bit);
  REQUIRE(objects->put(name, actors::encode_catalog(earlier)).ok());
  const auto doubtful = plan_from_history(*objects, {}, pace)->plan.caveats.doubtful;
  REQUIRE(doubtful.size() == 1);
  CHECK(doubtful.begin()->first.ends_with("deleted keys may come back"));
  CHECK(doubtful.begin()->second == name_set{"s"});
}

TEST_CASE_FIXTURE(expired_key, "a backup needs the bucket once new tombstones are purged") {
  testing::sim_env backup_env{2};
  testing::sim_bucket backup_bucket{backup_env};
  const auto backups = backup_bucket.open();
  int failures = 0;
  const auto page_of = [&](const read_request& request) -> result<shared_bytes> {
    if (failures > 0 && failures-- > 0)
      return error{errc::unavailable, std::string(k_bucket_read_failed)};
    const actors::read_outcome got = ask(request);
    if (got.code != errc::none) return error{got.code, got.detail};
    return got.as<backup_reply>().page;
  };
  const auto back_up = [&] { return take_backup({"c1", page_of}, *backups, "s", false, pace); };
  REQUIRE(back_up().ok());
  expire_and_purge();
  restart();
  work(1);
  failures = 1;
  const auto refused = back_up();
  REQUIRE_FALSE(refused.ok());
  CHECK(refused.error().detail.find("'s' has purged tombstones") != std::string::npos);

  REQUIRE(back_up().ok());
  const auto plan = plan_restore(*backups, {}, "", pace);
  CHECK(plan->streams.begin()->second.bounds.lowest.value() == 1);
  failures = 1;
  CHECK(back_up().ok());
}

}  // namespace cairn::backup::history_test
