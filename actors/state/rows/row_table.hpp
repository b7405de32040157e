// Rows of one type, which save and load themselves. Only functions that mark a row for the next
// checkpoint can change it, so no mark can be forgotten.
#pragma once

#include "actors/state/rows/row_sweep.hpp"
#include "actors/state/rows/state_table.hpp"

#include <set>

namespace cairn::actors {

/// The format of rows that are a Protobuf message under a number.
template <class Message>
struct message_format {
  using rows = std::map<std::uint64_t, Message>;
  static std::string save(const Message& row) { return row.SerializeAsString(); }
  /// False: it is malformed.
  static bool load(std::uint64_t /*number*/, std::string_view body, Message& row) {
    return parse_row(body, row);
  }
};

/// `Format` is like message_format. Its `rows` may also be:
/// - an id_table. Any change then invalidates pointers to values; otherwise only their erase().
/// - a std::map with another key. Each value then has its number in `row`, which never changes, and
///   both functions take the key before the value.
///
/// A value declares what is derived, and not saved, as `mutable`. Pure. Owner: one thread at a
/// time.
template <class Format>
class row_table final : public state_table {
public:
  using rows = typename Format::rows;
  using key = typename rows::key_type;
  using value = typename rows::mapped_type;

  row_table(table_list& tables, row_type type)
      : state_table(tables, {}, {type}), tables_(tables), type_(type) {}

  [[nodiscard]] const rows& all() const { return rows_; }
  [[nodiscard]] std::size_t size() const { return rows_.size(); }
  [[nodiscard]] bool contains(const key& k) const { return rows_.contains(k); }
  /// Null: there is none.
  [[nodiscard]] const value* find(const key& k) const {
    if constexpr (k_is_paged) {
      return rows_.find(k);
    } else {
      const auto found = rows_.find(k);
      return found == rows_.end() ? nullptr : &found->second;
    }
  }
  /// @pre it exists.
  [[nodiscard]] const value& at(const key& k) const {
    const value* const found = find(k);
    CAIRN_CHECK(found != nullptr, "a row of type {} is missing", type_.index());
    return *found;
  }

  // Do not keep what these three return beyond the entry that is being applied.

  /// Adds or replaces a row.
  value& put(const key& k, value v) {
    rows_[k] = std::move(v);
    return edit(k);
  }
  /// @pre it exists.
  value& edit(const key& k) {
    if constexpr (k_is_numbered) {
      mark(k);
      return const_cast<value&>(at(k));
    } else {
      const auto found = rows_.find(k);
      CAIRN_CHECK(found != rows_.end(), "a row of type {} is missing", type_.index());
      mark(found->second.row, &*found);
      return found->second;
    }
  }
  /// Adds an empty row if there is none.
  value& edit_or_add(std::uint64_t number) {
    mark(number);
    return rows_[number];
  }

  /// Returns the row, if there was one.
  std::optional<value> erase(key k) {
    if (!contains(k)) return std::nullopt;
    std::optional<value> gone(std::move(edit(k)));
    if constexpr (!k_is_numbered) mark(gone->row);
    rows_.erase(k);
    return gone;
  }

  /// Calls `visit(key, value)` for all rows in order.
  void for_each(const auto& visit) const {
    if constexpr (k_is_paged) {
      rows_.for_each(visit);
    } else {
      for (const auto& [k, v] : rows_)
        visit(k, v);
    }
  }
  /// For finish_restore(): likewise, and drops the rows for which `adopt` returns false. See
  /// table_list::note_broken().
  void adopt_or_drop(std::string_view what, const auto& adopt) {
    std::vector<key> broken;
    for_each([&](const key& k, const value& v) {
      if (!adopt(k, v)) broken.push_back(k);
    });
    for (const key& k : broken) {
      erase(k);
      tables_.note_broken(what);
    }
  }

  /// For a type that older cluster versions do not know: while false, no checkpoint gets a row.
  /// @pre it is empty, or has just been loaded.
  void set_saved(bool is_saved) { is_saved_ = is_saved; }

  void mark_all_changed() override {
    changed_.clear();
    if (is_saved_) sweep_.start();
  }

  void take_slice(state_rows& to) override {
    take_changed(changed_, to, [&](const auto& change) {
      if constexpr (k_is_numbered) {
        save(change, find(change), to);
      } else {
        save(change.first, change.second, to);
      }
    });
    sweep_.take(rows_, to, [&](const auto& one) {
      if constexpr (k_is_paged) {
        save(one, find(one), to);
      } else if constexpr (k_is_numbered) {
        save(one.first, &one.second, to);
      } else {
        save(one.second.row, &one, to);
      }
    });
  }

  bool restore(row_type /*type*/, std::uint64_t number, std::string_view body) override {
    if constexpr (k_is_numbered) {
      const std::size_t before = size();
      return Format::load(number, body, rows_[number]) && size() > before;
    } else {
      key k{};
      value v{};
      return Format::load(number, body, k, v) && rows_.emplace(std::move(k), std::move(v)).second;
    }
  }

private:
  static constexpr bool k_is_paged = std::is_same_v<rows, id_table<value>>;
  static constexpr bool k_is_numbered = std::is_same_v<key, std::uint64_t>;
  /// What Format::save() needs.
  using saved = std::conditional_t<k_is_numbered, value, std::pair<const key, value>>;

  void mark(std::uint64_t number, [[maybe_unused]] const saved* now = nullptr) {
    if (!is_saved_) return;
    if constexpr (k_is_numbered) {
      changed_.insert(number);
    } else {
      changed_[number] = now;
    }
  }

  void save(std::uint64_t number, const saved* row, state_rows& to) const {
    if (row == nullptr) return type_.add(to, number, std::nullopt);
    if constexpr (k_is_numbered) {
      type_.add(to, number, Format::save(*row));
    } else {
      type_.add(to, number, Format::save(row->first, row->second));
    }
  }

  table_list& tables_;
  const row_type type_;
  bool is_saved_ = true;
  rows rows_;
  // Since they were last taken. If a number does not find its row, with the row; null: erased.
  std::conditional_t<k_is_numbered, std::set<std::uint64_t>, std::map<std::uint64_t, const saved*>>
      changed_;
  row_sweep<key> sweep_;
};

}  // namespace cairn::actors
