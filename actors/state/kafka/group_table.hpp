// Kafka's consumer groups as they are stored: the last generation of each, and which cursors are
// its committed offsets. A part of stream_state. Joins and heartbeats belong to actors/groups.
#pragma once

#include "actors/state/rows/row_sweep.hpp"
#include "actors/state/rows/state_table.hpp"
#include "actors/state/streams/expiry_time.hpp"
#include "proto/topics.hpp"
#include "storage/base/shared_limit.hpp"

#include <map>
#include <set>

namespace cairn::actors {

/// Invariant: each commit belongs to a group, and has the row number of a cursor that exists. Pure.
/// Owner: one thread at a time. A pointer to a group is valid until the group is removed.
class group_table final : public state_table {
public:
  struct group {
    std::uint64_t number = 0;  ///< the position of the command that created it
    v1::GroupRow row;
    std::set<std::uint64_t> cursors{};  ///< the rows of its commits
    std::uint64_t text_bytes = 0;       ///< of these, and of pending offsets
    std::uint64_t generation_bytes = 0;
    /// By stream id: how many open transactions have an offset for it. Never 0.
    std::map<std::uint64_t, std::uint32_t> pending{};

    [[nodiscard]] bool is_empty() const { return row.generation().members().empty(); }
  };
  using by_id = std::map<std::string, group, std::less<>>;

  [[nodiscard]] const by_id& all() const { return groups_; }
  /// Null: there is none.
  [[nodiscard]] const group* find(std::string_view id) const;
  [[nodiscard]] const v1::CommitRow* commit_of(std::uint64_t cursor) const;

  /// Why the group, or a new one of `who`, may not grow by `bytes`; nothing if it may.
  [[nodiscard]] std::optional<append_outcome> refuse(std::string_view id, subject_id who,
                                                     std::uint64_t bytes) const;
  /// Notes that the group is used. Creates it, empty, if it is missing.
  const group& use(const std::string& id, subject_id who, std::uint64_t position, unix_ms now_ms);
  void set_generation(const group& of, const v1::Generation& generation);
  void set_commit(const group& of, std::uint64_t cursor, std::uint64_t stream_id,
                  const std::string& text);
  /// Counts an offset of an open transaction in or out. It keeps the group, and room for its text.
  /// @pre the group exists.
  void count_pending(const std::string& id, std::uint64_t stream_id, std::size_t text_bytes,
                     bool in);
  /// These two do nothing for a cursor that is no commit.
  void cursor_moved(std::uint64_t cursor, unix_ms now_ms);
  void cursor_removed(std::uint64_t cursor);
  /// @pre its cursors have been removed, and nothing is pending.
  void remove(const group& of);

  /// For the leader: commands that remove groups which have been idle for k_group_idle_ms. Returns
  /// them again after a few seconds.
  [[nodiscard]] std::vector<std::string> take_expired(const expiry_time& now);

  void mark_all_changed() override;
  void take_slice(state_rows& to) override;
  bool restore(row_subkind subkind, std::uint64_t number, const std::string& body,
               varint_reader& from) override;
  /// `has_cursor(group, commit, number)`: false drops a commit that breaks the invariant.
  void finish_restore(
      const std::function<bool(const group&, const v1::CommitRow&, std::uint64_t)>& has_cursor);

private:
  /// Changes a group, and keeps the totals, the queue and the list of changes up to date.
  template <class Change>
  void change(std::uint64_t number, Change how);
  void count_in(const group& g);
  void count_out(const group& g);

  by_id groups_;
  std::map<std::uint64_t, group*> by_number_;
  std::map<std::uint64_t, v1::CommitRow> commits_;  // by the cursor's row
  std::uint64_t bytes_ = 0;
  shared_limit shares_{"bytes of consumer groups"};

  // Not part of the replicated state.
  std::set<std::pair<unix_ms, std::uint64_t>> idle_;  // (used_ms, number) of the unused groups
  unix_ms looked_ms_ = 0;
  std::set<std::uint64_t> changed_groups_;
  std::set<std::uint64_t> changed_commits_;
  row_sweep<std::uint64_t> group_sweep_;
  row_sweep<std::uint64_t> commit_sweep_;
};

}  // namespace cairn::actors
