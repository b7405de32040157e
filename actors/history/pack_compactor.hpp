// Takes the packs through the rounds of compaction. It starts when the leader's own files have
// passed the round, so that what the leader uploads meanwhile has passed it too.
// From cluster version 11, it skips the packs that it cannot read or rewrite, and the state holds
// their streams.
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
  /// `missing`: the packs that the last listing lacks.
  [[nodiscard]] search_step advance(const v1::HistoryRow& head, std::span<const pack_row> missing);
  void filter(live_scan& scan) const;
  /// This leader has made a pack from its own packs or files; `filtered`: as advance() has asked.
  /// Any other change of the packs makes the search start over.
  void committed(const v1::PackRow& pack, std::uint64_t commit_before, bool filtered);
  void failed(std::uint64_t position, const error& why);

  /// When advance() has work again, if it is waiting.
  [[nodiscard]] std::uint64_t due_ns() const {
    return node_.now_ns() < rest_until_ns_ ? rest_until_ns_ : k_never_ns;
  }
  /// True during the pause after a failure.
  [[nodiscard]] bool is_stalled() const { return !retry_.is_due(node_.now_ns()); }
  /// Why the round has failed last, or has skipped a pack. Empty once all have passed it.
  [[nodiscard]] const std::string& trouble() const {
    return skipped_.empty() ? retry_.trouble : review_.trouble;
  }

private:
  [[nodiscard]] bool is_in_use(const v1::PackRow& pack) const;
  void review_skipped();
  void begin_search(std::uint64_t passed, search_scope scope, std::span<const pack_row> missing);
  void rest();

  const history_context& node_;
  std::optional<dead_search> search_;
  std::uint64_t last_commit_ = 0;  // that the search knows of
  load_gauge load_;
  std::uint64_t begun_ns_ = 0;  // of the last step or job
  std::uint64_t rest_until_ns_ = 0;
  backoff retry_;
  pack_row suspect_;  // of the last failures
  int failures_ = 0;
  std::map<std::uint64_t, pack_row> skipped_;  // by their end
  backoff review_;
  std::uint64_t reviewed_to_ = 0;
  bool may_release_ = true;  // fewer packs are skipped than in the last search
};

}  // namespace cairn::actors
