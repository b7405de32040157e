// Backups and undos beside other work: each is exact, or says that it is not.
#include "apps/backup/undo/undo.hpp"
#include "proto/breaks.hpp"
#include "proto/settings_codec.hpp"
#include "proto/subscriptions.hpp"
#include "tests/unit/backup/gapped_backups.hpp"

namespace cairn::backup {
namespace {

struct busy_backups : gapped_backups {
  /// Its dead letters go to "kept". With a subscription, a list has a second page.
  void subscribe() {
    v1::ConsumerCommand c = proto::command_for({"s"});
    c.mutable_create()->mutable_settings()->set_stream("jobs");
    c.mutable_create()->mutable_settings()->set_dead_letter("kept");
    old.write({.what = proto::op::consumer{c.SerializeAsString()}});
  }
  /// Does `meanwhile` after the first page of the list, which has the cursors of "kept".
  void back_up_beside(std::function<void()> meanwhile) {
    cluster_access busy = old.access();
    busy.read = [&meanwhile, read = busy.read](const read_request& request) {
      auto page = read(request);
      if (request.as<saved_streams_query>() != nullptr) std::exchange(meanwhile, [] {})();
      return page;
    };
    REQUIRE(take_backup(busy, *store, "", false, pace).ok());
  }
};

TEST_CASE_FIXTURE(busy_backups, "a backup has a stream that gets a reserved id during its list") {
  subscribe();
  v1::Break step;
  step.set_mark("_restore/1 new");
  step.mutable_restore()->set_last_id(2);
  step.mutable_topic_ids()->set_holder(1);
  const std::string body = step.SerializeAsString();
  old.write({.what = proto::op::jump{body, k_jump_step_min}});
  back_up_beside([this] {
    const proto::saved_stream s = open_import();
    send({.step = proto::restore_step::cluster, .last_stream_id = 2});
    send({.step = proto::restore_step::finish, .streams = {s}});
    writer.put("abc");
  });
  CHECK(plan({}).streams.contains(2));
  writer.put("d");
  CHECK(back_up().record_count == 4);
}

TEST_CASE_FIXTURE(busy_backups, "a backup fails if the ids jump during each of its lists") {
  subscribe();
  cluster_access busy = old.access();
  busy.read = [this, read = busy.read](const read_request& request) {
    const proto::backup_page jump{.step = proto::restore_step::cluster, .last_stream_id = 1};
    if (request.as<saved_streams_query>() != nullptr)
      REQUIRE(old.access().write(proto::encode_page(jump)).ok());
    return read(request);
  };
  const auto taken = take_backup(busy, *store, "", false, pace);
  REQUIRE(taken.code() == errc::unavailable);
  CHECK(taken.error().detail.starts_with("restores kept adding streams"));
}

TEST_CASE_FIXTURE(busy_backups, "a backup has the cursor that a redrive moves during its list") {
  writer.put("abc");
  subscribe();
  back_up_beside([this] {
    v1::ConsumerCommand c = proto::command_for({"s"});
    c.mutable_redrive()->set_stream_id(2);
    c.mutable_redrive()->set_to(3);
    old.write({.what = proto::op::consumer{c.SerializeAsString()}});
  });
  const restore_plan made = plan({});
  REQUIRE(made.streams.at(2).cursors.size() == 1);
  CHECK(made.streams.at(2).cursors[0].offset.value() == 3);
  CHECK_FALSE(made.caveats.has_inexact_cursors);
}

TEST_CASE_FIXTURE(busy_backups,
                  "without a journal, a cursor that moves during a list is in doubt") {
  old.has_journal = false;
  writer.put("abc");
  subscribe();
  back_up();
  CHECK_FALSE(plan({}).caveats.has_inexact_cursors);
  back_up_beside([this] {
    old.write({"kept", proto::op::set_cursor{"c", 1}});
    writer.put("d");
  });
  SUBCASE("at the end of the backup") {
    CHECK(plan({}).caveats.has_inexact_cursors);
  }
  SUBCASE("at a point inside the list") {
    CHECK(plan({.before_position = old.position() - 1}).caveats.has_inexact_cursors);
  }
}

TEST_CASE_FIXTURE(gapped_backups,
                  "a restore to a point refuses a list with a stream without an id") {
  std::uint64_t damaged = 0;
  SUBCASE("in the earlier backup") {
    damaged = 1;
  }
  SUBCASE("in the later backup") {
    damaged = 2;
  }
  manifest made;
  for (made.number = 1; made.number <= 2; ++made.number) {
    proto::backup_page list;
    list.streams.emplace_back().name = "a";
    list.streams[0].id = made.number == damaged ? 0 : 1;
    made.position += 10;
    made.log_ms = made.taken_ms += 1000;
    made.streams = {*write_parcel(*store, made, list, true)};
    REQUIRE(write_manifest(*store, made).ok());
  }
  const auto refused = plan_restore(*store, {.time_ms = 1500}, "", pace);
  REQUIRE(refused.code() == errc::corruption);
  CHECK(refused.error().detail ==
        fmt::format("backup {} is damaged: it lists a stream without an id", damaged));
}

TEST_CASE_FIXTURE(gapped_backups, "a chain goes on where a gap row starts among expired records") {
  gapped_node cleaned;
  const auto write = [&](const proto::command& c) {
    old.write(c);
    cleaned.write(c);
  };
  const auto move_to = [&](unix_ms now_ms) {
    for (gapped_node* const member : {&old, &cleaned}) {
      member->env.set_now_ms(now_ms);
      member->write_control();
    }
  };
  const unix_ms begun_ms = old.env.now_ms();
  write({"kept", proto::op::create{testing::naming({.retention_ms = 600'000, .compact = 1})}});
  const testing::letter_writer both(write);
  both.put("a");
  move_to(begun_ms + 400'000);
  both.put("a");
  both.put("a");
  const auto round = old.log->streams()->with_state([&](const auto& state, const auto&) {
    return state.compaction().begin_command({old.env.now_ms(), old.env.now_ms()}, true);
  });
  write({.what = proto::op::compaction{round.value()}});
  cleaned.work();  // only this member has one gap row for the offsets 0 and 1
  move_to(begun_ms + 700'000);
  const taken_backup first = back_up();
  REQUIRE(plan({}).streams.at(2).bounds.lowest.value() == 1);

  both.put("b");
  const auto next = take_backup(cleaned.access(), *store, "", false, pace);
  REQUIRE_MESSAGE(next.ok(), next.error().detail);
  CHECK(next->records.at(0).name() == first.records.at(0).name());
}

TEST_CASE_FIXTURE(gapped_backups, "an undo doubts replaced keys behind an open first record") {
  const std::string undo_for_an_hour =
      proto::encode_patch({{setting_number("undo_ms").value(), 3'600'000}});
  old.write({.what = proto::op::patch_settings{undo_for_an_hour}});
  create({.compact = 1});
  writer.put_open("x");
  writer.put("a");
  writer.put("b");
  old.write({"kept", proto::op::trim{2}});
  CHECK(plan_undo(old.access(), {"kept"})->caveats.doubtful.empty());
  writer.end(true);
  writer.put("b");
  old.compact();
  CHECK(plan_undo(old.access(), {"kept"})->caveats.doubtful.size() == 1);
}

TEST_CASE_FIXTURE(gapped_backups, "an undo names a stream whose records were all replaced since") {
  const auto set = [this](std::string_view name, std::uint64_t value) {
    old.write({.what = proto::op::patch_settings{
                   proto::encode_patch({{setting_number(name).value(), value}})}});
  };
  set("undo_ms", 3'600'000);
  create({.compact = 1});
  old.write(testing::append_of("x", "kept2"));
  bool had_records = true;
  SUBCASE("it had some") {
    writer.put("ab");
  }
  SUBCASE("it had none") {
    had_records = false;
  }
  set("retention_ms", 3'600'000);
  writer.put("ab");
  writer.put("ab");
  old.compact();
  const auto both = plan_undo(old.access(), {.name = "kept", .is_prefix = true});
  REQUIRE_MESSAGE(both.ok(), both.error().detail);
  CHECK(both->caveats.doubtful.size() == (had_records ? 1 : 0));
  const auto alone = plan_undo(old.access(), {"kept"});
  REQUIRE(alone.code() == errc::not_found);
  CHECK((alone.error().detail.find("--with-later") != std::string::npos) == had_records);
}

TEST_CASE_FIXTURE(gapped_backups, "an undo warns of lost purges also if the version rises since") {
  for (const std::uint64_t version : {17U, 18U, 19U}) {
    CAPTURE(version);
    gapped_node node(version);
    node.write({.what = proto::op::patch_settings{
                    proto::encode_patch({{setting_number("undo_ms").value(), 3'600'000}})}});
    node.write({"kept", proto::op::create{testing::naming({.compact = 1})}});
    testing::letter_writer{[&node](const proto::command& c) { node.write(c); }}.put("aAb");
    node.compact();
    node.write({"kept", proto::op::trim{3}});
    const auto made = plan_undo(node.access(), {"kept"});
    REQUIRE_MESSAGE(made.ok(), made.error().detail);
    node.write_control();
    printed_lines report;
    restore_options options{.prefix = {}, .as = "copy", .no_retention = true};
    options.guards.report = &report;
    REQUIRE(undo(node.access(), *made, options, pace).ok());
    CHECK((report.all.find("tombstones were purged") != std::string::npos) == (version < 19));
  }
}

TEST_CASE_FIXTURE(gapped_backups, "an undo without a source names the unfinished copy") {
  open_import();
  const auto made = plan_undo(old.access(), {"kept"});
  REQUIRE(made.code() == errc::not_found);
  CHECK(made.error().detail.find("'kept' is an unfinished copy") != std::string::npos);
}

TEST_CASE_FIXTURE(gapped_backups, "an undo inherits a purge that follows its plan") {
  old.write({.what = proto::op::patch_settings{
                 proto::encode_patch({{setting_number("undo_ms").value(), 3'600'000}})}});
  create({.compact = 1, .tombstone_ms = 0});
  writer.put("aAb");
  old.write({"kept", proto::op::trim{1}});
  const auto made = plan_undo(old.access(), {"kept"});
  REQUIRE_MESSAGE(made.ok(), made.error().detail);
  for (int i = 0; i < 2; ++i)
    old.compact();
  REQUIRE(undo(old.access(), *made, {.prefix = {}, .as = "copy"}, pace).ok());
  CHECK(old.log->streams()->with_state([](const actors::stream_state& state, const auto&) {
    return state.compaction().purged_tombstones_end(state.find("copy")->id);
  }) == 2);
}

TEST_CASE_FIXTURE(gapped_backups, "a backup starts over if another node has an earlier start") {
  create({.compact = 1});
  for (const char* const letters : {"a", "b", "a"})
    writer.put(letters);
  old.compact();
  int pages_without_start = 0;
  cluster_access two_nodes = old.access();
  two_nodes.read = [&, read = two_nodes.read](const read_request& request) -> result<shared_bytes> {
    if (request.as<saved_runs_query>() == nullptr || pages_without_start == 0) return read(request);
    proto::backup_page page = *proto::decode_page(*read(request));
    if (std::erase_if(page.runs, [](const auto& r) { return r.is_gap() && r.offset == 0; }) != 0)
      --pages_without_start;
    return shared_bytes::from(proto::encode_page(page));
  };
  SUBCASE("and then has the whole stream") {
    pages_without_start = 1;
    const auto made = take_backup(two_nodes, *store, "", false, pace);
    REQUIRE_MESSAGE(made.ok(), made.error().detail);
    CHECK(pages_without_start == 0);
    CHECK(restored() == ".ba");
  }
  SUBCASE("but only once") {
    pages_without_start = 3;
    CHECK(take_backup(two_nodes, *store, "", false, pace).code() == errc::unavailable);
    CHECK(pages_without_start == 1);
  }
}

TEST_CASE_FIXTURE(gapped_backups, "an undo resumes after its source's retention has moved on") {
  const std::string undo_for_an_hour =
      proto::encode_patch({{setting_number("undo_ms").value(), 3'600'000}});
  old.write({.what = proto::op::patch_settings{undo_for_an_hour}});
  create({});
  for (const char* const key : {"a", "b", "c"})
    writer.put(key);
  old.write({"kept", proto::op::trim{3}});
  cluster_access cut_off = old.access();
  cut_off.write = [write = cut_off.write](std::string_view bytes) -> status {
    if (proto::decode_page({nullptr, as_byte_span(bytes)})->step == proto::restore_step::finish)
      return error{errc::unavailable, "cut off"};
    return write(bytes);
  };
  const restore_options as_copy{.prefix = {}, .as = "copy"};
  undo_plan made = *plan_undo(old.access(), {"kept"});
  REQUIRE(undo(cut_off, made, as_copy, pace).code() == errc::unavailable);

  made.streams.at(2).bounds.lowest = record_offset(1);
  cluster_access moved_on = old.access();
  moved_on.read = [read = moved_on.read](const read_request& request) {
    if (const auto* const asked = request.as<removed_query>())
      CHECK(asked->places.at(0).offset > 0);
    return read(request);
  };
  const auto done = undo(moved_on, made, as_copy, pace);
  REQUIRE_MESSAGE(done.ok(), done.error().detail);
  CHECK(done->records == 3);
}

TEST_CASE_FIXTURE(gapped_backups, "an undo resumes on a node that names another start in a gap") {
  const std::string undo_for_an_hour =
      proto::encode_patch({{setting_number("undo_ms").value(), 3'600'000}});
  old.write({.what = proto::op::patch_settings{undo_for_an_hour}});
  create({.compact = 1});
  writer.put("a");
  writer.put("a");
  writer.put("ab");
  old.compact();
  old.write({"kept", proto::op::trim{4}});
  const auto undo_from = [this](std::uint64_t start, const cluster_access& cluster) {
    undo_plan made = *plan_undo(old.access(), {"kept"});
    made.streams.at(2).bounds.lowest = record_offset(start);
    return undo(cluster, std::move(made), {.prefix = {}, .as = "copy"}, pace);
  };
  cluster_access cut_off = old.access();
  cut_off.write = [write = cut_off.write](std::string_view bytes) -> status {
    if (proto::decode_page({nullptr, as_byte_span(bytes)})->step == proto::restore_step::fill)
      return error{errc::unavailable, "cut off"};
    return write(bytes);
  };
  const auto resumed = [&](std::uint64_t first, std::uint64_t second) {
    REQUIRE(undo_from(first, cut_off).code() == errc::unavailable);
    return undo_from(second, old.access());
  };
  const auto check_whole = [](const result<restore_summary>& done) {
    REQUIRE_MESSAGE(done.ok(), done.error().detail);
    CHECK(done->records == 2);
    CHECK(done->expiring.empty());
  };
  SUBCASE("a higher one") {
    check_whole(resumed(0, 2));
  }
  SUBCASE("a lower one") {
    check_whole(resumed(2, 0));
  }
  SUBCASE("but not if the copy lacks a record") {
    CHECK(resumed(3, 0).code() == errc::not_found);
  }
}

}  // namespace
}  // namespace cairn::backup
