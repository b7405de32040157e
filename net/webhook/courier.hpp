// The worker of one subscription with a webhook. Owner: the pusher's thread.
//
//   watch for work -> pull when there is room -> read the settings -> post -> ack
//
// It does not wait in a pull: one large record could then reach a thousand couriers at once. It
// reads the settings after each pull, so a record that follows a change never goes to the old URL.
// While it backs off, it still searches for records that the receiver has not refused, and tries
// them slowly: only they can show whether the receiver is down.
// Nothing here is durable. If the process dies, the leases end by themselves.
#pragma once

#include "net/outbound/poster.hpp"
#include "net/outbound/retry.hpp"
#include "net/webhook/budget.hpp"
#include "net/webhook/node_call.hpp"
#include "net/webhook/refusals.hpp"
#include "net/webhook/rules.hpp"
#include "net/webhook/verdict.hpp"

#include <map>

namespace cairn::net::webhook {

class courier;

/// What all couriers share. It outlives them.
struct depot {
  client_service& service;
  outbound::poster& poster;
  const rules* allowed;  ///< null: this node has webhooks turned off
  budget limits;
  /// Invariant: the sums over all couriers. A pull counts as the requests that it may bring.
  usage used{};
  std::map<std::string, usage> tenants{};  ///< likewise; only those that have requests
  std::size_t pulls = 0;
  std::map<std::uint64_t, courier*> senders{};  ///< by the id of the post
};

class courier {
public:
  courier(depot& shared, const v1::Subscription& about);
  ~courier();
  courier(const courier&) = delete;
  courier& operator=(const courier&) = delete;

  /// Takes the current description of its subscription, which has a webhook. Undoes retire().
  void update(const v1::Subscription& about);
  /// Ends its requests, gives their leases back, and starts no more.
  void retire();

  /// Starts whatever is due. True if that includes a pull.
  bool step();
  /// Takes the end of one of its posts, and returns how long it took.
  std::chrono::duration<double> finish(std::uint64_t post, const verdict& how);

  /// It is retired, and has nothing left to write.
  [[nodiscard]] bool is_finished() const { return retired_ && asked_ == 0 && !has_writes(); }
  /// This node may not deliver its records.
  [[nodiscard]] bool is_refused() const { return !retired_ && !refusal_.empty(); }

private:
  using milliseconds = std::chrono::milliseconds;
  struct delivery {
    std::string lease;
    refusals::record record{};
    std::uint64_t request = 0;  // its number in refusals_
    std::uint32_t attempt = 0;
    std::uint64_t bytes = 0;
    std::uint64_t version = 0;  // of the settings that it was sent with
    steady_time started{};
    steady_time renew_at{};
  };

  [[nodiscard]] steady_time now() const { return depot_.service.now; }
  [[nodiscard]] subscription_key key() const { return {about_.name(), about_.id()}; }
  [[nodiscard]] bool has_writes() const { return !acks_.empty() || change_ || writer_.pending(); }
  [[nodiscard]] bool may_send() const;
  [[nodiscard]] bool is_held() const { return now() < held_until_; }
  [[nodiscard]] shares used() const;
  void add_usage(usage more);
  void remove_usage(usage less);

  void watch();
  bool pull();
  void take_settings(const v1::Subscription& about);
  void end_pull();
  /// False: it has to wait.
  [[nodiscard]] bool send(const leased_records& lease);
  delivery remove(std::uint64_t post);
  void give_back(const std::string& lease, std::uint64_t offset, const std::string& error = {});
  void use_attempt(const delivery& ended, const verdict& how);
  void slow_down(const verdict& how);
  void renew_leases();
  void write();
  void take_written(const v1::ConsumerAnswer& answer);
  void take_write_failure(const failure& why);

  depot& depot_;
  v1::Subscription about_;
  std::uint64_t version_ = 0;  // rises when the settings change
  std::string refusal_;        // why this node may not deliver; usually empty
  outbound::field_list headers_;
  std::string tenant_;  // its creator; without authentication, its receiver
  bool retired_ = false;

  bool has_work_ = false;
  std::uint64_t needed_bytes_ = 0;          // of a large record that it has given back
  std::uint64_t asked_ = 0;                 // leases of the pull in progress
  std::optional<steady_time> pulls_since_;  // while that counts in depot::pulls
  leases pulled_;                           // they wait for the settings
  std::map<std::uint64_t, delivery> sent_;
  usage own_;  // Invariant: own_.requests == asked_ + sent_.size()

  // The pace. Before search_at_ it sends nothing, and before held_until_ no record that waits in
  // refusals_. A failure leaves failed_at_ < search_at_ <= held_until_. Only new settings bring
  // search_at_ forward, so Retry-After holds whatever other requests answer.
  std::uint64_t window_ = 0;  // requests at once: 1 after an outage, and 1 more for each answer
  outbound::backoff backoff_;
  steady_time failed_at_{};  // only a later request can end the backoff
  steady_time held_until_{};
  steady_time search_at_{};
  refusals refusals_;

  std::vector<v1::Ack> acks_;
  std::optional<v1::ConsumerCommand::Define> change_;
  v1::ConsumerCommand writing_;
  unsigned write_failures_ = 0;  // in a row
  steady_time write_at_{};

  node_call reader_;
  node_call writer_;
};

}  // namespace cairn::net::webhook
