#include "actors/history/pack_compactor.hpp"

namespace cairn::actors {

search_step pack_compactor::advance(const v1::HistoryRow& head) {
  CAIRN_CHECK(head.open_token() == 0, "job {} is still open", head.last_job());
  const std::uint64_t round = node_.streams->summary().round;
  const std::uint64_t passed = node_.with_state(round_of_packs);
  // A later round takes records from this node's files that the search needs for their keys.
  if (search_ &&
      (passed >= round || search_->round() != round || head.last_commit() != last_commit_))
    search_.reset();
  if (passed >= round) retry_ = {};
  begun_ns_ = node_.now_ns();
  if (passed >= round || is_stalled() || begun_ns_ < rest_until_ns_) return {};
  if (!search_) {
    last_commit_ = head.last_commit();
    if (node_.streams->files_round() >= round)
      search_.emplace(node_.env, *node_.streams, *node_.log, node_.packs.get(), passed,
                      node_.key_table_bytes);
    if (!search_ || search_->round() != round) {
      search_.reset();
      rest_until_ns_ = begun_ns_ + k_look_again_ns / 10;
      return {};
    }
  }
  if (const auto position = search_->next_rewrite()) {
    const pack_row pack = node_.packs_in(*position, *position + 1).at(0);
    return {.job = span_of(*pack)};
  }
  if (!search_->is_done()) {
    if (const status read = search_->advance(); !read) failed(read.error());
    rest();
    return {.has_more = true};
  }
  node_.streams->rounds.set_measure(search_->measure_command());
  v1::HistoryCommand report;
  report.mutable_compacted()->set_last_job(head.last_job());
  report.mutable_compacted()->set_round(round);
  return {.report = std::move(report)};
}

void pack_compactor::filter(live_scan& scan) const {
  CAIRN_CHECK(search_.has_value(), "no search has asked for this job");
  search_->filter(scan);
}

void pack_compactor::committed(const v1::PackRow& pack, std::uint64_t commit_before,
                               bool filtered) {
  if (!search_ || commit_before != last_commit_) return;
  last_commit_ = pack.job();
  if (!filtered) return;
  search_->rewritten(pack.end());
  rest();
}

void pack_compactor::rest() {
  const std::uint64_t now_ns = node_.now_ns();
  const pace step = load_.pace_at(node_.streams->summary().applied.entry.index.value(), now_ns);
  rest_until_ns_ = now_ns + std::min(rest_after(step, now_ns - begun_ns_), k_rest_ns_max);
}

}  // namespace cairn::actors
