// Starts a loss_search when a read or a listing has missed a pack, and repeats it until the pack is
// back or can be given up. A search costs as much as a sweep, so it is repeated only when records
// may have died, or after ten minutes.
#pragma once

#include "actors/history/advised_trim.hpp"
#include "actors/history/chore.hpp"
#include "actors/history/loss_search.hpp"

namespace cairn::actors {

/// Owner: one thread, which may wait for the network. Nothing here is durable.
class loss_watch {
public:
  struct step {
    std::optional<pack_span> unneeded;  ///< lost positions in which no stream has a live record
    bool has_more = false;              ///< call again at once
  };

  /// The references must outlive this.
  loss_watch(storage::env& env, const applied_streams& streams, const stream_reader& reader,
             pack_reader& packs)
      : env_(env), streams_(streams), reader_(reader), packs_(packs) {}

  /// Reads at most one table, and nothing while no pack is missing. Errors go to trouble().
  /// `missing`: the packs that the last listing lacks, unless they can be uploaded again.
  [[nodiscard]] step advance(const std::vector<pack_row>& missing);
  /// Why the search fails, or what an operator must do about a lost pack. Empty: nothing.
  [[nodiscard]] const std::string& trouble() const { return searching_.trouble; }

private:
  void notice_missing_pack();
  /// False: a search could find nothing new.
  [[nodiscard]] bool begin_search();
  [[nodiscard]] std::optional<pack_span> end_search();

  storage::env& env_;
  const applied_streams& streams_;
  const stream_reader& reader_;
  pack_reader& packs_;
  std::optional<std::uint64_t> missing_at_;  // a position in a pack that was not found
  std::optional<loss_search> search_;        // only with missing_at_
  std::uint64_t begun_ns_ = 0;               // of the last search
  std::uint64_t removals_ = 0;               // stream_state::removals() then
  std::vector<pack_row> missing_;            // of the last advance()
  bool has_news_ = false;                    // they have changed since the last search began
  advised_trim advised_;
  chore searching_;
};

}  // namespace cairn::actors
