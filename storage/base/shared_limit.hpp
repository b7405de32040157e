// A limit that all subjects share, with a reserve: nobody can use it up for the others.
#pragma once

#include "storage/base/check.hpp"

#include <cstdint>
#include <fmt/format.h>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

namespace cairn {

/// A hash of the name of an authenticated subject.
using subject_id = std::uint64_t;
/// Authentication is off, or the node itself acts. Only the whole limit applies.
inline constexpr subject_id k_no_subject = 0;

/// Counts what each subject holds. A subject may hold nine times as much as it leaves free. So a
/// lone subject gets 90% of the limit, the next one 90% of the rest, and so on.
///
/// Pure. Owner: one thread at a time.
class shared_limit {
public:
  /// `what`: a literal that names the limit for clients.
  explicit shared_limit(std::string_view what) : what_(what) {}

  /// Why `who` may not take `more` while all together use `used` of `limit`; nothing if it may. The
  /// caller enforces the limit itself.
  [[nodiscard]] std::optional<std::string> refusal(subject_id who, std::uint64_t more,
                                                   std::uint64_t used, std::uint64_t limit) const {
    constexpr std::uint64_t k_held_per_free = 9;
    if (who == k_no_subject || more == 0) return std::nullopt;
    const std::uint64_t wanted = held_by(who) + more;
    const std::uint64_t left = used + more < limit ? limit - used - more : 0;
    // The first one is always granted, so that even the last of the reserve is of use.
    if (wanted == 1 || (wanted - 1) / k_held_per_free < left) return std::nullopt;
    return fmt::format(
        "this subject has used up its share of the {}: it holds {} of {}, and the rest is kept "
        "for other subjects",
        what_, held_by(who), limit);
  }

  void add(subject_id who, std::uint64_t amount = 1) {
    if (who != k_no_subject && amount > 0) held_[who] += amount;
  }
  /// @pre `who` holds that much.
  void remove(subject_id who, std::uint64_t amount = 1) {
    if (who == k_no_subject || amount == 0) return;
    const auto found = held_.find(who);
    CAIRN_CHECK(found != held_.end() && found->second >= amount,
                "a subject gives back more {} than it holds", what_);
    found->second -= amount;
    if (found->second == 0) held_.erase(found);
  }

  [[nodiscard]] std::uint64_t held_by(subject_id who) const {
    const auto found = held_.find(who);
    return found == held_.end() ? 0 : found->second;
  }
  [[nodiscard]] std::string_view what() const { return what_; }
  [[nodiscard]] std::uint64_t memory_bytes() const { return held_.size() * 48; }

private:
  std::string_view what_;
  std::unordered_map<subject_id, std::uint64_t> held_;  // never 0
};

}  // namespace cairn
