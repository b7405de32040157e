// Cursors on the whole log: a position and a prefix under a name. A part of stream_state.
#pragma once

#include "actors/state/rows/row_sweep.hpp"
#include "actors/state/rows/state_table.hpp"
#include "proto/subscriptions.hpp"
#include "storage/base/shared_limit.hpp"

#include <map>
#include <set>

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

  [[nodiscard]] const by_name& all() const { return cursors_; }

  /// Applies the command at `position`. Changes nothing if it fails. @pre c.has_cursor()
  [[nodiscard]] append_outcome apply(const v1::ConsumerCommand& c, subject_id who,
                                     std::uint64_t position, v1::ConsumerAnswer& answer);

  void mark_all_changed() override;
  void take_slice(state_rows& to) override;
  bool restore(row_subkind subkind, std::uint64_t number, const std::string& body,
               varint_reader& from) override;

private:
  [[nodiscard]] append_outcome set(const std::string& name, const v1::LogCursorChange& to,
                                   subject_id who, std::uint64_t position);

  by_name cursors_;
  shared_limit shares_{"cursors on the log"};
  std::map<std::uint64_t, const by_name::value_type*> changed_;  // by row; null: removed
  row_sweep<std::string> sweep_;
};

}  // namespace cairn::actors
