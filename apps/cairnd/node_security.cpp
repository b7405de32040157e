#include "apps/cairnd/node_security.hpp"

#include "net/auth/access_store.hpp"
#include "net/auth/token_expiry.hpp"
#include "net/metric_family.hpp"
#include "net/tls/pem.hpp"
#include "net/tls/public_certificate.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/log_line.hpp"

#include <algorithm>
#include <condition_variable>

namespace cairn::apps {

namespace {

constexpr std::chrono::milliseconds k_reload_interval{250};

struct reloadable {
  const char* name;
  std::function<result<bool>()> reload;
  const char* advice =
      "The previous version stays in use. Fix the file: the node cannot start with it.";
  prometheus::Gauge* failing = nullptr;
  std::string failure{};  // logged once

  // `explain` looks at the latest event with the field `reload`.
  void poll(const actors::event_source& events) {
    const auto changed = reload();
    const auto before = std::exchange(failure, changed ? "" : changed.error().detail);
    failing->Set(changed ? 0 : 1);
    if (changed && (*changed || !before.empty())) {
      events.at(log_level::info, actors::event_kind::node)
          .field("audit", "reloaded")
          .field("reload", name)
          .say("reloaded the {}", name);
    } else if (!changed && failure != before) {
      events.error(actors::event_kind::fault)
          .field("reload", name)
          .say("cannot reload the {}: {}. {}", name, failure, advice);
    }
  }
};

void reload_until(const std::stop_token& stop, std::vector<reloadable> parts,
                  const actors::event_source& events) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any timer;
  while (!timer.wait_for(lock, stop, k_reload_interval, [&] { return stop.stop_requested(); })) {
    for (auto& part : parts)
      part.poll(events);
  }
}

void collect_expiry(const net::tls_material& material, metric_families& to) {
  auto& family = add_family(to, "cairn_tls_expiry_timestamp_seconds",
                            "Unix time at which the node, CA or public certificate expires",
                            prometheus::MetricType::Gauge);
  add_sample(family, {{"certificate", "node"}}, static_cast<double>(material.own.expires_s));
  add_sample(family, {{"certificate", "ca"}}, static_cast<double>(material.ca_expires_s));
  if (const auto& other = material.for_clients)
    add_sample(family, {{"certificate", "public"}}, static_cast<double>(other->expires_s()));
}

void collect_token_expiry(const net::gatekeeper& keeper, metric_families& to) {
  const auto rules = keeper.whole_policy();
  if (!rules) return;
  const auto next = net::next_expiries(
      keeper.store().list_tokens({}, {}, proto::k_issued_tokens_max), *rules,
      std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1));
  if (next.empty()) return;
  const auto each = [&](const char* name, const char* help, std::int64_t net::token_expiry::*ms) {
    auto& family = add_family(to, name, help, prometheus::MetricType::Gauge);
    for (const net::token_expiry& one : next)
      add_sample(family, {{"subject", one.subject}}, one.*ms / 1000);
  };
  each("cairn_token_expiry_timestamp_seconds",
       "Unix time at which an issued token without a successor expires; the 100 most urgent "
       "subjects",
       &net::token_expiry::expires_ms);
  each("cairn_token_warning_seconds",
       "How long before that the alert starts: 14 days, at most a quarter of the lifetime; 0 (no "
       "alert) if that is a day or less",
       &net::token_expiry::warning_ms);
}

/// A wrong path should stop the start, not look like an outage of all receivers.
/// Null if webhooks are off.
result<std::shared_ptr<net::webhook::rules>> open_webhook_rules(const net::webhook::config& config,
                                                                std::vector<reloadable>& parts) {
  if (config.allow.empty()) return std::shared_ptr<net::webhook::rules>();
  if (auto usable = net::check_ca_file(config.ca_file); !usable)
    return invalid("--webhook-ca: {}", usable.error().detail);
  auto rules = std::make_shared<net::webhook::rules>(config);
  if (config.key_file.empty()) return rules;
  if (auto loaded = rules->reload_keys(); !loaded) return loaded.error();
  parts.push_back({"webhook keys", [rules] { return rules->reload_keys(); }});
  return rules;
}

}  // namespace

result<node_security> start_security(const node_config& config, node_registry& registry,
                                     actors::node_events_ptr events) {
  node_security made;
  std::vector<reloadable> parts;
  if (config.has_tls()) {
    auto opened = net::tls_credentials::open(config.tls, config.node_id);
    if (!opened) return opened.error();
    const auto tls = made.tls = *opened;
    parts.push_back({"certificates", [tls] { return tls->reload(); }});
    if (!config.tls.public_cert_file.empty())
      parts.push_back({"public certificate", [tls] { return tls->reload_public(); }});
    registry.add_source([tls](metric_families& to) { collect_expiry(*tls->current(), to); });
  }
  if (config.has_auth()) {
    auto opened = net::gatekeeper::open(config.auth);
    if (!opened) return opened.error();
    const auto keeper = made.keeper = *opened;
    parts.push_back({"policy", [keeper] { return keeper->reload_policy(); }});
    parts.push_back({"keys", [keeper] { return keeper->reload_keys(); }});
    if (config.auth.fetches_keys())
      parts.back().advice = "The node keeps the keys that it has, and tries again.";
    registry.add_source([keeper](metric_families& to) {
      add_sample(add_family(to, "cairn_auth_refusals_total",
                            "Requests refused for their token, certificate or permissions",
                            prometheus::MetricType::Counter),
                 {}, static_cast<double>(keeper->refusals()));
      collect_token_expiry(*keeper, to);
    });
  }
  auto webhooks = open_webhook_rules(config.webhooks, parts);
  if (!webhooks) return webhooks.error();
  made.webhooks = *std::move(webhooks);
  if (config.has_auth() && !config.has_tls()) {
    log_warning(log_component::node)
        .say(
            "--auth-policy without TLS: tokens travel in plain text, and anyone who reaches the "
            "peer port can join as a node. See docs/operate/deploy.md.");
  }
  if (!config.has_auth() && std::ranges::count(config.web.origins, "*") > 0) {
    log_warning(log_component::node)
        .say(
            "--cors-origin '*' without authentication: every web page that is opened in a browser "
            "that reaches this node can read and change all data. See docs/operate/deploy.md.");
  }
  if (parts.empty()) return made;
  auto& failing =
      net::family<prometheus::Gauge>(registry, "cairn_security_reload_failing",
                                     "1 if the last reload failed; the previous version is kept");
  for (auto& part : parts)
    part.failing = &failing.Add({{"files", part.name}});
  made.reloader = std::jthread(reload_until, std::move(parts),
                               actors::event_source(std::move(events), log_component::node,
                                                    actors::source_name("node", config.node_id)));
  return made;
}

}  // namespace cairn::apps
