// Names the streams that lack records in the bucket, until an operator has trimmed or deleted them:
//
// - A read or a listing has missed a pack. A loss_search runs until it is back or can be given up.
// - A pack that a takeover has rebuilt lacks the records that the other cluster had deleted. A
//   hole_search runs until they are deleted here too.
#pragma once

#include "actors/history/loss_search.hpp"
#include "actors/streams/live/stream_holes.hpp"

namespace cairn::actors {

/// For one leader. Owner: one thread, which waits for the network. Nothing here is durable.
class loss_watch {
public:
  explicit loss_watch(const history_context& node) : node_(node) {}

  /// Each search that is due reads one pack's table, or else this node's own. `missing`: the packs
  /// that the last listing lacks, unless they can be uploaded again. The job is for lost positions
  /// in which no stream has a live or kept record. @pre no job is open.
  [[nodiscard]] search_step advance(const std::vector<pack_row>& missing,
                                    const v1::HistoryRow& head);
  /// Why a search fails, or what an operator must do. Empty: nothing.
  [[nodiscard]] std::string trouble() const;

private:
  /// A search costs as much as a sweep, so it is repeated only if its advice may be outdated.
  struct schedule : backoff {
    std::uint64_t begun_ns = 0;
    std::uint64_t deaths = 0;                          // of the state, at begun_ns
    std::pair<std::string, std::uint64_t> first_trim;  // of the advice, until it is done
    bool was_followed = false;                         // that trim is done, and no search has begun

    /// The rest after a search ends early once the first trim of its advice is done.
    [[nodiscard]] bool has_rested(const history_context& node);
    /// False: a search could find nothing new.
    [[nodiscard]] bool begin(const history_context& node, bool has_news);
    void end(std::uint64_t now_ns, const trim_list& trims, std::string advice);
  };

  void notice(const std::vector<pack_row>& missing);
  void search_losses(search_step& out);
  void search_holes(const v1::HistoryRow& head, search_step& out);
  /// True: next_ has reached the end of the log.
  [[nodiscard]] result<bool> scan_for_holes();

  const history_context& node_;
  schedule losses_;
  std::optional<std::uint64_t> missing_at_;  // a position in a pack that was not found
  std::optional<loss_search> loss_search_;   // only with missing_at_
  std::optional<unix_ms> kept_since_;        // of the last search
  std::vector<pack_row> missing_;            // of the last advance()
  bool has_news_ = false;                    // they have changed since the last search began

  schedule holes_;
  std::optional<hole_search> hole_search_;
  std::uint64_t next_ = 0;         // its position
  std::uint64_t last_repair_ = 0;  // when it began
};

}  // namespace cairn::actors
