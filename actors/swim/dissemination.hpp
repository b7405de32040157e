#pragma once
// Claims waiting to be attached to other messages (SWIM 4.1). Urgent claims go first; within each
// class, the least sent go first. Each is sent at most a multiple of log n times.

#include "actors/swim/messages.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace cairn::swim {

class dissemination {
public:
  /// Replaces any queued claim about the same member. State changes are urgent and new members are
  /// not, so that many joins do not delay news of a failure.
  void add(claim news, bool urgent);
  /// True if a claim about `node` is queued.
  [[nodiscard]] bool has(const std::string& node) const;
  void remove(const std::string& node);

  /// Appends up to `count` claims to `to`, none about `except`, and counts them as sent. Drops
  /// claims that have been sent `limit` times.
  void take(std::size_t count, std::uint32_t limit, const std::string& except,
            std::vector<claim>& to);

  [[nodiscard]] std::size_t size() const { return items_.size(); }

private:
  struct item {
    claim news;
    bool urgent = false;
    std::uint32_t sent = 0;
    std::uint64_t number = 0;
  };

  std::vector<item> items_;  // at most one for a member
  std::uint64_t next_number_ = 0;
};

}  // namespace cairn::swim
