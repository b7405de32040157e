#include "actors/history/takeover_planner.hpp"

#include "actors/history/takeover_before_proofs.hpp"
#include "actors/history/takeover_proof.hpp"
#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "proto/cluster_version.hpp"

#include <ranges>

namespace cairn::actors {
namespace {

constexpr std::size_t k_doubted_names_max = 100;

/// The packs of `other` that have replaced `missing`, with this member's `bytes_shift`.
std::vector<pack_row> successors_of(const own_history& own, const v1::PackRow& missing,
                                    const v1::Catalog& other) {
  // Disks from before the first catalog begin a new lineage, but keep the id.
  const bool is_related = other.lineage().token() == own.head.lineage().token();
  if (!is_related && other.cluster_id() != own.cluster_id) return {};
  const std::uint64_t shift = is_related ? own.head.lineage().bytes() - other.lineage().bytes() : 0;
  std::vector<pack_row> found;
  for (const v1::PackRow& pack : other.packs()) {
    if (pack.end() <= missing.begin() || pack.begin() >= missing.end() || pack.file_bytes() == 0 ||
        pack.token() == missing.token())
      continue;
    const auto row = std::make_shared<v1::PackRow>(pack);
    row->set_bytes_shift(pack.bytes_shift() + shift);  // may wrap around
    found.push_back(row);
  }
  return found;
}

/// What a successor has at the positions of the missing pack.
struct successor_rows {
  std::set<std::uint64_t> streams_with_gaps;  // only in rows that this cluster needs
  bool times_differ = false;
};

/// True if this cluster has aborted all records of the row, so that it can hide none.
bool is_aborted_here(const history_context& node, const storage::run& r) {
  return node.with_state([&r](const stream_state& state) {
    for (std::uint64_t offset = r.offset; offset < r.end_offset();) {
      const auto span = state.transactions().aborted().next(r.stream, offset);
      if (!span || span->first > offset) return false;
      offset = span->end;
    }
    return true;
  });
}

result<successor_rows> survey_successor(const history_context& node, const v1::PackRow& successor,
                                        const v1::PackRow& missing) {
  live_scan scan = node.scan_of(successor);
  successor_rows found;
  while (scan.next()) {
    for (const live_run& r : scan.runs()) {
      if ((r.is_gap() || r.removed_bytes != 0) && r.position >= missing.begin() &&
          r.first_position() < missing.end() && !is_aborted_here(node, r))
        found.streams_with_gaps.insert(r.stream);
    }
    for (const storage::run& r : scan.runs_with_dead()) {
      found.times_differ |= r.position >= missing.begin() && r.position < missing.end() &&
                            !is_in_times_of(missing, r);
    }
  }
  if (!scan.outcome()) return scan.outcome().error();
  return found;
}

}  // namespace

takeover_planner::stage takeover_planner::advance(std::uint64_t local_from) {
  // After an upgrade, the packs that are still missing need their proofs.
  const bool proves = node_.streams->summary().rules >= proto::k_cluster_version_proofs;
  if (std::exchange(proves_, proves) != proves) plans_.clear();
  for (const pack_row& pack : tenure_.found().missing) {
    if (pack->begin() >= local_from || plans_.contains(span_of(*pack))) continue;
    if (!reading_.is_due(node_.now_ns())) return stage::blocked;
    const auto plan = make_plan(*pack);
    if (plan) {
      plans_[span_of(*pack)] = *plan;
      reading_ = {};
      return stage::reading;
    }
    if (plan.code() != errc::would_block)
      reading_.fail(node_.now_ns(), "rebuild a missing pack", plan.error());
    if (plan.code() == errc::corruption)
      reading_.trouble += ". To go on without that object, delete it";
    return stage::blocked;
  }
  reading_ = {};
  return unproven_catalog_.empty() ? stage::ready : stage::unproven;
}

const rebuild_plan* takeover_planner::plan_of(pack_span missing) const {
  const auto found = plans_.find(missing);
  return found == plans_.end() || found->second.sources.empty() ? nullptr : &found->second;
}

// The newest catalog with a successor that still exists decides.
result<rebuild_plan> takeover_planner::make_plan(const v1::PackRow& missing) {
  bool has_damaged = false;
  for (const auto& [name, catalog] : std::views::reverse(tenure_.foreign())) {
    has_damaged |= is_damaged_catalog(catalog);
    if (has_damaged && proves_) break;
    auto plan = make_plan(missing, catalog);
    if (plan && plan->sources.empty()) continue;
    if (plan && plan->is_unproven) unproven_catalog_ = std::max(unproven_catalog_, name);
    return plan;
  }
  if (has_damaged) return error{errc::would_block, {}};
  return rebuild_plan{};
}

result<rebuild_plan> takeover_planner::make_plan(const v1::PackRow& missing,
                                                 const v1::Catalog& other) {
  const own_history own = node_.with_state([this](const stream_state& state) {
    return own_history{node_.bucket.cluster_id(), state.history().head(), state.compaction().head(),
                       state.history().packs_in(0, UINT64_MAX)};
  });
  const std::uint64_t expired_below = node_.streams->summary().applied.kept_below.value();
  rebuild_plan plan;
  plan.skips_proof = !proves_;
  bool times_differ = false;
  for (const pack_row& pack : successors_of(own, missing, other)) {
    if (std::min(pack->end(), missing.end()) <= expired_below) continue;
    const auto rows = survey_successor(node_, *pack, missing);
    // The other cluster may have deleted it after its last catalog.
    if (rows.code() == errc::not_found) continue;
    if (!rows) return rows.error();
    plan.sources.push_back(pack);
    times_differ |= rows->times_differ;
    if (!proves_) continue;
    const pack_proof proof = prove_pack(own, missing, other, *pack);
    if (proof == pack_proof::proven) continue;
    plan.is_unproven |= proof == pack_proof::unproven || !rows->streams_with_gaps.empty();
    doubted_streams_.insert(rows->streams_with_gaps.begin(), rows->streams_with_gaps.end());
    if (proof != pack_proof::unproven) continue;
    const std::vector<std::uint64_t> compacted = node_.with_state(
        [](const stream_state& state) { return state.compaction().streams_after(0); });
    doubted_streams_.insert(compacted.begin(), compacted.end());
  }
  // Without a proof, such a gap may cover live records, and would hide their loss.
  plan.takes_long_gaps = !plan.is_unproven;
  if (!proves_) limit_without_proof(own, missing, other, times_differ, plan);
  return plan;
}

std::string takeover_planner::refusal() const {
  CAIRN_CHECK(!unproven_catalog_.empty(), "all missing packs are proven");
  std::string names;
  std::size_t count = 0;
  node_.with_state([&](const stream_state& state) {
    for (const std::uint64_t id : doubted_streams_) {
      const auto* const s = state.find(id);
      if (s != nullptr && ++count <= k_doubted_names_max)
        names += fmt::format("{}'{}'", names.empty() ? "" : ", ", s->name);
    }
  });
  if (count > k_doubted_names_max)
    names += fmt::format(" and {} more", count - k_doubted_names_max);
  return fmt::format(
      "the takeover was refused: another cluster has replaced packs that this one needs, and "
      "Cairn cannot prove that the new ones have the same records. {}To get the other cluster's "
      "records, run 'cairn restore --history TARGET --catalog {}' against a new cluster. To "
      "rebuild the packs anyway, run 'cairn history takeover --accept-gaps'",
      names.empty() ? "" : "Keys may be missing or come back in " + names + ". ",
      unproven_catalog_);
}

}  // namespace cairn::actors
