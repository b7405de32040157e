#include "apps/cairnd/node_webhooks.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/streams/applied_streams.hpp"
#include "net/tls/openssl.hpp"
#include "net/webhook/pusher.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/log_line.hpp"
#include "storage/files/whole_file.hpp"

namespace cairn::apps {
namespace {

bool has_webhooks(const actor_backend& node) {
  return node.actors().streams()->with_state([](const actors::stream_state& state, const auto&) {
    return std::ranges::any_of(state.subscriptions().all(), [](const auto& named) {
      return named.second->settings().has_webhook();
    });
  });
}

}  // namespace

status use_own_webhook_key(const node_config& config, net::webhook::rules* rules, storage::env& env,
                           const data_directory& data, std::function<bool()> is_alone) {
  constexpr std::size_t k_key_bytes = 32;
  if (rules == nullptr || !config.webhooks.key_file.empty()) return {};
  if (data.identity().number != 1) {
    return invalid(
        "in a cluster, --webhook-allow needs --webhook-key-file, with the same key on all nodes. "
        "Make one with 'openssl rand -hex 32'. To keep the secrets of existing webhooks, copy "
        "webhook.key from the first node's data directory instead");
  }
  const std::string path = data.path() + "/webhook.key";
  if (storage::read_whole_file(env, path, k_mib_bytes).code() == errc::not_found) {
    const std::string key = net::random_hex(k_key_bytes) + '\n';
    if (auto saved = storage::replace_whole_file(env, path, as_byte_span(key)); !saved)
      return saved;
    log_info(log_component::node)
        .say("made the webhook key {}. Keep a copy: backups do not include it.", path);
  }
  return rules->use_own_key(path, std::move(is_alone));
}

void keep_pushing(std::jthread& pusher, const node_config& config,
                  const std::shared_ptr<net::webhook::rules>& rules, actor_backend& node,
                  prometheus::Registry& registry) {
  const auto leads = [&node] { return node.leader() == node.node_id(); };
  if (pusher.joinable() || (!rules && !(leads() && has_webhooks(node)))) return;
  auto started = net::webhook::start_pusher(config.webhooks, rules, node, leads, registry);
  if (started) {
    pusher = *std::move(started);
    return;
  }
  log_warning(log_component::node)
      .sparsely()
      .say("cannot start to deliver webhooks: {}. The node retries.", started.error().detail);
}

}  // namespace cairn::apps
