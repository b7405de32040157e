#include "net/webhook/pusher.hpp"

#include "net/metric_family.hpp"
#include "net/webhook/courier.hpp"

#include <set>

namespace cairn::net::webhook {
namespace {

/// The longest sleep, and so the precision of all timers: with couriers, and without any.
constexpr std::chrono::milliseconds k_busy_tick{50};
constexpr std::chrono::milliseconds k_idle_tick{200};
constexpr std::chrono::seconds k_stop_time{2};

struct pusher_metrics {
  explicit pusher_metrics(prometheus::Registry& to)
      : seconds(family<prometheus::Histogram>(to, "cairn_webhook_request_duration_seconds",
                                              "Time from the start of a webhook request to its end")
                    .Add({}, std::vector<double>{0.005, 0.025, 0.1, 0.25, 1, 2.5, 10, 30})),
        running(family<prometheus::Gauge>(to, "cairn_webhook_requests_running",
                                          "Webhook requests that wait for their answer")
                    .Add({})),
        refused(family<prometheus::Gauge>(
                    to, "cairn_webhook_subscriptions_refused",
                    "Subscriptions whose webhook this leader's settings do not allow")
                    .Add({})) {
    auto& all = family<prometheus::Counter>(to, "cairn_webhook_requests_total",
                                            "Webhook requests that have ended, by result");
    for (const char* const name : {"done", "retry", "unavailable", "gone"})
      ended.push_back(&all.Add({{"result", name}}));
  }

  std::vector<prometheus::Counter*> ended;  // by verdict::kind
  prometheus::Histogram& seconds;
  prometheus::Gauge& running;
  prometheus::Gauge& refused;
};

/// Keeps one courier for each subscription with a webhook. Owner: its thread.
class pusher {
public:
  pusher(const std::shared_ptr<outbound::poster>& poster, const rules* allowed, budget limits,
         backend& node, pusher_metrics metrics)
      : service_(config_, usage_, node, [poster] { poster->wake(); }),
        depot_{service_, *poster, allowed, limits},
        metrics_(std::move(metrics)) {}

  void run(const std::stop_token& stop, const std::function<bool()>& leads) {
    const std::stop_callback on_stop(stop, [this] { depot_.poster.wake(); });
    while (!stop.stop_requested())
      turn(leads());
    const steady_time until = std::chrono::steady_clock::now() + k_stop_time;
    while (!couriers_.empty() && service_.now < until)
      turn(false);
  }

private:
  void turn(bool delivers) {
    const auto ended = depot_.poster.run(couriers_.empty() ? k_idle_tick : k_busy_tick);
    service_.now = std::chrono::steady_clock::now();
    for (const outbound::post_result& one : ended) {
      const verdict how = judge(one);
      metrics_.ended.at(how.what)->Increment();
      metrics_.seconds.Observe(depot_.senders.at(one.id)->finish(one.id, how).count());
    }
    if (!delivers) {
      lister_.cancel();
      take_list({});
    }
    service_.poll();
    lister_.check_deadline();
    if (delivers && !lister_.pending() && service_.now >= list_at_) list();
    step_couriers();
    service_.flush();
    metrics_.running.Set(static_cast<double>(depot_.senders.size()));
  }

  void list() {
    list_at_ = service_.now + k_idle_tick;
    const subscriptions_query all{.page = {.limit = proto::k_subscriptions_max}, .with_lag = false};
    lister_.read(all, [this](const consumers_reply& reply) {
      const v1::SubscriptionList& found = reply.consumers->subscriptions();
      // A longer list costs more, so it is read less often.
      list_at_ += std::chrono::milliseconds(2 * found.subscriptions_size());
      take_list(found);
    });
  }

  void take_list(const v1::SubscriptionList& found) {
    std::set<std::uint64_t> wanted;
    for (const v1::Subscription& about : found.subscriptions()) {
      if (!about.settings().has_webhook()) continue;
      wanted.insert(about.id());
      if (const auto [one, is_new] = couriers_.try_emplace(about.id(), depot_, about); !is_new)
        one->second.update(about);
    }
    double refused = 0;
    for (auto& [id, one] : couriers_) {
      if (!wanted.contains(id)) one.retire();
      refused += one.is_refused() ? 1 : 0;
    }
    metrics_.refused.Set(refused);
  }

  // Starts behind the last one that pulled, so that they take turns when room is short.
  void step_couriers() {
    std::erase_if(couriers_, [](const auto& one) { return one.second.is_finished(); });
    auto next = couriers_.upper_bound(last_puller_);
    for (std::size_t left = couriers_.size(); left > 0; --left, ++next) {
      if (next == couriers_.end()) next = couriers_.begin();
      if (next->second.step()) last_puller_ = next->first;
    }
  }

  const service_config config_{};
  client_usage usage_{config_.limits};
  client_service service_;
  depot depot_;
  pusher_metrics metrics_;
  node_call lister_{service_, [](const failure&) {}};  // it asks again soon
  steady_time list_at_{};
  std::map<std::uint64_t, courier> couriers_;  // by the id of the subscription
  std::uint64_t last_puller_ = 0;
};

}  // namespace

result<std::jthread> start_pusher(const config& settings, std::shared_ptr<const rules> allowed,
                                  backend& node, std::function<bool()> leads,
                                  prometheus::Registry& registry) {
  auto opened = outbound::poster::open(settings.ca_file, settings.connections_max);
  if (!opened) return opened.error();
  return std::jthread([poster = std::shared_ptr(*std::move(opened)), allowed = std::move(allowed),
                       most = budget(settings.connections_max, settings.body_bytes_max), &node,
                       leads = std::move(leads),
                       metrics = pusher_metrics(registry)](const std::stop_token& stop) {
    pusher(poster, allowed.get(), most, node, metrics).run(stop, leads);
  });
}

}  // namespace cairn::net::webhook
