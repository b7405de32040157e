#include "apps/backup/seen_records.hpp"

#include "proto/record_codec.hpp"
#include "storage/base/checksum.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::backup {
namespace {

/// Sums up the seen records of one stream. It does not depend on where runs are cut.
struct seen_tally {
  std::uint64_t count = 0;
  std::uint64_t digest = 0;  // of offsets and bytes
  unix_ms last_ms = 0;

  void add(const proto::saved_run& r, const seen_stream& of) {
    proto::batch_reader reader(r.bytes.span());
    for (byte_span record; reader.next(record) && r.offset + reader.position() <= of.end;) {
      const std::uint64_t offset = r.offset + reader.position() - 1;
      if (offset < of.lowest) continue;
      ++count;
      digest += checksum64(record, offset);
      last_ms = r.time_ms;
    }
  }
};

enum class likeness : std::uint8_t { same, unknown, different };

/// One stream in the backup and in the cluster. Pure.
struct seen_comparison {
  const seen_stream& seen;
  seen_tally saved{};
  seen_tally stored{};
  std::uint64_t read_to = seen.lowest;  // the cluster's runs and gaps so far have no hole below
  bool may_be_compacted = seen.is_compacted;

  void add_stored(const proto::saved_run& r) {
    stored.add(r, seen);
    if (r.offset <= read_to) read_to = std::max(read_to, r.offset + r.count);
  }

  [[nodiscard]] likeness judge(bool clamps_times, bool has_transactions) const {
    CAIRN_CHECK(seen.copy_id != 0, "stream '{}' has no copy", seen.name);
    // Neither a restore nor a removal adds a record, or makes one younger.
    if (stored.count > saved.count || stored.last_ms > saved.last_ms) return likeness::different;
    // A hole is a trim or an expiry during the read. A gap without compaction is a lost commit.
    if (stored.count < saved.count)
      return may_be_compacted || read_to < seen.end ? likeness::unknown : likeness::different;
    if (stored.digest != saved.digest || (stored.last_ms != saved.last_ms && !clamps_times))
      return likeness::different;
    // A record that matches vouches for the trimmed ones before it, but not for their commits.
    const bool vouches = stored.count != 0 && !has_transactions;
    return seen.lowest == 0 || vouches ? likeness::same : likeness::unknown;
  }
};

/// Takes the runs of the plan, and the pages of the cluster. Pure. The arguments must outlive it.
class seen_book {
public:
  seen_book(const seen_streams& seen, const restore_options& options) : options_(options) {
    for (const auto& [id, s] : seen) {
      seen_comparison& added = by_saved_id_.emplace(id, seen_comparison{s}).first->second;
      if (s.copy_id != 0 && s.lowest < s.end) unfinished_[s.copy_id] = &added;
      if (s.copy_id == 0) unexplained_.insert(s.name);
    }
  }

  void add_saved(const proto::saved_run& r) {
    if (const auto found = by_saved_id_.find(r.stream); found != by_saved_id_.end())
      found->second.saved.add(r, found->second.seen);
  }

  void add_stored(const proto::backup_page& page) {
    // The event of a deletion may be gone. A skipped stream must not pass for such a deletion.
    if (page.cleaned_to != 0 && !options_.skip_existing) unexplained_.clear();
    for (const proto::compaction_mark& mark : page.marks) {
      if (const auto found = unfinished_.find(mark.stream); found != unfinished_.end())
        found->second->may_be_compacted |= mark.compact_to != 0;
    }
    for (const proto::saved_run& r : page.runs) {
      if (const auto event = event_of(r); event && !event->is<proto::op::trim>())
        unexplained_.erase(std::string(event->stream));
      const auto found = unfinished_.find(r.stream);
      if (found == unfinished_.end() || r.count == 0) continue;
      found->second->add_stored(r);
      if (found->second->read_to >= found->second->seen.end) unfinished_.erase(found);
    }
  }

  /// True if the rest of the cluster's log cannot change the result.
  [[nodiscard]] bool is_complete() const { return unfinished_.empty() && unexplained_.empty(); }

  [[nodiscard]] result<name_set> judge(bool has_transactions) const {
    if (!unexplained_.empty()) return not_restored_from_plan(*unexplained_.begin());
    name_set unknown;
    for (const auto& [id, one] : by_saved_id_) {
      const likeness found = one.seen.copy_id == 0
                                 ? likeness::unknown
                                 : one.judge(options_.clamp_times, has_transactions);
      if (found == likeness::different) return not_restored_from_plan(one.seen.name);
      if (found == likeness::unknown) unknown.insert(one.seen.name);
    }
    return unknown;
  }

private:
  const restore_options& options_;
  std::map<std::uint64_t, seen_comparison> by_saved_id_;
  std::unordered_map<std::uint64_t, seen_comparison*> unfinished_;  // by the id of the copy
  name_set unexplained_;  // they have no copy, and the cluster has not deleted them
};

}  // namespace

error not_restored_from_plan(std::string_view stream) {
  return {errc::invalid_argument,
          fmt::format("stream '{}' was not restored from this backup and point. {}. If this is the "
                      "right point, rebuild the reader from position 0",
                      stream, k_locate_advice)};
}

result<name_set> compare_seen(const cluster_access& cluster, const run_source& from,
                              const restore_plan& plan, const restore_options& options,
                              const seen_streams& seen, std::uint64_t end, pacer& pace) {
  if (seen.empty()) return name_set();
  seen_book book(seen, options);
  const status saved = read_planned(from, plan, pace, [&](const proto::saved_run& r) {
    book.add_saved(r);
    return status();
  });
  if (!saved) return saved.error();
  const status stored = cluster.read_runs("", 0, end, [&](const proto::backup_page& page) {
    book.add_stored(page);
    return book.is_complete() ? error{errc::would_block, "enough"} : pace.pass(page);
  });
  if (!stored && !book.is_complete()) return stored.error();
  return book.judge(plan.has_transactions);
}

}  // namespace cairn::backup
