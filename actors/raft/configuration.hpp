#pragma once
// Group membership: joint consensus (paper section 6; dissertation 4.3) with learners (dissertation
// 4.2.1). A configuration takes effect when its entry is appended, even before it commits.
// Truncating the entry reverts it.

#include "actors/raft/types.hpp"
#include "storage/base/result.hpp"

#include <vector>

namespace cairn::raft {

/// Sorted, without duplicates.
using node_set = std::vector<node_id>;

[[nodiscard]] bool holds(const node_set& set, node_id node);

inline constexpr std::size_t k_members_max = 64;
inline constexpr std::size_t k_config_context_bytes_max = 64 * 1024;

/// Invariants (validate()): at least one voter unless empty; learners are not voters of either
/// half; learners_next are voters of the outgoing half only, and empty unless joint; at most
/// k_members_max nodes.
struct configuration {
  node_set voters;         ///< the half that remains
  node_set outgoing;       ///< the half that leaves; empty: not joint
  node_set learners;       ///< receive entries, but count in no quorum
  node_set learners_next;  ///< outgoing voters that become learners when the joint phase ends
  shared_bytes context;    ///< names and addresses, for the driver; opaque to the core

  [[nodiscard]] bool joint() const { return !outgoing.empty(); }
  /// True for a voter in either half. Such a node may campaign.
  [[nodiscard]] bool is_voter(node_id node) const;
  [[nodiscard]] bool contains(node_id node) const;
  /// All members, without duplicates.
  [[nodiscard]] node_set members() const;

  bool operator==(const configuration& other) const;
};

struct member_change {
  enum class action : std::uint8_t { add_voter, add_learner, remove };
  action what = action::add_learner;
  node_id node;
};

/// Checks the invariants above. invalid_argument names the broken one.
[[nodiscard]] status validate(const configuration& config);

/// The next configuration: joint if the voters differ, otherwise final. add_learner demotes a
/// voter, and does nothing to a learner. invalid_argument: `from` is joint, a node is named twice
/// or is 0, an unknown node is removed, no voter remains, or there are too many members.
[[nodiscard]] result<configuration> changed(const configuration& from,
                                            const std::vector<member_change>& changes);

/// The final configuration after a joint one. @pre `from.joint()`.
[[nodiscard]] configuration joint_left(const configuration& from);

/// The payload of a config entry: layout in docs/internals/protocol/raft.md.
[[nodiscard]] shared_bytes encode(const configuration& config);
/// invalid_argument: the bytes are malformed, or the configuration is invalid.
[[nodiscard]] result<configuration> decode_configuration(const shared_bytes& payload);

/// The configurations of a log: the one at its start, and one for each later config entry. It is
/// truncated and trimmed together with the log.
class config_history {
public:
  struct item {
    log_index index;
    configuration config;
  };

  explicit config_history(item at_start);

  /// The one in effect.
  [[nodiscard]] const item& latest() const { return items_.back(); }
  [[nodiscard]] const std::vector<item>& items() const { return items_; }
  /// The one in effect at `index`. @pre not before the start.
  [[nodiscard]] const configuration& at(log_index index) const;

  /// @pre `index` is beyond the latest.
  void append(log_index index, configuration config);
  void truncate_from(log_index first_removed);
  /// Drops configurations that are superseded at `start`.
  void trim_to(log_index start);

private:
  std::vector<item> items_;  // ascending; the first is the base
};

}  // namespace cairn::raft
