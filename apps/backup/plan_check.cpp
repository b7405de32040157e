#include "apps/backup/plan_check.hpp"

#include "proto/lost_records.hpp"
#include "storage/base/checksum.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::backup {
namespace {

struct last_record {
  std::uint64_t offset = 0;
  std::uint64_t position = 0;  // in the backup
  std::uint64_t checksum = 0;
  unix_ms time_ms = 0;
};

/// One offset of a run. It is a gap if the run has no record there.
proto::saved_run record_at(proto::saved_run r, std::uint64_t offset) {
  if (offset > r.offset) split_off(r, offset - r.offset);
  return split_off(r, 1);
}

bool has_record_in(proto::saved_run r, const range_set& offsets) {
  while (const auto range = offsets.first_in(r)) {
    if (range->first > r.offset) split_off(r, range->first - r.offset);
    if (!split_off(r, range->end - r.offset).is_gap()) return true;
  }
  return false;
}

/// Takes all runs of the plan, and then those of the cluster. Pure.
class record_comparison {
public:
  record_comparison(const restore_plan& plan, bool clamps_times, plan_copies copies)
      : plan_(plan), clamps_times_(clamps_times), copies_(std::move(copies)), gaps_(plan.open) {}

  void add_saved(const proto::saved_run& r) {
    std::optional<last_record>& last = unchecked_[r.stream];
    if (const std::uint64_t end = r.sparse ? proto::spread_of(r).end : r.count;
        end != 0 && !r.is_gap()) {
      const proto::saved_run one = record_at(r, r.offset + end - 1);
      last = last_record{one.offset, one.position, checksum64(one.bytes.span()), one.time_ms};
      saved_end_ = std::max(saved_end_, one.position + 1);
    }
    const auto [lowest, next] = plan_.streams.at(r.stream).bounds;
    const std::uint64_t records_end = last ? last->offset + 1 : lowest.value();
    if (r.offset + r.count == next.value() && records_end < next.value())
      gaps_.add({r.stream, records_end, next.value()});
  }

  status add_stored(const proto::backup_page& page) {
    for (const proto::saved_run& r : page.runs) {
      if (const auto event = event_of(r); event && !event->is<proto::op::trim>()) {
        if (const auto deleted = copies_.absent.extract(std::string(event->stream)))
          unchecked_.erase(deleted.mapped());
      }
      const auto id = copies_.saved_ids.find(r.stream);
      if (id == copies_.saved_ids.end() || r.count == 0) continue;
      if (status same = compare(id->second, r, page.marks); !same) return same;
    }
    return {};
  }

  [[nodiscard]] bool is_done() const { return unchecked_.empty(); }

  [[nodiscard]] result<plan_findings> findings() const {
    CAIRN_CHECK(confirmed_end_ <= saved_end_, "a record was confirmed that the plan lacks");
    plan_findings found{.is_unconfirmed = confirmed_end_ < saved_end_};
    for (const auto& [name, id] : copies_.absent) {
      const auto last = unchecked_.contains(id) ? unchecked_.at(id) : std::nullopt;
      if (!last) continue;
      const std::string& saved_name = plan_.streams.at(id).name;
      if (last->position >= confirmed_end_)
        return error{errc::invalid_argument,
                     not_restored_from_plan(saved_name).detail +
                         ". If it was restored, but deleted so long ago that the log no longer "
                         "shows that, rebuild the reader from position 0"};
      found.vanished.insert(saved_name);
    }
    return found;
  }

private:
  status compare(std::uint64_t saved_id, const proto::saved_run& r,
                 std::span<const proto::compaction_mark> marks) {
    const auto found = unchecked_.find(saved_id);
    if (found == unchecked_.end()) return {};
    const std::optional<last_record> last = found->second;
    const proto::saved_stream& planned = plan_.streams.at(saved_id);
    if (r.offset + r.count >= planned.bounds.next.value()) unchecked_.erase(found);
    if (proto::is_lost(r.bytes.text())) return {};  // placeholders show nothing
    proto::saved_run as_saved = r;
    as_saved.stream = saved_id;
    if (has_record_in(as_saved, gaps_)) return not_restored_from_plan(planned.name);
    if (!last || last->offset < r.offset || last->offset >= r.offset + r.count) return {};

    const proto::saved_run one = record_at(r, last->offset);
    // Any other gap is a transaction that was still open at the restored point.
    const auto has_compacted_it = [&one](const proto::compaction_mark& mark) {
      return mark.stream == one.stream && mark.compact_to > one.offset;
    };
    if (one.is_gap() && std::ranges::any_of(marks, has_compacted_it)) return {};
    const bool has_its_time =
        clamps_times_ ? one.time_ms <= last->time_ms : one.time_ms == last->time_ms;
    if (one.is_gap() || !has_its_time || checksum64(one.bytes.span()) != last->checksum)
      return not_restored_from_plan(planned.name);
    confirmed_end_ = std::max(confirmed_end_, last->position + 1);
    return {};
  }

  const restore_plan& plan_;
  const bool clamps_times_;
  plan_copies copies_;
  // These two have the ids of the plan.
  range_set gaps_;  // open records, and the offsets after each stream's last record
  std::unordered_map<std::uint64_t, std::optional<last_record>> unchecked_;
  // Positions in the backup: after its newest record, and after the newest that the cluster has.
  std::uint64_t saved_end_ = 0;
  std::uint64_t confirmed_end_ = 0;
};

}  // namespace

error not_restored_from_plan(std::string_view stream) {
  return {errc::invalid_argument,
          fmt::format("stream '{}' was not restored from this backup and point. Give --locate the "
                      "target and flags of the restore, such as --backup or --prefix",
                      stream)};
}

result<plan_findings> check_plan(const cluster_access& cluster, const run_source& from,
                                 const restore_plan& plan, const restore_options& options,
                                 plan_copies copies, pacer& pace) {
  const std::uint64_t end = copies.end;
  record_comparison records(plan, options.clamp_times, std::move(copies));
  const status saved = read_planned(from, plan, pace, [&](const proto::saved_run& r) {
    records.add_saved(r);
    return status();
  });
  if (!saved) return saved.error();
  bool has_all = false;
  const status stored = cluster.read_runs("", 0, end, [&](proto::backup_page& page) -> status {
    if (status same = records.add_stored(page); !same) return same;
    has_all = records.is_done();
    return has_all ? error{errc::would_block, "compared"} : pace.pass(page);
  });
  if (!has_all && !stored) return stored.error();
  return records.findings();
}

}  // namespace cairn::backup
