// Subscriptions, for every protocol. Each function checks its input and the caller's permissions,
// and then calls `done` or request::fail(), now or later. See docs/reference/subscriptions.md.
//
// Every request needs `read` on all streams that the subscription may select. Changes, resumes,
// seeks and redrives need `manage` on them too.
#pragma once

#include "net/service/pull_answer.hpp"
#include "net/service/writes.hpp"
#include "proto/subscriptions.hpp"

namespace cairn::net {

/// This node's rules for webhooks. Thread-safe.
class webhook_rules {
public:
  virtual ~webhook_rules() = default;
  /// invalid_argument unless webhooks may go to this URL. Does no I/O.
  [[nodiscard]] virtual status check_url(const std::string& url) const = 0;
  /// The secret, `whsec_...`, of the webhook with this salt.
  [[nodiscard]] virtual std::string secret_for(std::string_view salt) const = 0;
  /// Replaces the webhook's `headers` with their names and their encrypted form.
  /// invalid_argument never shows a value.
  [[nodiscard]] virtual status seal_headers(std::string_view subscription,
                                            v1::ConsumerCommand::Define& define) const = 0;
};

/// `created`: false if it existed with the same settings.
using defined_subscription = std::function<void(const v1::Subscription&, bool created)>;

void create_subscription(request& from, const std::string& name, v1::SubscriptionSettings settings,
                         defined_subscription done);
void change_subscription(request& from, const std::string& name, v1::SubscriptionSettings change,
                         defined_subscription done);
void remove_subscription(request& from, const std::string& name, std::function<void()> done);

/// With a name, the list has exactly that one. Otherwise it has those that the caller may read.
void describe_subscriptions(request& from, subscriptions_query query, bool linearizable,
                            std::function<void(const v1::SubscriptionList&)> done);
void list_pending(request& from, pending_query query, bool linearizable,
                  std::function<void(const v1::PendingList&)> done);
/// `done` gets the number of rows.
void resume_subscription(request& from, const std::string& name, v1::ResumeOptions which,
                         std::function<void(std::uint64_t)> done);
void seek_subscription(request& from, const std::string& name, v1::SeekOptions to,
                       defined_subscription done);
/// Also needs `read` on the dead-letter stream.
void redrive_subscription(request& from, const std::string& name, const v1::RedriveOptions& options,
                          std::function<void(const v1::RedriveResult&)> done);

/// `done` keeps the pull_answer until it has sent the leases.
using pulled_leases = std::function<void(const leases&, const std::shared_ptr<pull_answer>&)>;
void pull_leases(request& from, const std::string& name, const v1::PullOptions& options,
                 pulled_leases done);

struct ack_request {
  v1::AckList acks;
  std::vector<stream_append> appends{};              ///< if any, all succeeds or nothing
  std::optional<proto::append_identity> identity{};  ///< of the appends
};
struct ack_result {
  std::vector<std::string> lost{};         ///< leases; only without appends
  std::vector<stream_receipt> receipts{};  ///< one for each append
};
void acknowledge(request& from, const std::string& name, ack_request what,
                 std::function<void(const ack_result&)> done);

}  // namespace cairn::net
