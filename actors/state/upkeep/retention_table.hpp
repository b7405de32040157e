// The *counted* streams: those with `retention_records` or `retention_bytes` whose records may be
// replaced or aborted. Their offsets and total bytes do not tell what is live. So no append moves
// their floor; the leader counts their records (retention_count), and commits where it is.
#pragma once

#include "actors/state/rows/row_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/state/upkeep/retention_task.hpp"

namespace cairn::actors {

/// Invariant: a stream has a row if and only if it is_counted(). That lasts while it has one of the
/// two limits. Empty below k_cluster_version_undo. Pure. Owner: one thread at a time.
class retention_table final : public state_table {
public:
  /// All outlive it.
  retention_table(table_list& tables, stream_table& streams, const transaction_table& transactions,
                  const compaction_table& compaction)
      : state_table(tables),
        streams_(streams),
        transactions_(transactions),
        compaction_(compaction),
        entries_(tables, row_subkind::retention, state_part::streams, k_count_bytes) {}

  [[nodiscard]] bool counts(std::uint64_t stream_id) const { return entries_.contains(stream_id); }

  /// Counts the stream from now on, if it needs that. Call it before a transaction's batch grows
  /// it.
  void admit(const stream_row& s);
  /// Call it right after its settings have changed.
  void configured(const stream_row& s, const stream_settings& before);
  /// It has got records. @pre it is counted.
  void stored(const stream_row& s) { requeue(s, entries_.at(s.id)); }
  void remove(const stream_row& s);
  /// Notes the count; the caller raises the floor. False: it is outdated or malformed.
  [[nodiscard]] bool accept(const v1::RetentionCount& count);

  /// For the leader: some of the streams that may be over a limit, in turn, until they are counted.
  /// It changes nothing that is replicated.
  [[nodiscard]] std::vector<std::shared_ptr<const retention_task>> find_tasks(unix_ms log_ms);

  void count_memory(state_bytes& to) const override {
    to[state_part::streams] += slices_ * (sizeof(v1::RetentionCount::Slice) + 48);
  }
  status finish_restore() override;

private:
  /// The count in a row without its slices, and its place in queue_.
  static constexpr std::uint64_t k_count_bytes = 176;

  struct entry {
    v1::RetentionRow row{};
    mutable std::optional<unix_ms> queued_ms{};  // its place in queue_
    mutable int slices = 0;                      // its part of slices_
  };
  struct format {
    using rows = std::map<std::uint64_t, entry>;
    static std::string save(const entry& e) { return e.row.SerializeAsString(); }
    static bool load(std::uint64_t number, std::string_view body, entry& e);
  };

  [[nodiscard]] bool needs_count(const stream_row& s) const;
  /// Makes the counts that are under way void, and the next one due at once.
  void start_over(const stream_row& s);
  void requeue(const stream_row& s, const entry& e);
  void dequeue(std::uint64_t stream_id, const entry& e);

  stream_table& streams_;
  const transaction_table& transactions_;
  const compaction_table& compaction_;
  row_table<format> entries_;
  std::set<std::pair<unix_ms, std::uint64_t>> queue_;  // derived: by when a count is due
  std::pair<unix_ms, std::uint64_t> offered_;          // the last one that find_tasks() has seen
  std::uint64_t slices_ = 0;                           // of all counts
};

}  // namespace cairn::actors
