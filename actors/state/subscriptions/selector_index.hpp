// Finds the subscriptions that select a stream, in a time that does not depend on their number.
#pragma once

#include "actors/state/subscriptions/subscription.hpp"
#include "storage/base/topic.hpp"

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
    const auto [found, added] = groups_of(settings).try_emplace(key_of(settings));
    if (added) link_prefixes();
    return found->second;
  }

  /// Removes a member, and its group with the last one.
  void remove(const v1::SubscriptionSettings& settings, std::uint64_t member) {
    group& own = of(settings);
    own.members.erase(member);
    own.caught_up.erase(member);
    if (!own.members.empty()) return;
    groups_of(settings).erase(key_of(settings));
    link_prefixes();
  }

  /// Calls `visit(group&)` for each group that selects the stream, as proto::selects() says.
  template <class Visit>
  void for_each(std::string_view stream, Visit visit) {
    if (const auto found = by_stream_.find(stream); found != by_stream_.end()) visit(found->second);
    if (stream.starts_with('_')) return;
    if (!by_topic_.empty()) {
      const auto found = by_topic_.find(first_partition_of(stream));
      if (found != by_topic_.end()) visit(found->second);
    }
    const auto after = by_prefix_.upper_bound(stream);
    if (after == by_prefix_.begin()) return;
    // Every prefix of the stream is also a prefix of the last one that does not sort after it.
    for (group* g = &std::prev(after)->second; g != nullptr; g = g->shorter_) {
      if (prefix_selects(g->prefix_, stream)) visit(*g);
    }
  }

private:
  using groups = std::map<std::string, group, std::less<>>;

  groups& groups_of(const v1::SubscriptionSettings& settings) {
    if (!settings.has_prefix()) return by_stream_;
    return topic_of_prefix(settings.prefix()).empty() ? by_prefix_ : by_topic_;
  }
  static std::string key_of(const v1::SubscriptionSettings& settings) {
    const std::string_view topic = topic_of_prefix(settings.prefix());
    return topic.empty() ? proto::selector_of(settings) : std::string(topic);
  }

  void link_prefixes() {
    group* previous = nullptr;
    for (auto& [prefix, g] : by_prefix_) {
      while (previous != nullptr && !prefix.starts_with(previous->prefix_))
        previous = previous->shorter_;
      g.prefix_ = prefix;
      g.shorter_ = std::exchange(previous, &g);
    }
  }

  groups by_prefix_;
  groups by_topic_;
  groups by_stream_;
};

}  // namespace cairn::actors
