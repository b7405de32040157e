// Decides which packs to rewrite: those that have expired, small neighbours, and those with dead
// records. Only a sweep through the packs' tables finds the last kind.
#pragma once

#include "actors/history/history_context.hpp"
#include "actors/history/upload_survey.hpp"
#include "actors/streams/upkeep/erasure_schedule.hpp"

namespace cairn::actors {

/// The packs that lie wholly below `kept_below`; else one that has expired but for its spared
/// streams; else two to merge. It rewrites only packs that `may_rewrite` accepts.
[[nodiscard]] std::optional<pack_span> choose_packs(
    std::span<const pack_row> packs, record_offset kept_below, record_offset expired_below,
    const pack_limits& limits, const std::function<bool(const v1::PackRow&)>& may_rewrite);

/// The sweeps of one leader. Owner: one thread. Nothing here is durable.
class pack_sweep {
public:
  pack_sweep(const history_context& node, const cluster_settings& settings);

  /// Begins a sweep if one is due, and reads at most one pack's table. Call it again after the job,
  /// whose failure goes to skip(). @pre no job is open.
  /// It waits for the packs to be compacted, unless `rounds_are_stuck`.
  [[nodiscard]] search_step advance(unix_ms wall_ms, std::uint64_t now_ns, bool rounds_are_stuck);
  /// The running sweep goes on after this position, but it no longer proves an erasure.
  void skip(std::uint64_t position, const error& why);
  /// Why the running sweep, or else the last one, has left a pack out; empty: it has not.
  [[nodiscard]] const std::string& trouble() const { return trouble_; }

private:
  struct round {
    erased_point at;
    std::uint64_t last_job = 0;    // later ones leave out what was dead at `at`
    std::uint64_t compaction = 0;  // it waits until the packs have passed this round of that
    std::uint64_t next = 0;        // a position
    bool has_skipped = false;
    bool awaits_removals = false;
    std::optional<log_index> removals{};  // as in the eraser
  };

  /// A pack that needs no rewrite until a death concerns it.
  struct settled_pack {
    std::uint64_t job = 0;
    std::uint64_t end = 0;
    stream_filter streams;
    expiry_point due;  // of its events
  };

  void follow_deaths();
  [[nodiscard]] bool begin_if_due(unix_ms wall_ms, std::uint64_t now_ns);
  [[nodiscard]] bool is_settled(const v1::PackRow& pack) const;
  [[nodiscard]] result<bool> needs_rewrite(const v1::PackRow& pack);
  [[nodiscard]] search_step finish(const round& ended, std::uint64_t now_ns);

  const history_context& node_;
  const bool erases_;
  erasure_schedule schedule_;
  std::uint64_t rest_until_ns_ = 0;
  std::optional<round> round_;
  std::string trouble_;
  std::map<std::uint64_t, settled_pack> settled_;  // by first position, as of followed_
  log_index followed_;
};

}  // namespace cairn::actors
