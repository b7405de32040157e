// Cursors on the whole log: a position and a prefix under a name.
#pragma once

#include "actors/state/rows/row_table.hpp"
#include "proto/subscriptions.hpp"
#include "storage/base/shared_limit.hpp"

namespace cairn::actors {

[[nodiscard]] error missing_log_cursor(std::string_view name);

/// Pure. Owner: one thread at a time.
class log_cursor_table final : public state_table {
public:
  struct cursor {
    std::uint64_t row = 0;  ///< the position of the command that created it
    std::uint64_t position = 0;
    std::string prefix;
    subject_id owner = k_no_subject;
  };
  using by_name = std::map<std::string, cursor, std::less<>>;

  explicit log_cursor_table(table_list& tables)
      : state_table(tables), cursors_(tables, row_subkind::log_cursor) {}

  [[nodiscard]] const by_name& all() const { return cursors_.all(); }

  /// Applies the command at `position`. Changes nothing if it fails. @pre c.has_cursor()
  [[nodiscard]] append_outcome apply(const v1::ConsumerCommand& c, subject_id who,
                                     std::uint64_t position, v1::ConsumerAnswer& answer);

  /// Moves all to position 0.
  void rewind_all();

  status finish_restore() override;

private:
  struct format {
    using rows = by_name;
    static std::string save(const std::string& name, const cursor& one);
    static bool load(std::uint64_t number, std::string_view body, std::string& name, cursor& one);
  };

  [[nodiscard]] append_outcome set(const std::string& name, const v1::LogCursorChange& to,
                                   subject_id who, std::uint64_t position);

  row_table<format> cursors_;
  shared_limit shares_{"cursors on the log"};
};

}  // namespace cairn::actors
