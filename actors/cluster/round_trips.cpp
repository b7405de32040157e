#include "actors/cluster/round_trips.hpp"

#include "storage/base/check.hpp"

#include <algorithm>
#include <utility>

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_series_tick_ns = round_trips::k_tick_ms * 1'000'000;
/// A series whose last answer is lost ends without a result after this many ticks.
constexpr std::uint64_t k_series_ticks_max = 10 * round_trips::k_series_pings;
/// Limits a link whose round trip keeps changing to about ten extra pings a second.
constexpr std::uint64_t k_rest_per_ping_ns = 100'000'000;
/// No rule calls such a round trip slow, so it needs no series.
constexpr std::uint64_t k_quick_trip_ns = 5'000'000;
/// The upper half of the sequence numbers of a series. Those of SWIM start at a random number.
constexpr std::uint64_t k_series_mark = 0x7274'7470;

bool belongs_to_series(std::uint64_t sequence) {
  return sequence >> 32U == k_series_mark;
}

bool is_within_a_quarter(std::uint64_t time_ns, std::uint64_t known_ns) {
  return 4 * time_ns >= 3 * known_ns && 4 * time_ns <= 5 * known_ns;
}

}  // namespace

round_trips::timing round_trips::clocks_at(std::uint64_t now_ns) const {
  CAIRN_CHECK(now_ns >= last_tick_.real_ns, "the time went back");
  return {now_ns, last_tick_.awake_ns + std::min(now_ns - last_tick_.real_ns, k_series_tick_ns)};
}

void round_trips::sent(const std::string& to, const swim::message& m, std::uint64_t now_ns) {
  const auto* const ping = std::get_if<swim::ping>(&m.body);
  if (ping == nullptr) return;
  auto& open = links_[to].open;
  const auto sent_ns = [](const auto& one) { return one.second.real_ns; };
  if (open.size() == 2 * k_series_pings) open.erase(std::ranges::min_element(open, {}, sent_ns));
  open[ping->sequence] = clocks_at(now_ns);
}

bool round_trips::received(const std::string& from, const swim::message& m, std::uint64_t now_ns) {
  const auto* const ack = std::get_if<swim::ack>(&m.body);
  if (ack == nullptr) return false;
  link& one = links_[from];
  const auto ping = one.open.extract(ack->sequence);
  if (!ping) return false;
  const timing begun = ping.mapped();
  const timing took{now_ns - begun.real_ns, clocks_at(now_ns).awake_ns - begun.awake_ns};
  const std::uint64_t before_ns = std::exchange(one.last_ns, took.real_ns);
  if (took.real_ns <= k_quick_trip_ns) {
    one.known_ns = std::min(took.real_ns, before_ns);
    one.series.reset();
  } else if (one.known_ns && is_within_a_quarter(took.real_ns, *one.known_ns)) {
    one.known_ns = std::min(took.real_ns, *one.known_ns);
    one.series.reset();
  } else if (!belongs_to_series(ack->sequence)) {
    // A figure that is too high could move the leader, so its correction does not wait.
    const bool is_due = now_ns >= one.rests_to_ns || took.real_ns < one.known_ns.value_or(0);
    if (is_due && !one.series) one.series = ping_series{};
  } else if (one.series) {
    if (took.real_ns < one.series->quickest.real_ns) one.series->quickest = took;
    if (begun.real_ns >= one.series->last_sent_ns) end_series(one);
  }
  return true;
}

// Two throttled nodes may never run at the same time. Then even the quickest answer is late, but
// this node was paused for much of the wait, and has learned nothing about the link.
void round_trips::end_series(link& one) {
  CAIRN_CHECK(one.series.has_value(), "no series is running");
  const timing took = one.series->quickest;
  const bool was_paused = took.awake_ns < std::min(took.real_ns / 4 * 3, 3 * k_series_tick_ns);
  one.known_ns = was_paused ? std::nullopt : std::optional(took.real_ns);
  one.series.reset();
}

bool round_trips::needs_ticks() const {
  return std::ranges::any_of(links_, [](const auto& one) { return one.second.series.has_value(); });
}

std::vector<swim::outgoing> round_trips::tick(std::uint64_t now_ns) {
  last_tick_ = clocks_at(now_ns);
  std::vector<swim::outgoing> pings;
  for (auto& [name, one] : links_) {
    if (!one.series) continue;
    const std::uint64_t ticks = ++one.series->ticks;
    if (ticks <= k_series_pings) {
      one.rests_to_ns = now_ns + ticks * k_rest_per_ping_ns;
      pings.push_back({name, {swim::ping{(k_series_mark << 32U) | ++ping_count_}, {}}});
    }
    if (ticks == k_series_pings) one.series->last_sent_ns = now_ns;
    if (ticks == k_series_ticks_max) one.series.reset();
  }
  return pings;
}

std::optional<swim::message> round_trips::answer(const swim::message& m) {
  const auto* const ping = std::get_if<swim::ping>(&m.body);
  if (ping == nullptr || !belongs_to_series(ping->sequence)) return std::nullopt;
  return swim::message{swim::ack{ping->sequence}, {}};
}

std::map<std::string, std::uint64_t> round_trips::all_us() const {
  std::map<std::string, std::uint64_t> all;
  for (const auto& [name, one] : links_) {
    if (one.known_ns) all[name] = *one.known_ns / 1000;
  }
  return all;
}

}  // namespace cairn::actors
