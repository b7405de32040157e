#include "actors/history/loss_watch.hpp"

#include "actors/state/stream_state.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {
namespace {

/// Finds a pack that was put back, and records that have expired.
constexpr std::uint64_t k_search_again_ns = 600'000'000'000;
/// After a search, other work gets this many times as long.
constexpr std::uint64_t k_rest_per_search = 4;

}  // namespace

loss_watch::step loss_watch::advance(const std::vector<pack_row>& missing) {
  if (missing != missing_) {
    missing_ = missing;
    has_news_ = true;
  }
  if (has_news_ && !missing.empty()) missing_at_ = missing.front()->begin();
  notice_missing_pack();
  if (!missing_at_ || !searching_.is_due(env_.monotonic_ns())) return {};
  if (!search_ && !begin_search()) return {};
  const auto ended = search_->advance();
  if (ended) return {*ended ? end_search() : std::nullopt, true};
  searching_.settle(env_.monotonic_ns(), "search for the streams of a lost pack", ended.error());
  return {};
}

void loss_watch::notice_missing_pack() {
  const auto failed = packs_.recent_failure();
  if (missing_at_ || !failed || failed->why.code != errc::not_found || failed->at_ns <= begun_ns_)
    return;
  // The keeper uploads a pack again if this node still has its records.
  if (failed->position < streams_.tables()->local_from) missing_at_ = failed->position;
}

bool loss_watch::begin_search() {
  CAIRN_CHECK(missing_at_.has_value() && !search_, "a search cannot begin");
  const std::uint64_t now_ns = env_.monotonic_ns();
  const std::uint64_t removals =
      streams_.with_state([](const stream_state& state, const auto&) { return state.removals(); });
  if (!std::exchange(has_news_, false) && !trouble().empty() && removals == removals_ &&
      !advised_.is_done(streams_) && now_ns < begun_ns_ + k_search_again_ns)
    return false;
  removals_ = removals;
  begun_ns_ = now_ns;
  search_.emplace(*missing_at_, streams_, reader_, packs_);
  return true;
}

std::optional<pack_span> loss_watch::end_search() {
  const std::uint64_t now_ns = env_.monotonic_ns();
  const std::optional<pack_span> lost = search_->lost();
  const bool is_needed = !search_->needed().empty() && !planted(82);
  searching_ = {.at_ns = now_ns + chore::k_pause_ns_min + k_rest_per_search * (now_ns - begun_ns_),
                .trouble = is_needed ? search_->advice() : ""};
  if (lost && !is_needed) searching_.at_ns = now_ns + chore::k_pause_ns_min;  // more may be lost
  advised_ = advised_trim::first_of(search_->needed());
  search_.reset();
  if (!lost) missing_at_.reset();
  return is_needed ? std::nullopt : lost;
}

}  // namespace cairn::actors
