// Measures the round trip to each other node, without the time that nodes wait for a processor.
//
// It times the probes of SWIM, whose own clock counts only milliseconds. A late answer says little,
// because either node may have been paused. So it starts a series of extra pings. A slow link
// delays all of them, while a busy or throttled node answers some at once.
#pragma once

#include "actors/swim/core.hpp"

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace cairn::actors {

/// Pure; one thread. Times must not go back.
class round_trips {
public:
  /// A series has one ping for each tick, and at most k_series_pings.
  static constexpr std::uint64_t k_tick_ms = 5;
  static constexpr std::uint64_t k_series_pings = 100;

  /// Call it for each message to another node, including those from tick().
  void sent(const std::string& to, const swim::message& m, std::uint64_t now_ns);
  /// Returns true if the message answers a ping, so that all_us() may have changed.
  bool received(const std::string& from, const swim::message& m, std::uint64_t now_ns);
  void forget(const std::string& name) { links_.erase(name); }

  /// While this is true, call tick() every k_tick_ms. A later call counts as a pause of this node.
  [[nodiscard]] bool needs_ticks() const;
  /// Returns the pings to send.
  [[nodiscard]] std::vector<swim::outgoing> tick(std::uint64_t now_ns);
  /// Returns the answer to a ping of another node's series, and nothing for other messages. SWIM
  /// would answer too, but it repeats its news only a few times, and all would go to that node.
  [[nodiscard]] static std::optional<swim::message> answer(const swim::message& m);

  /// The round trips that are known, by node.
  [[nodiscard]] std::map<std::string, std::uint64_t> all_us() const;

private:
  /// A time or a duration, on two clocks.
  struct timing {
    std::uint64_t real_ns = 0;
    std::uint64_t awake_ns = 0;  // without this node's pauses; valid only during a series
  };
  struct ping_series {
    std::uint64_t ticks = 0;
    std::uint64_t last_sent_ns = UINT64_MAX;  // set when all pings have been sent
    timing quickest{UINT64_MAX, 0};
  };
  struct link {
    std::map<std::uint64_t, timing> open;  // when each unanswered ping was sent, by sequence
    std::uint64_t last_ns = UINT64_MAX;    // the round trip of the latest answer
    std::optional<std::uint64_t> known_ns;
    std::optional<ping_series> series;
    std::uint64_t rests_to_ns = 0;  // until then, a late probe starts no series
  };

  [[nodiscard]] timing clocks_at(std::uint64_t now_ns) const;
  static void end_series(link& one);

  std::map<std::string, link> links_;
  timing last_tick_;
  std::uint32_t ping_count_ = 0;
};

}  // namespace cairn::actors
