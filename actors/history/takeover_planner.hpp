// Plans how a takeover rebuilds each missing pack. It only reads, and finishes before the first
// pack is rebuilt, so that a takeover can be refused as a whole.
#pragma once

#include "actors/history/bucket_tenure.hpp"
#include "actors/history/pack_rebuilder.hpp"

namespace cairn::actors {

/// For one takeover under one leader. Owner: one thread, which waits for the network. Its arguments
/// must outlive it. Nothing here is durable.
class takeover_planner {
public:
  enum class stage : std::uint8_t {
    reading,   ///< call advance() again soon
    blocked,   ///< see trouble(), or that of the tenure
    unproven,  ///< all packs have a plan, but see refusal()
    ready,
  };

  takeover_planner(const history_context& node, const bucket_tenure& tenure)
      : node_(node), tenure_(tenure) {}

  /// Reads the tables of one missing pack's successors. Packs whose records this node still has,
  /// those from `local_from` on, need no plan.
  [[nodiscard]] stage advance(std::uint64_t local_from);
  /// Null: nothing can rebuild the pack.
  [[nodiscard]] const rebuild_plan* plan_of(pack_span missing) const;
  /// The plan has found no rows, so the pack stays lost.
  void give_up(pack_span missing) { plans_[missing] = {}; }

  /// For an operator: what may go wrong, and what to do. @pre the stage is `unproven`.
  [[nodiscard]] std::string refusal() const;
  /// Why the last advance() could not read. Empty: it could.
  [[nodiscard]] const std::string& trouble() const { return reading_.trouble; }

private:
  /// would_block: a damaged catalog may list the successors. Errors of live_scan.
  [[nodiscard]] result<rebuild_plan> make_plan(const v1::PackRow& missing);
  [[nodiscard]] result<rebuild_plan> make_plan(const v1::PackRow& missing,
                                               const v1::Catalog& other);

  const history_context& node_;
  const bucket_tenure& tenure_;
  std::map<pack_span, rebuild_plan> plans_;
  bool proves_ = false;                      // the plans were made from cluster version 19 on
  std::string unproven_catalog_;             // empty: no plan lacks its proof
  std::set<std::uint64_t> doubted_streams_;  // ids; their keys may be missing or come back
  backoff reading_;
};

}  // namespace cairn::actors
