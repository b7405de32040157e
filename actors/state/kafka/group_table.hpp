// Kafka's consumer groups as they are stored: the last generation of each, and which cursors are
// its committed offsets. Joins and heartbeats belong to actors/groups.
#pragma once

#include "actors/state/rows/row_table.hpp"
#include "actors/state/streams/cursor_table.hpp"
#include "proto/topics.hpp"
#include "storage/base/shared_limit.hpp"

namespace cairn::actors {

/// Invariant: each commit belongs to a group, and has the row number of a cursor that exists. Pure.
/// Owner: one thread at a time. A pointer to a group is valid until the group is removed.
class group_table final : public state_table {
public:
  /// No backup has a longer one. The first member that joins sets it again.
  static constexpr std::size_t k_saved_protocol_type_bytes_max = 255;

  struct group {
    std::uint64_t number = 0;  ///< the position of the command that created it
    v1::GroupRow row;
    mutable std::set<std::uint64_t> cursors{};  ///< the rows of its commits
    mutable std::uint64_t text_bytes = 0;       ///< of these, and of pending offsets
    std::uint64_t generation_bytes = 0;
    /// By stream id: how many open transactions have an offset for it. Never 0.
    mutable std::map<std::uint64_t, std::uint32_t> pending{};

    [[nodiscard]] bool is_empty() const { return row.generation().members().empty(); }
  };
  using by_id = std::map<std::string_view, const group*>;

  /// All outlive it.
  group_table(table_list& tables, const stream_table& streams, const cursor_table& cursors)
      : state_table(tables),
        streams_(streams),
        cursors_(cursors),
        groups_(tables, row_subkind::group, state_part::groups),
        commits_(tables, row_subkind::commit, state_part::groups,
                 k_node_bytes<decltype(group::cursors)> + sizeof(std::string)) {}

  [[nodiscard]] const by_id& all() const { return by_id_; }
  /// What counts towards proto::k_groups_bytes_max: of all groups, and of those of one subject.
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  [[nodiscard]] std::uint64_t held_by(subject_id who) const { return shares_.held_by(who); }
  /// Null: there is none.
  [[nodiscard]] const group* find(std::string_view id) const;
  [[nodiscard]] const v1::CommitRow* commit_of(std::uint64_t cursor) const {
    return commits_.find(cursor);
  }
  [[nodiscard]] const v1::CommitRow* commit_of(std::uint64_t stream_id,
                                               std::string_view cursor) const;
  /// forbidden: a Kafka group has committed this cursor.
  [[nodiscard]] status check_plain_cursor(const stream_row& of, std::string_view name) const;

  /// Why the group, or a new one of `who`, may not grow by `bytes`; nothing if it may.
  [[nodiscard]] std::optional<append_outcome> refuse(std::string_view id, subject_id who,
                                                     std::uint64_t bytes) const;
  /// Notes that the group is used. Creates it, empty, if it is missing.
  const group& use(const std::string& id, subject_id who, std::uint64_t position, unix_ms now_ms);
  void set_generation(const group& of, const v1::Generation& generation);
  /// Asks the coordinator to expel them all. See GroupRow.
  void expel_members(const group& of);
  /// How many of those are still in their group's stored generation.
  [[nodiscard]] std::uint64_t expelled_count() const { return expelled_count_; }
  /// `negative_offset`: see CommitRow.
  void set_commit(const group& of, std::uint64_t cursor, std::uint64_t stream_id,
                  const std::string& text, std::int64_t negative_offset = 0);
  /// Counts an offset of an open transaction in or out. It keeps the group, and room for its text.
  /// @pre the group exists.
  void count_pending(const std::string& id, std::uint64_t stream_id, std::size_t text_bytes,
                     bool in);
  /// These two do nothing for a cursor that is no commit.
  void cursor_moved(std::uint64_t cursor, unix_ms now_ms);
  void cursor_removed(std::uint64_t cursor);
  /// @pre its cursors have been removed, and nothing is pending.
  void remove(const group& of);

  void count_memory(state_bytes& to) const override { to[state_part::groups] += bytes_; }
  /// Removes the groups that have been idle for k_group_idle_ms.
  void take_due(due_commands& to) override;
  status finish_restore() override;

private:
  struct format {
    using rows = std::map<std::uint64_t, group>;
    static std::string save(const group& g);
    static bool load(std::uint64_t number, std::string_view body, group& g);
  };

  /// Changes a group, and keeps the totals and the queue up to date.
  template <class Change>
  void change(std::uint64_t number, Change how);
  void count_in(const group& g);
  void count_out(const group& g);

  const stream_table& streams_;
  const cursor_table& cursors_;
  row_table<format> groups_;
  row_table<message_format<v1::CommitRow>> commits_;  // by the cursor's row
  by_id by_id_;
  std::uint64_t bytes_ = 0;
  std::uint64_t expelled_count_ = 0;
  shared_limit shares_{"bytes of consumer groups"};

  // Not part of the replicated state.
  std::set<std::pair<unix_ms, std::uint64_t>> idle_;  // (used_ms, number) of the unused groups
  unix_ms looked_ms_ = 0;
};

}  // namespace cairn::actors
