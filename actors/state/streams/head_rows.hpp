// The first rows of each checkpoint. Their format mixes the counters of streams and cursors with
// the clock and the defaults, so none of these can save its own. See
// docs/internals/formats/streams.md.
#pragma once

#include "actors/state/streams/cursor_table.hpp"
#include "actors/state/streams/defaults_table.hpp"

namespace cairn::actors {

/// Has no state of its own. Pure. Owner: one thread at a time.
class head_rows final : public state_table {
public:
  /// All outlive it.
  head_rows(table_list& tables, stream_table& streams, cursor_table& cursors,
            defaults_table& defaults)
      : state_table(tables, {row_kind::log, row_subkind::later_defaults, row_subkind::rules,
                             row_subkind::time_jumps}),
        streams_(streams),
        cursors_(cursors),
        defaults_(defaults) {}

  void put_head(state_rows& to) const override;
  bool restore(row_type type, std::uint64_t number, std::string_view body) override;

private:
  [[nodiscard]] bool restore_log(varint_reader from);

  stream_table& streams_;
  cursor_table& cursors_;
  defaults_table& defaults_;
};

}  // namespace cairn::actors
