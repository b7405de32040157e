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
/// If rows have texts or point to messages, `Format::heap_bytes(key, value)` counts those. No
/// edit() may change its result.
///
/// A value declares what is derived, and not saved, as `mutable`. Pure. Owner: one thread at a
/// time.
template <class Format>
class row_table final : public state_table {
public:
  using rows = typename Format::rows;
  using key = typename rows::key_type;
  using value = typename rows::mapped_type;

  /// Its memory counts towards `part`, with `more_bytes` for each row: its entries in the owner's
  /// indexes, and the usual size of what edits allocate. Without `loads`, the owner calls
  /// restore().
  row_table(table_list& tables, row_type type, state_part part, std::uint64_t more_bytes = 0,
            bool loads = true)
      : state_table(
            tables, {},
            loads ? std::initializer_list<row_type>{type} : std::initializer_list<row_type>{}),
        tables_(tables),
        type_(type),
        part_(part),
        more_bytes_(more_bytes) {}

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
    heap_bytes_ -= heap_bytes_of(k);
    rows_[k] = std::move(v);
    heap_bytes_ += heap_bytes_of(k);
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
    static_assert(!k_has_heap, "use put()");
    mark(number);
    return rows_[number];
  }

  /// Returns the row, if there was one.
  std::optional<value> erase(key k) {
    if (!contains(k)) return std::nullopt;
    heap_bytes_ -= heap_bytes_of(k);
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

  void count_memory(state_bytes& to) const override {
    to[part_] += heap_bytes_ + size() * more_bytes_;
    if constexpr (k_is_paged) {
      to[part_] += rows_.memory_bytes();
    } else {
      to[part_] += size() * k_node_bytes<rows>;
    }
  }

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
    key k{};
    if constexpr (k_is_numbered) {
      const std::size_t before = size();
      k = number;
      if (!Format::load(number, body, rows_[number]) || size() == before) return false;
    } else {
      value v{};
      if (!Format::load(number, body, k, v) || !rows_.emplace(k, std::move(v)).second) return false;
    }
    heap_bytes_ += heap_bytes_of(k);
    return true;
  }

private:
  static constexpr bool k_is_paged = std::is_same_v<rows, id_table<value>>;
  static constexpr bool k_is_numbered = std::is_same_v<key, std::uint64_t>;
  static constexpr bool k_has_heap = requires { &Format::heap_bytes; };
  /// What Format::save() needs.
  using saved = std::conditional_t<k_is_numbered, value, std::pair<const key, value>>;

  void mark(std::uint64_t number, [[maybe_unused]] const saved* now = nullptr) {
    if (!is_saved_) return;
    if constexpr (k_is_numbered) {
      if (changed_.insert(number).second) tables_.note_changed();
    } else {
      if (changed_.insert_or_assign(number, now).second) tables_.note_changed();
    }
  }

  [[nodiscard]] std::uint64_t heap_bytes_of([[maybe_unused]] const key& k) const {
    if constexpr (k_has_heap) {
      if (const value* const found = find(k)) return Format::heap_bytes(k, *found);
    }
    return 0;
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
  const state_part part_;
  const std::uint64_t more_bytes_;
  std::uint64_t heap_bytes_ = 0;
  bool is_saved_ = true;
  rows rows_;
  // Since they were last taken. If a number does not find its row, with the row; null: erased.
  std::conditional_t<k_is_numbered, std::set<std::uint64_t>, std::map<std::uint64_t, const saved*>>
      changed_;
  row_sweep<key> sweep_;
};

}  // namespace cairn::actors
