// What a chain of backups must know about compaction and transactions. Both change what copied
// records mean. See docs/internals/formats/backup.md.
#pragma once

#include "apps/backup/archive.hpp"
#include "proto/journal.hpp"
#include "storage/base/packed_map.hpp"

#include <generator>
#include <span>
#include <unordered_map>

namespace cairn::backup {

/// @pre proto::is_sound(range).
[[nodiscard]] inline proto::saved_range range_of(const v1::JournalRange& range) {
  return {range.stream_id(), range.first(), range.first() + range.count()};
}

/// Follows one backup. Pure.
class gap_book {
public:
  /// A page of the previous backup's list.
  void inherit(const proto::backup_page& page);
  /// The previous backup's parcels are not used.
  void start_over() { aborted_ = {}; }
  /// Call it before the pages of each list. A list that does not end may begin again.
  void begin_list();
  void listed(const proto::backup_page& page);
  /// `open` are the ranges of its last page.
  void end_list(std::vector<proto::saved_range> open);
  /// After the list. A node that has forgotten the abort may still send the records.
  void was_aborted(const proto::saved_range& range) { known_aborts_.add(range); }

  /// Where the records start that were open when they were copied, and have been decided since.
  /// Pass the cluster's pages from there to decided().
  [[nodiscard]] std::optional<std::uint64_t> take_ended();
  void decided(const proto::backup_page& page);
  /// Call it for each page that is copied.
  void copied(const proto::backup_page& page);

  /// True if the chain may have a value, and can no longer get the tombstone that deletes it.
  /// `copied_to` is the stream's offset before the page that has the mark.
  [[nodiscard]] bool lacks_deletions(const proto::compaction_mark& mark, std::uint64_t copied_to);
  /// The way out of lacks_deletions() without a new copy: read the stream's runs again, and hide
  /// what they no longer have below `end`. That must not be above a `compacted_offset` from before
  /// the first of those reads. limit_reached: too many ranges.
  [[nodiscard]] status hide_removed(const proto::saved_run& r, std::uint64_t end);
  /// hide_removed() has seen all copied offsets below this `compacted_offset`.
  void is_clean(std::uint64_t stream, std::uint64_t compacted_offset);
  [[nodiscard]] std::generator<proto::compaction_mark> listed_marks() const;
  /// True if a record that is missing was replaced by one that the list does not have as committed.
  [[nodiscard]] bool lacks_keys(std::uint64_t stream, log_range listed) const;
  /// True if a tombstone is missing that was compacted after the list. Its value may have been
  /// trimmed in between, and so not have been removed. A new list would leave that value out.
  [[nodiscard]] bool is_purged_since_list(std::uint64_t stream) const;
  [[nodiscard]] bool has_open_below(std::uint64_t position) const;
  /// Adds to the last page of the list what a restore needs.
  void complete(proto::backup_page& page) const;

private:
  void hide_known_aborts(proto::saved_run r);
  void add_marks(const proto::backup_page& page);

  range_set known_aborts_;
  std::vector<proto::saved_range> open_;  // at the end of the list; sorted
  std::vector<proto::saved_range> was_open_;
  range_set ended_;
  range_set aborted_;  // parcels have their records
  // Each stream may have gaps, so these numbers are packed.
  std::string marks_;            // of the list, and of decided()
  packed_map highest_;           // the three offsets of a mark, as high as a page has shown them
  packed_map listed_compacted_;  // as of the latest list
  // The first offset that decided() has taken as aborted. It may be a purged tombstone instead.
  std::unordered_map<std::uint64_t, std::uint64_t> hidden_from_;
  // A tombstone below this offset had no older value when the chain began to copy the stream.
  packed_map clean_to_;
};

}  // namespace cairn::backup
