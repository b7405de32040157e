#include "actors/history/loss_watch.hpp"

#include "actors/streams/upkeep/budget.hpp"
#include "storage/base/planted_bug.hpp"
#include "storage/base/text.hpp"

namespace cairn::actors {

bool loss_watch::schedule::has_rested(const history_context& node) {
  const auto is_trimmed = [this](const stream_state& state) {
    // The stream's own retention may get there first. The trim then counts as no removal.
    const auto* const s = state.find(first_trim.first);
    return s == nullptr || state.floor_of(*s).offset >= first_trim.second;
  };
  // Whoever follows the advice waits for the result, and the rest grows with the number of packs.
  if (!first_trim.first.empty() && node.with_state(is_trimmed)) {
    first_trim = {};
    was_followed = true;
    at_ns = std::min(at_ns, node.now_ns() + k_pause_ns_min);
  }
  return is_due(node.now_ns());
}

bool loss_watch::schedule::begin(const history_context& node, bool has_news) {
  // Finds a pack that was put back, and records that have expired.
  constexpr std::uint64_t k_again_ns = 600'000'000'000;
  const std::uint64_t now_ns = node.now_ns();
  const std::uint64_t deaths_now =
      node.with_state([](const stream_state& state) { return state.deaths(); });
  const bool is_outdated = std::exchange(deaths, deaths_now) != deaths_now || was_followed;
  was_followed = false;
  if (!has_news && !trouble.empty() && !is_outdated && now_ns < begun_ns + k_again_ns) return false;
  begun_ns = now_ns;
  return true;
}

void loss_watch::schedule::end(std::uint64_t now_ns, const trim_list& trims, std::string advice) {
  at_ns = now_ns + k_pause_ns_min + rest_after(pace::reclaim, now_ns - begun_ns);
  pause_ns = 0;
  trouble = std::move(advice);
  first_trim = trims.empty() ? trim_list::value_type() : *trims.begin();
}

search_step loss_watch::advance(const std::vector<pack_row>& missing, const v1::HistoryRow& head) {
  CAIRN_CHECK(head.open_token() == 0, "job {} is still open", head.last_job());
  notice(missing);
  CAIRN_CHECK(!loss_search_ || missing_at_, "a search runs, but no pack is missing");
  search_step out;
  if (missing_at_ && losses_.has_rested(node_)) search_losses(out);
  if (!out.job && missing.empty() && head.may_have_holes() && holes_.has_rested(node_))
    search_holes(head, out);
  return out;
}

std::string loss_watch::trouble() const {
  if (!kept_since_) return losses_.trouble.empty() ? holes_.trouble : losses_.trouble;
  const auto window_ms = static_cast<unix_ms>(undo_window_ms(node_.streams->settings()));
  return fmt::format(
      "'cairn undo' may still need the missing packs, so they are not given up before {}. To end "
      "that now, and make all removals final, set undo_ms to 0 for a moment: 'cairn settings set "
      "undo_ms 0'; {}",
      utc_text(*kept_since_ + window_ms), losses_.trouble);
}

void loss_watch::notice(const std::vector<pack_row>& missing) {
  has_news_ |= std::exchange(missing_, missing) != missing;
  if (has_news_ && !missing.empty()) missing_at_ = missing.front()->begin();
  const auto failed = node_.packs->recent_failure();
  if (missing_at_ || !failed || failed->why.code != errc::not_found) return;
  // The keeper uploads a pack again if this node still has its records.
  if (failed->at_ns > losses_.begun_ns && failed->position < node_.local_from())
    missing_at_ = failed->position;
}

void loss_watch::search_losses(search_step& out) {
  CAIRN_CHECK(missing_at_.has_value(), "no pack is missing");
  if (!loss_search_) {
    if (!losses_.begin(node_, std::exchange(has_news_, false))) return;
    loss_search_.emplace(node_, *missing_at_);
  }
  const auto ended = loss_search_->advance();
  const std::uint64_t now_ns = node_.now_ns();
  if (!ended) return losses_.fail(now_ns, "search for the streams of a lost pack", ended.error());
  out.has_more = true;
  if (!*ended) return;
  kept_since_ = planted(102) ? std::nullopt : loss_search_->kept_since();
  const bool is_needed = kept_since_ || (!loss_search_->needed().empty() && !planted(82));
  losses_.end(now_ns, loss_search_->needed(), is_needed ? loss_search_->advice() : "");
  if (!is_needed) out.job = loss_search_->lost();
  if (out.job) losses_.at_ns = now_ns + backoff::k_pause_ns_min;  // more may be lost
  if (!loss_search_->lost()) missing_at_.reset();
  loss_search_.reset();
}

void loss_watch::search_holes(const v1::HistoryRow& head, search_step& out) {
  if (!hole_search_) {
    if (!holes_.begin(node_, false)) return;
    hole_search_.emplace(0);
    next_ = 0;
    last_repair_ = head.last_repair();
  }
  const auto ended = scan_for_holes();
  if (!ended)
    return holes_.fail(node_.now_ns(), "search for holes after the takeover", ended.error());
  out.has_more |= !*ended;
  if (!*ended) return;
  const trim_list trims = node_.with_state(
      [this](const stream_state& state) { return hole_search_->finish(state, next_); });
  hole_search_.reset();
  constexpr const char* k_advice =
      "the takeover has left holes, because the other cluster had removed those records. A trim "
      "also removes the intact records before a hole, so copy them out first. Then ";
  holes_.end(node_.now_ns(), trims, trims.empty() ? "" : k_advice + ask_for_trims(trims));
  if (trims.empty()) out.report.emplace().mutable_no_holes()->set_last_repair(last_repair_);
}

result<bool> loss_watch::scan_for_holes() {
  const pack_row pack = node_.history(&history_table::object_after, next_);
  live_scan scan = pack ? node_.scan_of(*pack, next_) : node_.scan_from(next_);
  for (; scan.next(); next_ = scan.position()) {
    node_.with_state([&](const stream_state& state) {
      for (const live_run& r : scan.runs()) {
        // The pack may have been replaced since the last step, and the run may have died.
        if (r.position >= next_ && liveness(state).of(r).needs_row())
          hole_search_->add(state, r, true);
      }
    });
  }
  if (!scan.outcome()) return scan.outcome().error();
  return pack == nullptr;
}

}  // namespace cairn::actors
