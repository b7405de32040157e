// The cluster's journal, while a backup is taken. Private to this folder.
#pragma once

#include "apps/backup/cursor_places.hpp"
#include "apps/backup/take/backup.hpp"
#include "apps/backup/take/gap_book.hpp"

namespace cairn::backup {

/// One thread.
class journal_copy {
public:
  /// Call it after a list that was read during the positions `listed`, and before its runs are
  /// copied. Tells `book` the aborts that the cluster has known since the position `since`. An
  /// earlier release has no journal, which is no error. Blocks. corruption; errors of the cluster.
  [[nodiscard]] status read(const cluster_access& cluster, log_range listed, std::uint64_t since,
                            gap_book& book);

  /// True if update() knows all moves of cursors during the list.
  [[nodiscard]] bool covers_list() const { return covers_list_; }
  /// True if read() has told the book every abort since `since`.
  [[nodiscard]] bool has_all_aborts(std::uint64_t since) const {
    return journal_.has_head() && journal_.head().lost_transactions() <= since;
  }
  /// Brings a page of the list to the list's end, and says so in its `begin`. corruption.
  [[nodiscard]] status update(proto::backup_page& page) const;
  /// Forgets the names and texts that belong to other streams. corruption.
  [[nodiscard]] status keep(const std::function<bool(std::uint64_t)>& stream);
  /// Adds the journal to what is attached to the page.
  void move_to(proto::backup_page& page);

private:
  v1::SavedJournal journal_;
  cursor_places moved_;
  std::uint64_t end_ = 0;
  bool covers_list_ = false;
};

}  // namespace cairn::backup
