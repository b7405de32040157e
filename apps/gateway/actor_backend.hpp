#pragma once
// Implements the gateway's backend with actors, so that net/ need not know actors/.

#include "apps/node/node_actors.hpp"
#include "net/backend.hpp"
#include "net/service/client_limit.hpp"

#include <atomic>
#include <memory>
#include <string>

namespace cairn::apps {

/// This node's rules for the appends that it receives.
struct append_rules {
  std::uint64_t max_record_bytes = k_mib_bytes;  ///< for streams without their own limit
  bool auto_create = true;
};

/// Thread-safe. `actors` outlives it, and it outlives its ports.
class actor_backend : public net::backend {
public:
  actor_backend(node_actors& actors, append_rules settings);

  [[nodiscard]] std::unique_ptr<net::backend_port> open_port(std::function<void()> wake) override;
  [[nodiscard]] const std::string& node_id() const override;
  [[nodiscard]] std::vector<std::string> unready_reasons() const override;
  [[nodiscard]] std::chrono::milliseconds leaderless_for() const override;
  [[nodiscard]] std::uint64_t max_record_bytes(std::string_view stream) const override;
  [[nodiscard]] std::optional<record_offset> next_offset(std::string_view stream) const override;
  [[nodiscard]] std::optional<topic_info> topic_of(std::string_view stream) const override;
  [[nodiscard]] std::optional<topic_info> topic_of(std::uint64_t stream_id) const override;
  [[nodiscard]] net::broker_list brokers() const override;

  /// Node id of the leader; empty: unknown.
  [[nodiscard]] std::string leader() const { return actors_.raft_view()->get()->leader; }
  [[nodiscard]] node_actors& actors() const { return actors_; }
  [[nodiscard]] const append_rules& settings() const { return settings_; }
  [[nodiscard]] const std::string& log_name() const { return actors_.config().log.name; }

  /// What the subjects hold of the write queue. admission_control limits the queue itself.
  net::client_limit queued_appends;
  net::client_limit queued_bytes;

private:
  node_actors& actors_;
  const append_rules settings_;
  std::atomic<std::uint32_t> ports_ = 0;
};

}  // namespace cairn::apps
