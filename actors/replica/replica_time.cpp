// Log time, detection of wrong clocks, and trims. The leader decides trims through the log.

#include "actors/replica/replica.hpp"
#include "storage/segment/frame.hpp"

#include <algorithm>

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_ticks_per_look = 20;
/// Consecutive checks needed to report a wrong clock, because one message may be delayed.
constexpr std::uint32_t k_looks_to_be_sure = 3;

bool same_nodes(const std::vector<clock_difference>& a, const std::vector<clock_difference>& b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                    [](const auto& x, const auto& y) { return x.node == y.node; });
}

}  // namespace

void replica::watch_clocks() {
  static_cast<void>(settled_time());
  if (++clock_ticks_ % k_ticks_per_look != 0) return;
  std::vector<clock_difference> found;
  if (leads()) found = clock_.wrong(members());
  clock_looks_ = same_nodes(found, suspects_) ? clock_looks_ + 1 : 1;
  suspects_ = std::move(found);
  if (clock_looks_ < k_looks_to_be_sure) return;
  if (!same_nodes(suspects_, wrong_clocks_)) out_.clocks_changed = true;
  wrong_clocks_ = suspects_;
}

// --- trims ---------------------------------------------------------------------------------------

void replica::want_trim(record_offset begin) {
  if (leads()) trim_wanted_ = std::max(trim_wanted_, begin);
}

// Write the trim alone: storage reserves separate space for it, so that it can free a full disk.
void replica::propose_trim() {
  if (!leads()) trim_wanted_ = trim_proposed_ = {};
  if (trim_wanted_ <= std::max(trim_proposed_, trim_begin_) || writing_ || transfer_) return;
  if (core_.log().last_index() > core_.handed_index() || room_.frames == 0) return;
  raft::propose in;
  in.id = raft::proposal_id(++last_proposal_);
  in.kind = raft::entry_kind::control;
  in.timestamp_ms = log_time();
  in.payload = encode_trim(trim_wanted_);
  const log_index before = core_.log().last_index();
  core_.step(std::move(in));
  if (core_.log().last_index() > before) trim_proposed_ = trim_wanted_;
}

// Committed is enough: a node whose disk is too full to write the entry needs it most. Entries that
// were on disk at the start are not in memory; storage has said which of them are trims.
void replica::follow_trims() {
  const raft::log_view& log = core_.log();
  const log_index commit = core_.commit_index();
  record_offset begin = trim_begin_;
  std::erase_if(found_trims_, [&](const trim_decision& found) {
    if (found.index > commit) return false;
    const bool there = log.term_of(found.index) == found.term;
    if (there) begin = std::max(begin, found.begin);
    return true;
  });
  for (log_index i = std::max(trims_seen_.next(), log.window_first()); i <= commit; i = i.next()) {
    if (const auto decided = decode_trim(log.at(i))) begin = std::max(begin, decided->begin);
  }
  trims_seen_ = std::max(trims_seen_, commit);
  if (begin == trim_begin_) return;
  out_.trim = trim_begin_ = begin;
}

}  // namespace cairn::actors
