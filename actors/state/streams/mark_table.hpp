// The marks of the streams that a restore, undo or import is writing. A mark is stored as a cursor
// at offset 0. But a restore gives the same one to millions of streams, and as cursors these would
// take almost as much memory as the streams. So the streams share its name here.
#pragma once

#include "actors/state/rows/row_sweep.hpp"
#include "actors/state/rows/state_table.hpp"

namespace cairn::actors {

/// Invariant: `names_` counts the marks. The cursor_table loads their rows. Pure. Owner: one thread
/// at a time.
class mark_table final : public state_table {
public:
  explicit mark_table(table_list& tables) : state_table(tables) {}

  [[nodiscard]] std::size_t size() const { return marks_.size(); }
  /// Empty: the stream has none. Valid until the next change.
  [[nodiscard]] std::string_view of(std::uint64_t stream_id) const;
  /// The lowest id of a marked stream that is at least `from`.
  [[nodiscard]] std::optional<std::uint64_t> first_from(std::uint64_t from) const {
    return marks_.first_from(from);
  }

  /// `row`: its number among the cursors. @pre the stream has none.
  void add(std::uint64_t stream_id, std::string_view name, std::uint64_t row);
  /// Likewise, for one that a checkpoint has already.
  void load(std::uint64_t stream_id, std::string_view name, std::uint64_t row);
  /// Returns the number of its row. @pre the stream has one.
  std::uint64_t erase(std::uint64_t stream_id);

  void count_memory(state_bytes& to) const override;
  void mark_all_changed() override;
  void take_slice(state_rows& to) override;

private:
  using name_counts = std::map<std::string, std::uint64_t, std::less<>>;
  struct mark {
    std::uint64_t row = 0;
    name_counts::iterator name{};
  };
  struct change {
    std::uint64_t stream_id = 0;
    std::uint64_t row = 0;
  };

  void save(const change& which, state_rows& to) const;

  id_table<mark> marks_;  // by the stream's id
  name_counts names_;
  std::vector<change> changed_;  // since they were last taken
  row_sweep<std::uint64_t> sweep_;
};

/// The body of a row of row_kind::cursor.
[[nodiscard]] std::string cursor_body(std::uint64_t stream_id, std::string_view name,
                                      record_offset offset);

}  // namespace cairn::actors
