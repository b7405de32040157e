// Finds the streams that still need a pack which the bucket has lost. Once there are none, the pack
// can be given up, and sweeps, backups and readers of the log get past its positions again. A kept
// record needs its pack as a live one does, because a mount may only be away.
//
// The pack's own table is gone. But a stream's last run in it is either the stream's newest, or the
// `previous` of a later run. If that run is dead, so are all before it. The stream's
// last readable run before the pack tells where its lost offsets begin.
#pragma once

#include "actors/history/history_context.hpp"

namespace cairn::actors {

/// For each stream, the offset before which it must be trimmed.
using trim_list = std::map<std::string, std::uint64_t>;
/// The end of an advice for an operator. It names only the first streams.
[[nodiscard]] std::string ask_for_trims(const trim_list& trims);

/// Owner: one thread. Nothing here is durable.
class loss_search {
public:
  /// Searches all packs if the one with `position` is missing.
  loss_search(const history_context& node, std::uint64_t position) : node_(node), next_(position) {}

  /// Reads one pack's table, or else this node's own. True: the search has ended. After an error of
  /// the bucket or the disk, it may be called again.
  [[nodiscard]] result<bool> advance();

  /// Once it has ended: positions of lost packs; nothing if the given one exists after all. Of
  /// several ranges, this is one that no stream needs, or else the last.
  [[nodiscard]] const std::optional<pack_span>& lost() const { return lost_; }
  /// Empty if no stream needs lost(). Otherwise, for each stream with live records in any lost
  /// pack, the offset after them.
  [[nodiscard]] const trim_list& needed() const { return needed_; }
  /// Nothing if no stream needs lost(), or no lost pack has kept records. Otherwise, when undo_ms
  /// began for the last removal that keeps some.
  [[nodiscard]] std::optional<unix_ms> kept_since() const { return kept_since_; }
  /// Tells an operator what to do about the live records. @pre some stream needs lost().
  [[nodiscard]] std::string advice() const;

private:
  /// Lost packs with no readable one between them.
  struct lost_range {
    pack_span positions;
    std::uint64_t last_ms = 0;
    bool is_needed = false;  ///< for live records
    bool is_kept = false;    ///< for live or kept ones
  };
  /// How far the search has followed a stream.
  struct trail {
    std::uint64_t next_offset = 0;
    std::uint64_t next_position = 0;
    std::uint64_t intact = 0;  ///< live records so far
  };
  /// Of a stream's lost records that are live or kept.
  struct kept_end {
    std::uint64_t next_offset = 0;
    std::uint64_t last_position = 0;
  };
  struct stream_loss {
    std::vector<std::string> offsets;  ///< ranges, as text
    std::uint64_t end = 0;
    std::uint64_t intact = 0;  ///< live records below `end`
  };

  void start_over();
  [[nodiscard]] status look_at_pack(const v1::PackRow& pack);
  void look_at_newest_runs();
  void look_at(const auto& runs, std::uint64_t end);
  /// Notes what is lost between `r` and the last run of its stream that was seen.
  void follow(const stream_state& state, const storage::run& r);
  void doubt_gap(const stream_state& state, const storage::run& gap);
  /// Sets `flag` in the ranges that have records above `floor`, after `before` and up to `r`.
  /// False: none has.
  bool mark(bool lost_range::*flag, const storage::run_floor& floor, const trail& before,
            const storage::run& r);
  /// Likewise, for those that the gap may lead into.
  bool mark_gap(bool lost_range::*flag, const storage::run_floor& floor, const storage::run& gap);
  /// Calls `look` with the state and each row of a removal, and lets other threads in between.
  void visit_removals(const auto& look) const;
  void find_keeping_removal();
  void conclude();

  const history_context& node_;
  std::uint64_t next_;              // a position
  bool has_begun_ = false;          // the given pack is missing; all runs below next_ were seen
  bool is_in_loss_ = false;         // the last pack that was tried is lost
  std::vector<lost_range> ranges_;  // positions rise
  std::map<std::uint64_t, trail> trails_;  // by stream id
  std::map<std::string, stream_loss> losses_;
  std::map<std::uint64_t, kept_end> kept_ends_;  // by stream id
  std::optional<unix_ms> kept_since_;
  std::optional<pack_span> lost_;
  trim_list needed_;
};

}  // namespace cairn::actors
