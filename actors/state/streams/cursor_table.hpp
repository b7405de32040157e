// The cursors of all streams. Some are offsets of Kafka groups, or the places of redrives. The mark
// of a restore counts as one too, but only all() lacks it: see mark_table.
#pragma once

#include "actors/state/streams/mark_table.hpp"
#include "actors/state/streams/stream_table.hpp"

namespace cairn::actors {

/// Invariant: each cursor's stream exists, and counts it. Pure. Owner: one thread at a time.
class cursor_table final : public state_table {
public:
  static constexpr std::size_t k_cursors_max = 2'000'000;
  static constexpr std::uint32_t k_stream_cursors_max = 10'000;

  struct cursor {
    std::uint64_t row = 0;
    record_offset offset;
  };
  /// By stream id and name.
  using cursor_map = std::map<std::pair<std::uint64_t, std::string>, cursor>;
  /// Cursors that are promised: in one stream and in all, to anyone and to one subject.
  struct reserved {
    std::uint64_t here = 0;
    std::uint64_t total = 0;
    std::uint64_t own_here = 0;
    std::uint64_t own = 0;
  };

  /// Both outlive it.
  cursor_table(table_list& tables, const stream_table& streams)
      : state_table(tables, {}, {row_kind::cursor}),
        tables_(tables),
        streams_(streams),
        rows_(tables, row_kind::cursor, state_part::cursors, 0, false),
        marks_(tables),
        owners_(tables, row_subkind::cursor_owner, state_part::cursors, "cursors") {}

  [[nodiscard]] const cursor_map& all() const { return rows_.all(); }
  [[nodiscard]] const mark_table& marks() const { return marks_; }
  [[nodiscard]] std::uint64_t held_by(subject_id who) const {
    return owners_.shares().held_by(who);
  }
  /// Null: there is none. A mark has the row 0, like nothing else.
  [[nodiscard]] const cursor* find(std::uint64_t stream_id, std::string_view name) const;
  /// All cursors of the stream by name, or only `name` if that is not empty.
  [[nodiscard]] std::vector<cursor_info> list(const stream_row& of,
                                              const std::string& name = {}) const;
  /// Why `who` may not add a cursor to the stream; nothing if it may.
  [[nodiscard]] std::optional<append_outcome> refuse(const stream_row& s, subject_id who,
                                                     const reserved& more) const;

  /// Adds or moves a cursor. Returns the number of its row.
  std::uint64_t put(const stream_row& s, std::string_view name, record_offset offset,
                    subject_id owner = k_no_subject);
  /// A stream's second mark becomes an ordinary cursor.
  void put_mark(const stream_row& s, std::string_view name);
  /// Returns the number of its row. @pre it exists.
  std::uint64_t erase(const stream_row& s, std::string_view name);

  void count_memory(state_bytes& to) const override;
  bool restore(row_type type, std::uint64_t number, std::string_view body) override;
  status finish_restore() override;

private:
  friend class head_rows;

  struct format {
    using rows = cursor_map;
    static std::string save(const rows::key_type& key, const cursor& one);
    static bool load(std::uint64_t number, std::string_view body, rows::key_type& key, cursor& one);
    static std::uint64_t heap_bytes(const rows::key_type& key, const cursor& /*one*/) {
      return proto::heap_bytes(key.second);
    }
  };

  [[nodiscard]] bool is_mark(std::uint64_t stream_id, std::string_view name) const {
    return !name.empty() && marks_.of(stream_id) == name;
  }
  void set_owner(std::uint64_t stream_id, std::uint64_t row, subject_id who);

  table_list& tables_;
  const stream_table& streams_;
  std::uint64_t last_row_ = 0;  // head_rows saves it
  row_table<format> rows_;
  mark_table marks_;
  row_owners owners_;
  shared_limit stream_shares_{"cursors of this stream"};
};

}  // namespace cairn::actors
