// Takes the packs through the rounds of compaction. It starts when the leader's own files have
// passed the round, so that what the leader uploads meanwhile has passed it too.
#pragma once

#include "actors/history/history_context.hpp"
#include "actors/streams/live/dead_search.hpp"
#include "actors/streams/upkeep/budget.hpp"

namespace cairn::actors {

/// Of one leader. Owner: one thread. Nothing here is durable.
class pack_compactor {
public:
  explicit pack_compactor(const history_context& node) : node_(node) {}

  /// Searches a few MiB if a round is due. A job must use filter(). @pre no job is open in `head`.
  [[nodiscard]] search_step advance(const v1::HistoryRow& head);
  void filter(live_scan& scan) const;
  /// This leader has made a pack from its own packs or files; `filtered`: as advance() has asked.
  /// Any other change of the packs makes the search start over.
  void committed(const v1::PackRow& pack, std::uint64_t commit_before, bool filtered);
  void failed(const error& why) { retry_.fail(node_.now_ns(), "compact the bucket", why); }

  /// When advance() has work again, if it is waiting.
  [[nodiscard]] std::uint64_t due_ns() const {
    return node_.now_ns() < rest_until_ns_ ? rest_until_ns_ : k_never_ns;
  }
  /// True during the pause after a failure.
  [[nodiscard]] bool is_stalled() const { return !retry_.is_due(node_.now_ns()); }
  /// Why the round has failed last. Empty once it is passed.
  [[nodiscard]] const std::string& trouble() const { return retry_.trouble; }

private:
  void rest();

  const history_context& node_;
  std::optional<dead_search> search_;
  std::uint64_t last_commit_ = 0;  // that the search knows of
  load_gauge load_;
  std::uint64_t begun_ns_ = 0;  // of the last step or job
  std::uint64_t rest_until_ns_ = 0;
  backoff retry_;
};

}  // namespace cairn::actors
