// Finds the streams that still need a pack which the bucket has lost. Once there are none, the pack
// can be given up, and sweeps, backups and readers of the log get past its positions again.
//
// The pack's own table is gone. But a stream's last run in it is either the stream's newest, or the
// `previous` of a later run. If that run is dead, so are all before it.
#pragma once

#include "actors/history/pack_sweep.hpp"

namespace cairn::actors {

/// Owner: one thread. Nothing here is durable.
class loss_search {
public:
  /// For the pack that has `position`. The references must outlive this.
  loss_search(std::uint64_t position, const applied_streams& streams, const stream_reader& reader,
              pack_reader& packs)
      : streams_(streams), reader_(reader), packs_(packs), next_(position) {}

  /// Reads one pack's table, or else this node's own. True: the search has ended. After an error of
  /// the bucket or the disk, it may be called again.
  [[nodiscard]] result<bool> advance();

  /// The positions of the lost packs; nothing if the first one exists after all. If several ranges
  /// are lost, this is the last.
  [[nodiscard]] const std::optional<pack_span>& lost() const { return lost_; }
  /// For each stream with live records in there, the offset after them.
  [[nodiscard]] const std::map<std::string, std::uint64_t>& needed() const { return needed_; }
  /// Tells an operator what to do. @pre needed() is not empty.
  [[nodiscard]] std::string advice() const;

private:
  void note_lost(const v1::PackRow& pack);
  void look_at_newest_runs();
  void look_at(std::span<const storage::run> runs);
  /// For the run at `position`, which ends where the stream has `offset` records and `bytes`.
  void look_at(const stream_state& state, std::uint64_t stream, std::uint64_t position,
               std::uint64_t offset, std::uint64_t bytes);

  const applied_streams& streams_;
  const stream_reader& reader_;
  pack_reader& packs_;
  std::uint64_t next_;  // a position
  std::optional<pack_span> lost_;
  std::uint64_t lost_last_ms_ = 0;
  bool has_looked_ = false;  // at the streams' newest runs, and so at something after lost_
  std::map<std::string, std::uint64_t> needed_;
};

}  // namespace cairn::actors
