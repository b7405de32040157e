// Cursors on the whole log: a position and a prefix under a name.
#pragma once

#include "actors/state/rows/row_table.hpp"
#include "proto/subscriptions.hpp"
#include "storage/base/jumps.hpp"
#include "storage/base/shared_limit.hpp"

namespace cairn::actors {

[[nodiscard]] error missing_log_cursor(std::string_view name);

/// Pure. Owner: one thread at a time.
class log_cursor_table final : public state_table {
public:
  struct cursor {
    std::uint64_t row = 0;       ///< the position of the command that created it
    std::uint64_t position = 0;  ///< the stored one
    std::string prefix;
    subject_id owner = k_no_subject;
    /// Both ends of a gap have one stored position. A client gets back the end that it has given.
    bool is_after_gap = false;

    [[nodiscard]] shown_position shown(const log_jumps& jumps) const {
      const record_offset at(position);
      return is_after_gap ? jumps.shown(at) : jumps.shown_limit(at);
    }
  };
  using by_name = std::map<std::string, cursor, std::less<>>;

  explicit log_cursor_table(table_list& tables)
      : state_table(tables), cursors_(tables, row_subkind::log_cursor, state_part::other) {}

  [[nodiscard]] const by_name& all() const { return cursors_.all(); }

  /// Applies the command at `position`. Changes nothing if it fails. A restore sends a stored
  /// position, and clients send shown ones. @pre c.has_cursor(), and its position is in no gap.
  [[nodiscard]] append_outcome apply(const v1::ConsumerCommand& c, subject_id who,
                                     std::uint64_t position, const log_jumps& jumps,
                                     v1::ConsumerAnswer& answer);

  /// Moves all to position 0.
  void rewind_all();

  status finish_restore() override;

private:
  struct format {
    using rows = by_name;
    static std::string save(const std::string& name, const cursor& one);
    static bool load(std::uint64_t number, std::string_view body, std::string& name, cursor& one);
    static std::uint64_t heap_bytes(const std::string& name, const cursor& /*one*/) {
      return proto::heap_bytes(name);
    }
  };

  [[nodiscard]] append_outcome set(const v1::ConsumerCommand& c, subject_id who,
                                   std::uint64_t position, const log_jumps& jumps);

  row_table<format> cursors_;
  shared_limit shares_{"cursors on the log"};
};

}  // namespace cairn::actors
