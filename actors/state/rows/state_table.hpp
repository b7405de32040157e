// What all tables of the state have in common, and the list that saves and loads them together.
#pragma once

#include "actors/state/rows/expiry_time.hpp"
#include "actors/state/rows/state_bytes.hpp"
#include "actors/state/rows/state_rows.hpp"
#include "proto/command.hpp"
#include "storage/base/result.hpp"

#include <array>
#include <map>

namespace cairn::actors {

class table_list;

/// The commands that no client asks for, and that the leader should write now.
struct due_commands {
  expiry_time now;
  unix_ms leads_since_ms = 0;  ///< a settled time
  std::vector<append_item> writes{};

  void add(const proto::command& c) { writes.push_back(proto::encode_write({&c, 1})); }
};

/// Most tables keep their rows in a row_table, and override at most the last three functions. See
/// table_list for those with the same names. Pure. Owner: one thread at a time.
class state_table {
public:
  state_table(state_table&&) = delete;  // its list points to it
  virtual ~state_table() = default;

  /// Adds the *head rows*. Every checkpoint has them, and they are loaded before the others.
  virtual void put_head(state_rows& /*to*/) const {}
  virtual void mark_all_changed() {}
  virtual void take_slice(state_rows& /*to*/) {}
  /// False: the row is malformed.
  [[nodiscard]] virtual bool restore(row_type /*type*/, std::uint64_t /*number*/,
                                     std::string_view /*body*/) {
    return false;
  }
  /// Adds what it holds outside any row_table, in constant time.
  virtual void count_memory(state_bytes& /*to*/) const {}
  /// Builds what is derived from the rows. Earlier tables have done so.
  [[nodiscard]] virtual status finish_restore() { return {}; }
  /// Adds a bounded number of commands, and adds them again after a while unless they are applied.
  /// It must not change what is replicated.
  virtual void take_due(due_commands& /*to*/) {}

protected:
  /// Joins `all`, which outlives it. restore() gets number 0 of the types in `heads`, and the rows
  /// of the types in `rows`. @pre no other table has asked for them.
  explicit state_table(table_list& all, std::initializer_list<row_type> heads = {},
                       std::initializer_list<row_type> rows = {});
};

/// The tables of one state, in the order of their construction. Pure. Owner: one thread at a time.
class table_list {
public:
  table_list() = default;
  table_list(table_list&&) = delete;

  /// The rows that have changed since they were last taken, or `all` rows. Equal states have equal
  /// rows.
  [[nodiscard]] state_rows take_changes(bool all);
  /// Takes some of the changed rows, until `to` is full. If it is not full, none are left.
  ///
  /// Entries may be applied between slices: a row that changes again is taken again. So the rows of
  /// a final take_changes(false), followed by the slices from the last to the first, are a
  /// checkpoint of the state at that final call.
  void take_slice(state_rows& to);
  /// Starts a complete checkpoint, without visiting the rows.
  void mark_all_changed();
  /// Loads a row into new tables. Pass the newest checkpoint first, each key only once, and no
  /// deleted rows. corruption: malformed. unsupported: this version does not know its subkind.
  [[nodiscard]] status restore(std::uint64_t key, std::string_view value);
  /// Call it once, after the last row. Until it succeeds, the tables must not be used. corruption:
  /// two rows contradict each other.
  [[nodiscard]] status finish_restore();
  void take_due(due_commands& to);
  /// The sum of all count_memory().
  [[nodiscard]] state_bytes memory() const;

  /// A row_table has marked one more row for the next checkpoint.
  void note_changed() { ++changed_count_; }
  /// Since the last take_changes().
  [[nodiscard]] std::uint64_t changed_count() const { return changed_count_; }

  /// A table has left out a loaded row, because what it belongs to is missing. Checksums rule out
  /// damage, so the cause is a bug. `what` is a literal in the plural.
  void note_broken(std::string_view what) { ++broken_[what]; }
  [[nodiscard]] const std::map<std::string_view, std::uint64_t>& broken() const { return broken_; }

private:
  friend class state_table;

  std::vector<state_table*> tables_;
  // By row_type::index(); null: nobody.
  std::array<state_table*, row_type::k_count> head_loaders_{};
  std::array<state_table*, row_type::k_count> row_loaders_{};
  std::map<std::string_view, std::uint64_t> broken_;
  std::uint64_t changed_count_ = 0;
};

/// The error for something in a checkpoint that this version does not know.
[[nodiscard]] error too_new_to_load(std::string_view what, std::uint64_t which);

/// Parses a Protobuf message. False: it is malformed.
[[nodiscard]] bool parse_row(std::string_view body, auto& message) {
  return message.ParseFromArray(body.data(), static_cast<int>(body.size()));
}

/// A malformed body gives an empty command, so that every replica refuses it alike.
template <class Message>
[[nodiscard]] Message parse_command(std::string_view body) {
  Message c;
  if (!parse_row(body, c)) c.Clear();
  return c;
}

}  // namespace cairn::actors
