#include "actors/history/pack_compactor.hpp"

#include "actors/state/upkeep/compaction_table.hpp"

namespace cairn::actors {

search_step pack_compactor::advance(const v1::HistoryRow& head, std::span<const pack_row> missing) {
  CAIRN_CHECK(head.open_token() == 0, "job {} is still open", head.last_job());
  const std::uint64_t round = node_.streams->summary().round;
  const std::uint64_t passed = node_.with_state(round_of_packs);
  const auto [has_held, has_bypassed] = node_.with_state([](const stream_state& state) {
    return std::pair(!state.compaction().held().empty(), state.compaction().has_bypassed());
  });
  if (!has_held && passed >= round) skipped_.clear();
  // A later round takes records from this node's files that the search needs for their keys.
  if (search_ && (search_->round() != round || head.last_commit() != last_commit_)) search_.reset();
  if (!search_) review_skipped();
  // Held streams are searched again only if that may free them.
  const bool takes_held = has_held && (may_release_ || has_bypassed || skipped_.empty());
  const round_progress members = node_.streams->rounds.progress();
  const bool is_due = passed < round || (takes_held && !members.standby_is_behind);
  if (!is_due) {
    search_.reset();
    retry_ = {};
  }
  begun_ns_ = node_.now_ns();
  if (!is_due || is_stalled() || begun_ns_ < rest_until_ns_) return {};
  if (!search_) {
    last_commit_ = head.last_commit();
    if (node_.streams->files_round() >= round && members.begun >= round)
      begin_search(passed, {.takes_held = takes_held, .keeps_keys = members.standby_is_behind},
                   missing);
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
    if (const status read = search_->advance(); !read) failed(search_->failed_at(), read.error());
    rest();
    return {.has_more = true};
  }
  node_.streams->rounds.set_measure(search_->measure_command());
  v1::HistoryCommand report;
  report.mutable_compacted()->set_last_job(head.last_job());
  search_->tell_held(*report.mutable_compacted());
  if (report.compacted().releases() || !has_held) may_release_ = false;
  search_.reset();
  suspect_ = nullptr;
  return {.report = std::move(report)};
}

void pack_compactor::begin_search(std::uint64_t passed, search_scope scope,
                                  std::span<const pack_row> missing) {
  // After the first loss, so that the search does not start over for each of the others.
  for (const pack_row& pack : missing.first(skipped_.empty() ? 0 : missing.size())) {
    if (is_in_use(*pack)) skipped_.emplace(pack->end(), pack);
  }
  for (const auto& [end, pack] : skipped_)
    scope.skipped[end] = pack->begin();
  search_.emplace(node_.env, *node_.streams, *node_.log, node_.packs.get(), passed,
                  node_.config.key_table_bytes, std::move(scope));
}

bool pack_compactor::is_in_use(const v1::PackRow& pack) const {
  const pack_row now = node_.history(&history_table::object_after, pack.begin());
  return now && now->token() == pack.token();
}

// Tries one pack at a time. If that is back, the others probably are too.
void pack_compactor::review_skipped() {
  may_release_ |=
      std::erase_if(skipped_, [this](const auto& one) { return !is_in_use(*one.second); }) > 0;
  if (skipped_.empty() || !review_.is_due(node_.now_ns())) return;
  const auto next = skipped_.upper_bound(reviewed_to_);
  const pack_row pack = (next == skipped_.end() ? skipped_.begin() : next)->second;
  reviewed_to_ = pack->end();
  const status read = node_.scan_of(*pack).finish(4 * k_mib_bytes);
  if (!review_.settle(node_.now_ns(), "compact the bucket", read)) return;
  skipped_.clear();
  may_release_ = true;
}

void pack_compactor::failed(std::uint64_t position, const error& why) {
  constexpr int k_failures_max = 3;
  retry_.fail(node_.now_ns(), "compact the bucket", why);
  const pack_row pack = node_.history(&history_table::object_after, position);
  if (!pack || pack->begin() > position ||
      node_.streams->summary().rules < proto::k_cluster_version_whole_copies)
    return;
  failures_ = std::exchange(suspect_, pack) == pack ? failures_ + 1 : 1;
  if (why.code != errc::not_found && failures_ < k_failures_max) return;
  skipped_[pack->end()] = pack;
  review_ = std::exchange(retry_, {});
  review_.at_ns = node_.now_ns() + backoff::k_pause_ns_max;
  search_.reset();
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
