// Brings the cursors and committed offsets of a list to another position, by the moves in the
// journal. See docs/internals/formats/journal.md.
#pragma once

#include "apps/backup/kafka.hpp"
#include "proto/journal.hpp"

namespace cairn::backup {

/// Where the cursors are that have moved. Pass it steps from the newest to the oldest, either all
/// to undo() or all to redo(). Pure.
class cursor_places {
public:
  void undo(const v1::JournalStep& step);
  void redo(const v1::JournalStep& step);

  /// Limits all its cursors to its end.
  void apply(proto::saved_stream& to) const;
  /// Changes only the offsets in the streams that are `wanted`.
  void apply(saved_kafka& to, const std::function<bool(std::uint64_t)>& wanted) const;
  /// Both, for a page of a list without consumers. corruption.
  [[nodiscard]] status apply(proto::backup_page& to) const;

private:
  using place = std::optional<v1::JournalStep::Place>;  // nothing: there is no such cursor
  std::map<std::uint64_t, std::map<std::string, place>> places_;  // by stream and name
};

/// A subscription comes from the backup before a point, and lacks what was redriven since. So the
/// cursors of redrives must go back to `earlier` too. True if one has moved.
[[nodiscard]] bool rewind_redrives(std::span<const cursor_info> earlier, proto::saved_stream& s);

}  // namespace cairn::backup
