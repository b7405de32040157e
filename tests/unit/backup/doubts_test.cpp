// Backups and undos beside other work: each is exact, or says that it is not.
#include "apps/backup/undo/merge.hpp"
#include "proto/breaks.hpp"
#include "proto/settings_codec.hpp"
#include "proto/subscriptions.hpp"
#include "tests/unit/backup/gapped_backups.hpp"

namespace cairn::backup {
namespace {

struct printed_lines : copying::copy_report {
  void print(const std::string& line) override { all += line; }
  std::string all;
};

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

/// The key "a" has a value and, later, a tombstone. An undo then copies both, or neither.
struct undone_key : gapped_backups {
  static constexpr std::uint64_t k_retention_ms = 600'000;

  undone_key() : undone_key(proto::k_cluster_version_max) {}
  explicit undone_key(std::uint64_t version) : gapped_backups(version) {
    set("undo_ms", 3'600'000);
    create({.retention_ms = k_retention_ms, .compact = 1, .tombstone_ms = 0});
    writer.put("ab");
    old.write(
        testing::append_of(std::string(5000, 'x'), "other"));  // so that the value's file stays
    old.seal();
    old.compact();
    old.env.advance_ms(k_retention_ms / 2);
    writer.put("Ac");
  }
  void set(std::string_view name, std::uint64_t value) {
    old.write({.what = proto::op::patch_settings{
                   proto::encode_patch({{setting_number(name).value(), value}})}});
  }
  void expire_value() {
    old.env.advance_ms(k_retention_ms / 2 + 1000);
    old.write_control();
  }
  void purge() {
    for (int i = 0; i < 2; ++i)
      old.compact();
  }
  undo_plan planned() { return *plan_undo(old.access(), {"kept"}); }
  /// During the given read of the stream, the value expires and its tombstone is purged.
  undo_plan planned_across_purge(int slow_read) {
    cluster_access slow = old.access();
    slow.read = [&, read = slow.read](const read_request& request) -> result<shared_bytes> {
      const auto* const asked = request.as<removed_query>();
      if (asked == nullptr || asked->places.empty() || --slow_read != 0) return read(request);
      proto::backup_page page = *proto::decode_page(*read(request));
      expire_value();
      purge();
      page.marks = proto::decode_page(*read(request))->marks;
      return shared_bytes::from(proto::encode_page(page));
    };
    return *plan_undo(slow, {"kept"});
  }
  result<restore_summary> run(const cluster_access& cluster, undo_plan made) {
    return undo(cluster, std::move(made), {.prefix = {}, .as = "copy", .no_retention = true}, pace);
  }
  /// Leaves an unfinished copy of the offsets below `end`.
  void interrupt_at(std::uint64_t end) {
    undo_plan made = planned();
    if (end != 0) made.streams.at(2).bounds.next = record_offset(end);
    const auto last = end == 0 ? proto::restore_step::fill : proto::restore_step::finish;
    cluster_access cut_off = old.access();
    cut_off.write = [last, write = cut_off.write](std::string_view bytes) -> status {
      if (proto::decode_page({nullptr, as_byte_span(bytes)})->step == last)
        return error{errc::unavailable, "cut off"};
      return write(bytes);
    };
    REQUIRE(run(cut_off, std::move(made)).code() == errc::unavailable);
  }
  void check_refused(undo_plan made) {
    const auto done = run(old.access(), std::move(made));
    REQUIRE(done.code() == errc::not_found);
    CHECK(done.error().detail.find("deleted keys could come back") != std::string::npos);
  }
};

TEST_CASE_FIXTURE(undone_key, "an undo stops if a value expires and its tombstone is purged") {
  set("retention_ms", 3'600'000);
  SUBCASE("after the plan") {
    undo_plan made = planned();
    expire_value();
    purge();
    check_refused(std::move(made));
  }
  SUBCASE("during the plan") {
    check_refused(planned_across_purge(1));
  }
  SUBCASE("after an attempt that has only opened the copy") {
    interrupt_at(0);
    expire_value();
    purge();
    check_refused(planned());
  }
}

TEST_CASE("an undo sees a purge during its plan in a cluster that only has marks") {
  undone_key key(proto::k_cluster_version_proofs - 1);
  key.set("retention_ms", 3'600'000);
  SUBCASE("during the first read, so the plan starts after the value") {
    const auto done = key.run(key.old.access(), key.planned_across_purge(1));
    REQUIRE_MESSAGE(done.ok(), done.error().detail);
    CHECK(done->records == 1);
  }
  SUBCASE("during the second read") {
    key.check_refused(key.planned_across_purge(2));
  }
}

TEST_CASE_FIXTURE(undone_key, "a resumed undo stops if a purge follows its plan") {
  old.write({"kept", proto::op::trim{4}});
  interrupt_at(2);
  undo_plan made = planned();
  purge();
  check_refused(std::move(made));
}

TEST_CASE_FIXTURE(undone_key, "an undo reads its first page again if a purge has overtaken it") {
  old.write({"kept", proto::op::trim{4}});
  undo_plan made = planned();
  bool is_first = true;
  cluster_access slow = old.access();
  // The first page has the value from before the two rounds, and the rest from after them.
  slow.read = [&, read = slow.read](const read_request& request) -> result<shared_bytes> {
    if (request.as<removed_query>() == nullptr || !std::exchange(is_first, false))
      return read(request);
    const proto::backup_page before = *proto::decode_page(*read(request));
    purge();
    proto::backup_page after = *proto::decode_page(*read(request));
    after.runs.at(0) = before.runs.at(0);
    return shared_bytes::from(proto::encode_page(after));
  };
  const auto done = run(slow, std::move(made));
  REQUIRE_MESSAGE(done.ok(), done.error().detail);
  CHECK(done->records == 2);
}

namespace {

/// The old stream is deleted, and the current one has a tombstone for one of its keys.
struct merged_key : undone_key {
  merged_key(std::uint64_t version, std::string_view cause) : undone_key(version), loss(cause) {
    if (loss == "trim of the only compacted stream") {
      settings_change off = testing::naming({.compact = 1});
      std::ranges::replace(off, std::optional<std::uint64_t>(1), std::optional<std::uint64_t>(0));
      old.write({"kept", proto::op::configure{off}});
    }
    deletion.position = old.position();
    old.write({"kept", proto::op::remove{}});
    old.env.advance_ms(1000);
    // The cluster's retention spares compacted streams.
    create(loss == "cluster's retention"
               ? stream_settings{}
               : stream_settings{.retention_ms = 60'000, .compact = 1, .tombstone_ms = 0});
    writer.put("Bd");
  }
  void lose_tombstone(std::uint64_t version) {
    if (loss == "purge") return purge();
    if (loss.starts_with("trim")) return old.write({"kept", proto::op::trim{1}});
    old.env.advance_ms(61'000);
    old.write_control(record_offset(loss == "retention" ? 0 : old.position()), version);
  }

  std::string_view loss;
  undo_choice deletion{.name = "kept"};
};

void merge_after_loss(std::uint64_t version, std::string_view loss, std::string_view when) {
  INFO(fmt::format("version {}, {} {}", version, loss, when));
  merged_key t(version, loss);
  bool is_lost = false;
  const auto reach = [&](std::string_view now) {
    if (now == when && !std::exchange(is_lost, true)) t.lose_tombstone(version);
  };
  cluster_access slow = t.old.access();
  slow.write = [&, write = slow.write](std::string_view page) {
    reach("at the command");
    return write(page);
  };
  printed_lines report;
  restore_options options;
  options.guards.report = &report;

  reach("before the plan");
  const auto plan = plan_merge(slow, t.deletion);
  REQUIRE(plan.ok() == !is_lost);
  reach("before the check");
  const auto done = plan ? merge(slow, plan->items.at(0), options, t.pace) : plan.error();
  if (when == "never") {
    REQUIRE_MESSAGE(done.ok(), done.error().detail);
    CHECK(t.old.letters() == "abAcBd");
    CHECK(report.all.find("deleted keys") == std::string::npos);
  } else if (version < proto::k_cluster_version_proofs && when == "at the command") {
    REQUIRE_MESSAGE(done.ok(), done.error().detail);
    CHECK(report.all.find("deleted keys may come back: 'kept'") != std::string::npos);
  } else {
    REQUIRE(done.code() == errc::invalid_argument);
    CHECK(done.error().detail.find("deleted keys could come back") != std::string::npos);
    CHECK(t.old.read(2).as<records_reply>().bounds.next == record_offset(2));
  }
}

}  // namespace

TEST_CASE("a merge revives no key whose tombstone the current stream has lost") {
  for (const auto version :
       {proto::k_cluster_version_proofs - 1, proto::k_cluster_version_proofs}) {
    merge_after_loss(version, "purge", "never");
    for (const char* const loss : {"purge", "trim", "trim of the only compacted stream",
                                   "retention", "cluster's retention"}) {
      for (const char* const when : {"before the plan", "before the check", "at the command"})
        merge_after_loss(version, loss, when);
    }
  }
}

TEST_CASE_FIXTURE(undone_key, "no undo revives a key from before a trim of all records") {
  old.write({"kept", proto::op::trim{4}});
  writer.put("Bd");
  const undo_choice with_later{.name = "kept", .with_later = true};
  SUBCASE("a purge before the plan") {
    CHECK(plan_undo(old.access(), with_later)->caveats.doubtful.empty());
    purge();
    CHECK(plan_undo(old.access(), with_later)->caveats.doubtful.size() == 1);
    CHECK(planned().caveats.doubtful.empty());
    CHECK(plan_merge(old.access(), {"kept"}).code() == errc::invalid_argument);
  }
  SUBCASE("a purge after the plan of a copy") {
    undo_plan made = *plan_undo(old.access(), with_later);
    purge();
    check_refused(std::move(made));
  }
  SUBCASE("a purge right before the command of a merge") {
    cluster_access slow = old.access();
    slow.write = [&, write = slow.write](std::string_view page) {
      purge();
      return write(page);
    };
    const auto done = merge(slow, plan_merge(slow, {"kept"})->items.at(0), {}, pace);
    REQUIRE(done.code() == errc::invalid_argument);
    CHECK(done.error().detail.contains("deleted keys could come back"));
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
