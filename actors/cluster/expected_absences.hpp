// The members whose absence is no cause for a warning yet: those that have announced a stop, and
// those that may still be starting.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace cairn::actors {

/// Pure. Owner: one thread.
class expected_absences {
public:
  /// As long as the alert CairnNodeDown waits.
  static constexpr std::uint64_t k_patience_ms = 30'000;
  /// Gossip may call a member suspect for a moment after its return.
  static constexpr std::uint64_t k_gossip_ms = 5'000;

  [[nodiscard]] bool contains(const std::string& node) const { return absences_.contains(node); }

  void expect(const std::string& node, std::uint64_t now_ms) {
    absences_[node] = {now_ms + k_patience_ms, false};
  }

  /// A link that is lost after the member's return is a failure again.
  void link_changed(const std::string& node, bool up, std::uint64_t now_ms) {
    const auto found = absences_.find(node);
    if (found == absences_.end()) return;
    if (up) {
      found->second = {now_ms + k_gossip_ms, true};
    } else if (found->second.has_returned) {
      absences_.erase(found);
    }
  }

  /// Removes and returns the members that should be back by now.
  [[nodiscard]] std::vector<std::string> take_due(std::uint64_t now_ms) {
    std::vector<std::string> due;
    for (const auto& [node, one] : absences_) {
      if (one.until_ms <= now_ms) due.push_back(node);
    }
    for (const std::string& node : due)
      absences_.erase(node);
    return due;
  }

private:
  struct absence {
    std::uint64_t until_ms = 0;
    bool has_returned = false;
  };

  std::map<std::string, absence> absences_;
};

}  // namespace cairn::actors
