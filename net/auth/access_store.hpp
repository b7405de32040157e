#pragma once
// This node's copy of the rules and tokens that the cluster keeps. apps/ implements it with the
// applied state. To change them, write an op::access.

#include "proto/access.hpp"
#include "proto/cairn/v1/consumer.pb.h"
#include "storage/base/result.hpp"
#include "storage/base/shared_limit.hpp"

#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace cairn::net {

struct stored_rules {
  std::uint64_t revision = 0;
  std::vector<std::string> lines{};  ///< sorted
};

struct access_counts {
  std::uint64_t revision = 0;  ///< of the rules
  std::size_t rules = 0;
  std::size_t tokens = 0;
  std::uint64_t epoch = 0;  ///< see proto::command::access_epoch
};

/// The consumers and transactions that some subjects have created.
struct created_rows {
  struct other {
    std::string_view kind;  ///< a literal: "transaction" (an open one), "group" or "log_cursor"
    subject_id creator = k_no_subject;
    std::string name;
  };
  using filter = std::function<bool(subject_id creator, bool is_subscription)>;

  std::vector<v1::SubscriptionRow> subscriptions;
  std::vector<other> others;
};

/// Thread-safe. No function waits for the disk, but each may wait for an entry to be applied.
class access_store {
public:
  virtual ~access_store() = default;

  /// False: the node can neither read nor change anything of the cluster yet.
  [[nodiscard]] virtual bool has_log() const = 0;
  /// unsupported: the cluster's version has no rules and tokens.
  [[nodiscard]] virtual status check_version() const = 0;
  /// The ids of all nodes that have a copy.
  [[nodiscard]] virtual std::vector<std::string> members() const = 0;
  /// A clock that shows a later time may have jumped, so nothing may be deleted by it.
  [[nodiscard]] virtual std::int64_t trusted_ms() const = 0;

  // @pre gatekeeper::store_changed() has been called.

  [[nodiscard]] virtual access_counts counts() const = 0;
  [[nodiscard]] virtual stored_rules rules() const = 0;
  [[nodiscard]] virtual std::optional<v1::IssuedToken> find_token(const std::string& id) const = 0;
  /// Up to `limit` with an id above `after`, in that order. An empty `subject` selects all.
  [[nodiscard]] virtual std::vector<v1::IssuedToken> list_tokens(std::string_view subject,
                                                                 const std::string& after,
                                                                 std::size_t limit) const = 0;
  /// `selects` runs under the state's lock.
  [[nodiscard]] virtual created_rows rows_created_by(const created_rows::filter& selects) const = 0;
};

}  // namespace cairn::net
