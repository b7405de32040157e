#include "actors/history/takeover_proof.hpp"

#include "storage/base/planted_bug.hpp"

#include <set>

namespace cairn::actors {
namespace {

/// The last job of a tenure may have been cancelled by the next leader, in one log only.
std::uint64_t last_ended_job(const v1::Tenure& tenure) {
  return std::max(tenure.last_commit(), std::max<std::uint64_t>(tenure.last_job(), 1) - 1);
}

/// The number alone proves nothing, because both logs continue to count after a fork.
bool has_begun_round(const v1::RoundsRow& own, const v1::RoundId& round) {
  const auto is_it = [&round](const auto& one) {
    return one.round() == round.round() && one.began_ms() == round.began_ms();
  };
  return round.round() == 0 || is_it(own) || std::ranges::any_of(own.last_of_terms(), is_it);
}

}  // namespace

common_past find_common_past(const own_history& own, const v1::Catalog& other) {
  common_past past;
  for (const v1::Tenure& ours : own.head.tenures()) {
    for (const v1::Tenure& theirs : other.tenures()) {
      if (ours.token() == theirs.token()) past = {&ours, &theirs};
    }
  }
  std::set<std::uint64_t> tokens;
  for (const v1::PackRow& pack : other.packs())
    tokens.insert(pack.token());
  for (const pack_row& pack : own.packs) {
    if (pack->file_bytes() != 0 && tokens.contains(pack->token()))
      past.pack_job = std::max(past.pack_job, pack->job());
  }
  return past;
}

pack_proof prove_pack(const own_history& own, const v1::PackRow& missing, const v1::Catalog& other,
                      const v1::PackRow& successor) {
  const common_past past = find_common_past(own, other);
  const bool is_same_cluster = other.cluster_id() == own.cluster_id;
  std::uint64_t common_job = past.pack_job;  // the logs are equal up to its end
  bool has_origins = false;                  // they were still equal at cluster version 19
  if (past.ours != nullptr && past.theirs != nullptr) {
    const std::uint64_t ours =
        past.ours->last_job() == missing.job() ? missing.job() : last_ended_job(*past.ours);
    common_job = std::max(common_job, std::min(ours, last_ended_job(*past.theirs)));
    has_origins = !past.ours->cluster_id().empty() && !past.theirs->cluster_id().empty();
    // The other cluster was recovered since. That aborts transactions, which may commit here.
    if (has_origins && !is_same_cluster && other.cluster_id() != past.ours->cluster_id())
      return pack_proof::unproven;
  }
  const v1::PackOrigin& origin = successor.origin();
  if (std::max(missing.job(), origin.unproven_job()) > common_job) return pack_proof::unproven;
  // Equal logs would agree on which of the two packs has replaced the other. These have forked
  // within a tenure, as the clone of a running leader does.
  if (successor.job() <= common_job) return pack_proof::unproven;

  const bool lacks_round = origin.compacted_job() > common_job &&
                           !has_begun_round(own.rounds, origin.round()) && !planted(105);
  // A copy may have aborted it. So may the old cluster, if a recovery has kept an unacknowledged
  // commit.
  const bool may_lack_abort = missing.origin().has_open_transaction();
  return !has_origins || lacks_round || may_lack_abort ? pack_proof::unless_gaps
                                                       : pack_proof::proven;
}

}  // namespace cairn::actors
