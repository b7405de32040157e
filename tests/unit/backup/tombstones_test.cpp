// No undo or merge brings back a value without the tombstone that deleted it.
#include "apps/backup/undo/merge.hpp"
#include "proto/settings_codec.hpp"
#include "tests/unit/backup/gapped_backups.hpp"

namespace cairn::backup {
namespace {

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

void stop_compaction(gapped_node& node) {
  settings_change off = testing::naming({.compact = 1});
  std::ranges::replace(off, std::optional<std::uint64_t>(1), std::optional<std::uint64_t>(0));
  node.write({"kept", proto::op::configure{off}});
}

/// The old stream is deleted, and the current one has a tombstone for one of its keys.
struct merged_key : undone_key {
  explicit merged_key(std::string_view cause) : loss(cause) {
    if (loss == "trim of the only compacted stream") stop_compaction(old);
    deletion.position = old.position();
    old.write({"kept", proto::op::remove{}});
    old.env.advance_ms(1000);
    // The cluster's retention spares compacted streams.
    create(loss == "cluster's retention"
               ? stream_settings{}
               : stream_settings{.retention_ms = 60'000, .compact = 1, .tombstone_ms = 0});
    writer.put("Bd");
  }
  void lose_tombstone() {
    if (loss == "purge") return purge();
    if (loss.starts_with("trim")) return old.write({"kept", proto::op::trim{1}});
    old.env.advance_ms(61'000);
    old.write_control(record_offset(loss == "retention" ? 0 : old.position()),
                      proto::k_cluster_version_max);
  }

  std::string_view loss;
  undo_choice deletion{.name = "kept"};
};

void merge_after_loss(std::string_view loss, std::string_view when) {
  INFO(fmt::format("{} {}", loss, when));
  merged_key t(loss);
  bool is_lost = false;
  const auto reach = [&](std::string_view now) {
    if (now == when && !std::exchange(is_lost, true)) t.lose_tombstone();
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
  } else {
    REQUIRE(done.code() == errc::invalid_argument);
    CHECK(done.error().detail.find("deleted keys could come back") != std::string::npos);
    CHECK(t.old.read(2).as<records_reply>().bounds.next == record_offset(2));
  }
}

TEST_CASE("a merge revives no key whose tombstone the current stream has lost") {
  merge_after_loss("purge", "never");
  for (const char* const loss :
       {"purge", "trim", "trim of the only compacted stream", "retention", "cluster's retention"}) {
    for (const char* const when : {"before the plan", "before the check", "at the command"})
      merge_after_loss(loss, when);
  }
}

TEST_CASE("a merge that relies on tombstones is refused until the nodes check them") {
  undone_key t(proto::k_cluster_version_proofs - 1);
  bool is_safe = false;
  SUBCASE("a deletion") {
    t.old.write({"kept", proto::op::remove{}});
    t.old.env.advance_ms(1000);
    t.create({.compact = 1});
  }
  SUBCASE("a trim of all records") {
    t.old.write({"kept", proto::op::trim{4}});
  }
  SUBCASE("but not after a trim of some records") {
    t.old.write({"kept", proto::op::trim{1}});
    is_safe = true;
  }
  t.writer.put("Bd");
  const auto plan = plan_merge(t.old.access(), {"kept"});
  REQUIRE(plan.ok() == is_safe);
  if (is_safe) {
    REQUIRE(merge(t.old.access(), plan->items.at(0), {}, t.pace).ok());
    CHECK(t.old.letters() == "abAcBd");
  } else {
    CHECK(plan.error().detail.contains("from cluster version 19"));
  }
}

TEST_CASE("a merge that has begun without the nodes' check warns of a lost tombstone") {
  undone_key t(proto::k_cluster_version_proofs - 1);
  stop_compaction(t.old);
  t.old.write({"kept", proto::op::remove{}});
  t.old.env.advance_ms(1000);
  t.writer.put("Bd");
  bool is_first = true;
  cluster_access slow = t.old.access();
  slow.write = [&, write = slow.write](std::string_view page) {
    if (std::exchange(is_first, false)) {
      const settings_change on = testing::naming({.compact = 1, .tombstone_ms = 0});
      t.old.write({"kept", proto::op::configure{on}});
      t.purge();
    }
    return write(page);
  };
  printed_lines report;
  restore_options options;
  options.guards.report = &report;
  const auto done = merge(slow, plan_merge(slow, {"kept"})->items.at(0), options, t.pace);
  REQUIRE_MESSAGE(done.ok(), done.error().detail);
  CHECK(report.all.contains("deleted keys may come back: 'kept'"));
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

}  // namespace
}  // namespace cairn::backup
