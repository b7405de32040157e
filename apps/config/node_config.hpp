#pragma once
// A node's settings, from flags, environment variables and a TOML file, in this order of
// precedence. One table (node_options.cpp) defines all three.

#include "actors/replica/admission_control.hpp"
#include "actors/replica/log_store.hpp"
#include "net/auth/gatekeeper.hpp"
#include "net/http/web_access.hpp"
#include "net/limits.hpp"
#include "net/tls/credentials.hpp"
#include "net/trace/tracer.hpp"
#include "net/webhook/config.hpp"
#include "proto/cluster_version.hpp"
#include "storage/base/result.hpp"
#include "storage/log/segmented_log.hpp"

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace cairn::apps {

/// An IP address and a port; port 0 lets the system choose.
struct listen_address {
  std::string host;
  std::uint16_t port = 0;

  bool operator==(const listen_address&) const = default;
};

/// `127.0.0.1:8080` or `[::1]:8080`.
[[nodiscard]] std::string to_text(const listen_address& address);

struct backup_config {
  std::string target;  ///< empty: no scheduled backups
  std::uint64_t interval_ms = 86'400'000;
  std::uint64_t offset_ms = 0;
  std::uint64_t keep = 14;  ///< 0: all
  std::uint64_t keep_days = 0;
  std::uint64_t rate_bytes = 100 * k_mib_bytes;
};

struct kafka_config {
  std::vector<listen_address> listeners;  ///< empty: no Kafka port
  std::vector<listen_address> advertise;  ///< empty, or one for each listener; hosts may be names
  std::uint32_t partitions = 1;           ///< of topics that are created without a number
  std::uint64_t transaction_timeout_max_ms = k_longest_transaction_ms;
};

/// Only the command line sets these.
struct dev_config {
  bool on = false;  ///< --dev
  bool until_stdin_closes = false;
};

struct node_config {
  dev_config dev;
  std::string node_id = "n1";
  std::string data_dir = "./data";
  listen_address http{"127.0.0.1", 8080};
  listen_address grpc{"127.0.0.1", 9080};
  listen_address peer{"127.0.0.1", 7080};
  kafka_config kafka;
  std::string advertise_host;  ///< name or IP address; empty: each listener's own
  std::string zone;
  bool bootstrap = false;
  bool standby = false;
  std::vector<listen_address> join;  ///< peer addresses of members; empty: do not join
  bool wait_to_be_added = false;     ///< --join none
  bool leave = false;                ///< leave the cluster on SIGTERM or SIGINT
  std::uint64_t heartbeat_ms = 100;
  std::uint64_t election_ms = 500;
  std::uint32_t max_cluster_version = proto::k_cluster_version_max;

  std::string certs_dir;  ///< source of the default files in `tls` and `auth`
  net::tls_config tls;
  net::auth_config auth;
  bool insecure = false;

  std::uint32_t http_threads = 2;
  net::gateway_limits http_limits;
  net::web_access_config web;
  std::string grpc_compat = "none";  ///< or proglog
  std::uint32_t readers = 2;
  storage::log_config log;
  actors::retention_config retention;
  actors::history_config history{.compress_after_ms = 86'400'000, .settle_ms = 300'000};
  std::uint64_t undo_ms = k_undo_ms_default;
  std::uint32_t flags_given = 0;  ///< see member_flags
  std::uint64_t retention_check_ms = 30'000;
  std::uint64_t scrub_interval_ms = 7 * 86'400'000;
  std::uint64_t max_record_bytes = k_mib_bytes;
  bool auto_create = true;
  bool serves_bulk = true;  ///< POST /v1/bulk
  actors::log_limits limits;
  std::uint64_t recorder_bytes = 4 * k_mib_bytes;  ///< 0: no recording

  std::optional<net::trace_endpoint> trace_endpoint;  ///< none: no traces
  double trace_sample = 0.01;

  backup_config backup;
  net::webhook::config webhooks;

  std::string log_level = "info";     ///< see parse_log_levels()
  std::string log_format = "text";    ///< text or json
  std::set<std::string> given;        ///< the options that a flag, a variable or the file has set
  std::vector<std::string> warnings;  ///< about settings that were probably meant otherwise

  [[nodiscard]] bool has_tls() const { return !tls.cert_file.empty(); }
  [[nodiscard]] const char* scheme() const { return has_tls() ? "https" : "http"; }
  [[nodiscard]] bool has_auth() const { return !auth.policy_file.empty(); }
};

/// The address that this node announces for `address`, on which it listens.
[[nodiscard]] std::string advertised(const node_config& config, listen_address address);
/// The addresses that Kafka clients are told for this node, one for each listener.
[[nodiscard]] std::vector<std::string> advertised_kafka(const node_config& config);

/// Run with `config`, or, if `text` is set (--help, --version), print it and exit with 0.
struct command_line {
  node_config config;
  std::optional<std::string> text;
};

/// Where settings come from, apart from the arguments; tests replace them.
struct config_sources {
  /// The value of an environment variable, if it is set.
  std::function<std::optional<std::string>(const std::string& name)> variable;
  /// The contents of a file.
  std::function<result<std::string>(const std::string& path)> file;

  /// The real environment and file system.
  [[nodiscard]] static config_sources of_process();
};

/// Logs a warning for each CAIRN_ variable of this process that nothing reads, and for quoted
/// variables of AWS and OpenTelemetry.
void warn_of_unknown_variables();

/// Reads the settings. invalid_argument names the flag, variable or key and says what is wrong with
/// its value. `arguments` excludes the program's name.
[[nodiscard]] result<command_line> read_command_line(const std::vector<std::string>& arguments,
                                                     const config_sources& sources);

}  // namespace cairn::apps
