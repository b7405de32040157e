// A mark is the cursor that says "this stream is an unfinished copy, and of what". The stream's end
// is the copy's progress. So all state is in the cluster, and any machine can resume a copy.
#pragma once

#include "proto/undo_mark.hpp"
#include "storage/base/jumps.hpp"

namespace cairn::copying {

/// The stored text of the stream's mark; empty if it has none.
[[nodiscard]] std::string_view mark_of(const proto::saved_stream& s);

enum class copy_kind : std::uint8_t { none, restore, undo, merge, import };

/// The texts are stored, so they never change: this release resumes what an earlier one has begun.
struct copy_mark {
  std::string text;

  [[nodiscard]] static copy_mark of(const proto::saved_stream& s) {
    return {std::string(mark_of(s))};
  }
  /// `choice` has all that decides which records are restored, and under which names.
  [[nodiscard]] static copy_mark of_restore(std::string_view choice);
  /// For an undo or a merge. Nodes read these marks too, to keep the removed records.
  [[nodiscard]] static copy_mark of_removal(const proto::undo_mark& ids) { return {ids.text()}; }
  [[nodiscard]] static copy_mark of_import(std::string_view kafka_cluster_id);

  [[nodiscard]] copy_kind kind() const;
  [[nodiscard]] bool is_merge() const { return kind() == copy_kind::merge; }
  /// Nothing, unless it is the mark of an undo or a merge.
  [[nodiscard]] std::optional<proto::undo_mark> removal() const {
    return proto::undo_mark::parse(text);
  }
  /// For messages only: the same mark with the position under which its removal is listed.
  [[nodiscard]] copy_mark shown(const log_jumps& jumps) const;
  /// The command that resumes the copy into `stream`, with the flags that the mark knows.
  /// @pre it is not empty.
  [[nodiscard]] std::string command(std::string_view stream) const;
  /// The error for another copy that wants this stream's name: already_exists.
  [[nodiscard]] error conflict(std::string_view stream) const;
};

}  // namespace cairn::copying
