// Times the pings of SWIM, whose own clock counts only milliseconds.
#pragma once

#include "actors/swim/messages.hpp"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

namespace cairn::actors {

/// Pure; one thread. Times must not go back.
class round_trips {
public:
  void sent(const std::string& to, const swim::message& m, std::uint64_t now_ns) {
    const auto* const ping = std::get_if<swim::ping>(&m.body);
    if (ping == nullptr) return;
    // Pings do not wait for each other, so a slow link has several.
    auto& open = nodes_[to].sent_ns;
    if (open.size() == k_open_max) open.erase(open.begin());
    open[ping->sequence] = now_ns;
  }
  /// True: it has measured one.
  bool received(const std::string& from, const swim::message& m, std::uint64_t now_ns) {
    const auto* const ack = std::get_if<swim::ack>(&m.body);
    if (ack == nullptr) return false;
    node& one = nodes_[from];
    const auto sent = one.sent_ns.extract(ack->sequence);
    if (!sent) return false;
    one.before_us = std::exchange(one.last_us, (now_ns - sent.mapped()) / 1000);
    return true;
  }
  void forget(const std::string& name) { nodes_.erase(name); }

  /// The smaller of the last two, because a pause of either node adds to one.
  [[nodiscard]] std::map<std::string, std::uint64_t> all_us() const {
    std::map<std::string, std::uint64_t> all;
    for (const auto& [name, one] : nodes_) {
      if (one.before_us != k_none) all[name] = std::min(one.last_us, one.before_us);
    }
    return all;
  }

private:
  static constexpr std::size_t k_open_max = 4;
  static constexpr std::uint64_t k_none = UINT64_MAX;

  struct node {
    std::map<std::uint64_t, std::uint64_t> sent_ns;  // by sequence
    std::uint64_t last_us = k_none;
    std::uint64_t before_us = k_none;
  };

  std::map<std::string, node> nodes_;
};

}  // namespace cairn::actors
