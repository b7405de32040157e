#include "actors/history/hole_watch.hpp"

#include "actors/state/stream_state.hpp"

#include <ranges>

namespace cairn::actors {
namespace {

constexpr std::size_t k_named_holes_max = 20;
/// Finds holes that have expired.
constexpr std::uint64_t k_holes_again_ns = 600'000'000'000;

}  // namespace

hole_watch::step hole_watch::advance(const v1::HistoryRow& head) {
  const std::uint64_t now_ns = env_.monotonic_ns();
  if (!head.may_have_holes() || !searching_.is_due(now_ns)) return {};
  if (!search_) {
    const std::uint64_t removals = streams_.summary().removals;
    if (!trouble().empty() && removals == removals_ && !advised_.is_done(streams_) &&
        now_ns < begun_ns_ + k_holes_again_ns)
      return {};
    search_.emplace(0);
    next_ = 0;
    begun_ns_ = now_ns;
    removals_ = removals;
    last_repair_ = head.last_repair();
  }
  hole_search& search = *search_;
  const auto ended = scan(search);
  if (ended) return *ended ? finish(search) : step{.has_more = true};
  searching_.settle(env_.monotonic_ns(), "search for holes after the takeover", ended.error());
  return {};
}

result<bool> hole_watch::scan(hole_search& search) {
  const auto add = [&](const std::vector<storage::run>& runs) {
    streams_.with_state([&](const stream_state& state, const auto&) {
      for (const storage::run& r : runs) {
        if (r.position < next_) continue;  // a merge or a retry brings it again
        if (state.floor_if_live(r)) search.add(state, r, true);
        next_ = r.position + r.count;
      }
    });
    return status();
  };
  const pack_row pack = streams_.with_state([this](const stream_state& state, const auto&) {
    return state.history().object_after(next_);
  });
  if (pack) {
    const auto file = packs_.open(*pack);
    const status scanned = scan_pack(*file, add);
    packs_.used(file, scanned);
    if (!scanned) return scanned.error();
    next_ = pack->end();
    return false;
  }
  for (const std::uint64_t end = streams_.summary().applied.next_position.value(); next_ < end;) {
    const auto live = reader_.read_live(next_, end, 0);
    if (const status added = live ? add(live->runs) : live.error(); !added) return added.error();
    next_ = live->next;
  }
  return true;
}

hole_watch::step hole_watch::finish(hole_search& search) {
  const auto holes = streams_.with_state(
      [&](const stream_state& state, const auto&) { return search.finish(state, next_); });
  advised_ = advised_trim::first_of(holes);
  search_.reset();
  const std::uint64_t now_ns = env_.monotonic_ns();
  searching_ = {.at_ns = now_ns + chore::k_pause_ns_min + 4 * (now_ns - begun_ns_)};
  if (holes.empty()) {
    v1::HistoryCommand report;
    report.mutable_no_holes()->set_last_repair(last_repair_);
    return {.report = std::move(report)};
  }
  std::string& text = searching_.trouble;
  text =
      "the takeover has left holes, because the other cluster had removed those records. A trim "
      "also removes the intact records before a hole, so copy them out first. Then delete "
      "each of these streams, or trim it as shown:";
  for (const auto& [name, offset] : std::views::take(holes, k_named_holes_max))
    text += fmt::format(" '{}' before offset {},", name, offset);
  text.pop_back();
  if (holes.size() > k_named_holes_max)
    text += fmt::format(", and {} more", holes.size() - k_named_holes_max);
  return {};
}

}  // namespace cairn::actors
