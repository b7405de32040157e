// Finds the subscriptions that select a stream, in a time that does not depend on their number.
#pragma once

#include "actors/state/subscription.hpp"

#include <map>

namespace cairn::actors {

/// Pure. Owner: one thread at a time.
class selector_index {
public:
  /// The subscriptions with one prefix, or with one stream.
  struct group {
    selected_appends appends;
    std::set<std::uint64_t> members;
    std::set<std::uint64_t> caught_up;  ///< the members that are not behind

  private:
    friend class selector_index;
    std::string_view prefix_;
    group* shorter_ = nullptr;  // the longest other prefix that prefix_ starts with
  };

  /// The group of these settings, which is added if it is missing. Its address never changes.
  group& of(const v1::SubscriptionSettings& settings) {
    auto& groups = settings.has_prefix() ? by_prefix_ : by_stream_;
    const auto [found, added] = groups.try_emplace(proto::selector_of(settings));
    if (added) link_prefixes();
    return found->second;
  }

  /// Removes a member, and its group with the last one.
  void remove(const v1::SubscriptionSettings& settings, std::uint64_t member) {
    group& own = of(settings);
    own.members.erase(member);
    own.caught_up.erase(member);
    if (!own.members.empty()) return;
    (settings.has_prefix() ? by_prefix_ : by_stream_).erase(proto::selector_of(settings));
    link_prefixes();
  }

  /// Calls `visit(group&)` for each group that selects the stream, as proto::selects() says.
  template <class Visit>
  void for_each(std::string_view stream, Visit visit) {
    if (const auto found = by_stream_.find(stream); found != by_stream_.end()) visit(found->second);
    const auto after = by_prefix_.upper_bound(stream);
    if (after == by_prefix_.begin() || stream.starts_with('_')) return;
    // Every prefix of the stream is also a prefix of the last one that does not sort after it.
    for (group* g = &std::prev(after)->second; g != nullptr; g = g->shorter_) {
      if (stream.starts_with(g->prefix_)) visit(*g);
    }
  }

private:
  void link_prefixes() {
    group* previous = nullptr;
    for (auto& [prefix, g] : by_prefix_) {
      while (previous != nullptr && !prefix.starts_with(previous->prefix_))
        previous = previous->shorter_;
      g.prefix_ = prefix;
      g.shorter_ = std::exchange(previous, &g);
    }
  }

  std::map<std::string, group, std::less<>> by_prefix_;
  std::map<std::string, group, std::less<>> by_stream_;
};

}  // namespace cairn::actors
