// A pack that a takeover has rebuilt lacks the records that the other cluster had deleted. This
// names their streams, until an operator has trimmed or deleted them here too.
#pragma once

#include "actors/history/advised_trim.hpp"
#include "actors/history/chore.hpp"
#include "actors/history/pack_builder.hpp"
#include "actors/streams/live/stream_holes.hpp"

namespace cairn::actors {

/// For one leader. Owner: one thread, which waits for the network. Nothing here is durable.
class hole_watch {
public:
  struct step {
    std::optional<v1::HistoryCommand> report{};  ///< there are no holes
    bool has_more = false;                       ///< call again at once
  };

  /// The references must outlive this.
  hole_watch(storage::env& env, const applied_streams& streams, const stream_reader& reader,
             pack_reader& packs)
      : env_(env), streams_(streams), reader_(reader), packs_(packs) {}

  /// Reads one pack's table, or else this node's own; nothing unless `head` may have holes.
  /// @pre no job is open.
  [[nodiscard]] step advance(const v1::HistoryRow& head);
  /// Why the search fails, or what an operator must do. Empty: nothing.
  [[nodiscard]] const std::string& trouble() const { return searching_.trouble; }

private:
  /// True: next_ has reached the end of the log.
  [[nodiscard]] result<bool> scan(hole_search& search);
  [[nodiscard]] step finish(hole_search& search);

  storage::env& env_;
  const applied_streams& streams_;
  const stream_reader& reader_;
  pack_reader& packs_;
  std::optional<hole_search> search_;
  std::uint64_t next_ = 0;  // a position
  // When the last search began.
  std::uint64_t begun_ns_ = 0;
  std::uint64_t removals_ = 0;
  std::uint64_t last_repair_ = 0;
  advised_trim advised_;
  chore searching_;
};

}  // namespace cairn::actors
