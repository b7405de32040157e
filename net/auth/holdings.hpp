#pragma once
// What subjects have in the cluster, and keep when they lose a token or a permission. Thread-safe.

#include "net/auth/access_store.hpp"
#include "net/auth/policy.hpp"

namespace cairn::net {

struct creator_verdict {
  std::string name;  ///< empty: the policy does not name it
  /// In words, what it would need to create the subscription now; empty: nothing. Names no stream.
  std::string lacks;
};

/// One for each row.
[[nodiscard]] std::vector<creator_verdict> judge_creators(
    const policy& rules, std::span<const v1::SubscriptionRow> rows);

struct holding {
  std::string_view kind;  ///< a literal; see GET /v1/holdings
  std::string subject;    ///< of a rule: whom it names. Empty: not known
  std::string name;
  std::string lacks{};  ///< of a subscription: see creator_verdict
};

struct holdings {
  std::vector<holding> found;  ///< at most 1,000 of each kind
  std::size_t omitted = 0;
};

/// `names` are subjects, or groups that stand for their members too. For k_every_subject, it finds
/// only its own rules, the file's owners and all subscriptions. `rules` has those of `file` and of
/// `store`, which is loaded.
[[nodiscard]] holdings find_holdings(const std::set<std::string>& names, const policy& file,
                                     const policy& rules, const access_store& store,
                                     std::int64_t now_ms);

}  // namespace cairn::net
