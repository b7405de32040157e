#include "apps/config/node_options.hpp"

#include "apps/backup/history_target.hpp"
#include "apps/backup/target.hpp"
#include "apps/config/config_values.hpp"
#include "apps/logging/log_format.hpp"
#include "net/outbound/url.hpp"
#include "proto/cluster_context.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"
#include "storage/base/topic.hpp"

#include <algorithm>
#include <cctype>
#include <limits>

namespace cairn::apps {

namespace {

using setter = std::function<status(node_config&, const std::string&)>;

constexpr std::uint64_t k_most = std::numeric_limits<std::int64_t>::max();
constexpr std::uint64_t k_most_32 = std::numeric_limits<std::int32_t>::max();

/// Parses the text and assigns the value to `to(config)`.
template <class Parse, class To>
setter parsed(Parse parse, To to) {
  return [=](node_config& config, const std::string& text) -> status {
    auto value = parse(text);
    if (!value) return value.error();
    auto& target = to(config);
    target = static_cast<std::remove_reference_t<decltype(target)>>(*value);
    return {};
  };
}

/// Likewise for the flag of a cluster setting.
template <class To>
setter cluster_flag(std::string_view name, To to) {
  const std::size_t place = setting_number(name).value_or(SIZE_MAX);
  return [=](node_config& config, const std::string& text) -> status {
    const auto value = parse_cluster_flag(k_cluster_settings.at(place), text);
    if (!value) return value.error();
    to(config) = *value;
    config.flags_given |= 1U << place;
    return {};
  };
}

setter on_or_off(bool node_config::*member) {
  return parsed(parse_bool, std::mem_fn(member));
}
auto number(std::uint64_t least, std::uint64_t most) {
  return [=](const std::string& text) { return parse_number(text, least, most); };
}
auto bytes(std::uint64_t least, std::uint64_t most = k_most) {
  return [=](const std::string& text) { return parse_bytes(text, least, most); };
}
auto one_of(std::vector<std::string> words) {
  return [words = std::move(words)](const std::string& text) -> result<std::string> {
    if (std::find(words.begin(), words.end(), text) != words.end()) return text;
    std::string list;
    for (const auto& word : words)
      list += (list.empty() ? "" : ", ") + word;
    return error{errc::invalid_argument, "'" + text + "': expected one of " + list};
  };
}
result<std::string> any_text(const std::string& text) {
  if (text.empty()) return error{errc::invalid_argument, "must not be empty"};
  return text;
}

std::string changed(std::string text, char from, char to, bool upper) {
  for (auto& c : text) {
    if (c == from) c = to;
    if (upper) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  }
  return text;
}

/// `none`, or hosts with ports other than 0.
status set_join(node_config& config, const std::string& text) {
  config.join.clear();
  config.wait_to_be_added = text == "none";
  if (config.wait_to_be_added) return {};
  return parse_list(text, parse_peer_address, config.join);
}

/// Host names, or `any`.
status set_allowed_hosts(node_config& config, const std::string& text) {
  auto& hosts = config.web.hosts;
  if (auto done = parse_list(text, parse_host_name, hosts); !done) return done;
  config.web.any_host = std::find(hosts.begin(), hosts.end(), "any") != hosts.end();
  return {};
}

status set_long_poll(node_config& config, const std::string& text) {
  const auto wait_ms = parse_milliseconds(text);
  if (!wait_ms) return wait_ms.error();
  if (*wait_ms == 0 || *wait_ms > net::k_read_wait_ms_max)
    return error{errc::invalid_argument, "'" + text + "': expected 1ms to 60s"};
  config.http_limits.long_poll = std::chrono::milliseconds(*wait_ms);
  return {};
}

auto time_between(std::uint64_t least_ms, std::uint64_t most_ms) {
  return [=](const std::string& text) -> result<std::uint64_t> {
    auto ms = parse_milliseconds(text);
    if (ms && (*ms < least_ms || *ms > most_ms)) {
      return error{errc::invalid_argument, "'" + text + "': expected " + std::to_string(least_ms) +
                                               " to " + std::to_string(most_ms) + " ms"};
    }
    return ms;
  };
}

std::vector<node_option> cluster_options() {
  return {
      {"bootstrap", "", "false",
       "create a new cluster. This is the default for an empty data directory without --join; "
       "ignored if the directory already belongs to a cluster",
       on_or_off(&node_config::bootstrap)},
      {"join", "HOST:PORT[,...]", "",
       "join the cluster of these nodes, given by their --peer addresses. 'none': wait for 'cairn "
       "cluster add'. A member uses it only to find nodes whose addresses have changed",
       set_join},
      {"standby", "", "false", "keep a full copy for a second site, but never vote",
       on_or_off(&node_config::standby)},
      {"leave", "", "false",
       "leave the cluster on SIGTERM or SIGINT; for nodes that will not return",
       on_or_off(&node_config::leave)},
      {"zone", "NAME", "", "availability zone or rack; traffic between zones is compressed",
       parsed(
           parse_node_id, [](node_config & c) -> auto& { return c.zone; })},
      {"max-cluster-version", "N", std::to_string(proto::k_cluster_version_max),
       "keep the cluster version from rising above N, so that you can return to an older cairnd",
       parsed(
           number(proto::k_cluster_version_first, proto::k_cluster_version_max),
           [](node_config & c) -> auto& { return c.max_cluster_version; })},
      {"heartbeat-ms", "TIME", "100", "heartbeat interval of an idle leader",
       parsed(
           time_between(10, 60'000), [](node_config & c) -> auto& { return c.heartbeat_ms; })},
      {"election-ms", "TIME", "500",
       "election timeout: a follower starts an election if the leader is silent for 1 to 2 times "
       "this value. At least four heartbeats; use the same value on all nodes",
       parsed(
           time_between(40, 600'000), [](node_config & c) -> auto& { return c.election_ms; })},
  };
}

std::vector<node_option> identity_options() {
  return {
      {"node-id", "NAME", "n1", "unique name of this node; cannot change once data exists",
       parsed(
           parse_node_id, [](node_config & c) -> auto& { return c.node_id; })},
      {"data-dir", "DIR", "./data", "directory for all data; created if missing",
       parsed(
           any_text, [](node_config & c) -> auto& { return c.data_dir; })},
      {"http", "ADDR:PORT", "127.0.0.1:8080",
       "listen here for HTTP clients; port 0 picks a free port",
       parsed(
           parse_address, [](node_config & c) -> auto& { return c.http; })},
      {"grpc", "ADDR:PORT", "127.0.0.1:9080",
       "listen here for gRPC clients; port 0 picks a free port",
       parsed(
           parse_address, [](node_config & c) -> auto& { return c.grpc; })},
      {"grpc-compat", "MODE", "none",
       "'proglog': log.v1 answers with the status code 404 instead of OUT_OF_RANGE",
       parsed(
           one_of({"none", "proglog"}), [](node_config & c) -> auto& { return c.grpc_compat; })},
      {"peer", "ADDR:PORT", "127.0.0.1:7080",
       "listen here for other nodes; port 0 picks a free port",
       parsed(
           parse_address, [](node_config & c) -> auto& { return c.peer; })},
      {"advertise-host", "HOST", "",
       "host name or IP address that clients and other nodes use for this node, if it differs from "
       "the address that it listens on",
       parsed(
           parse_reachable_host, [](node_config & c) -> auto& { return c.advertise_host; })},
  };
}

result<listen_address> parse_advertised(const std::string& text) {
  auto address = parse_peer_address(text);
  if (!address) return address;
  const auto host = parse_reachable_host(address->host);
  if (!host)
    return invalid("'{}': expected a host name or IP address that clients can reach", text);
  address->host = *host;
  return address;
}

/// An empty text means none, so that a flag or a variable can turn off what the file turns on.
template <class Parse>
status set_kafka_addresses(const std::string& text, Parse parse, std::vector<listen_address>& out) {
  out.clear();
  if (text.empty()) return {};
  if (auto done = parse_list(text, parse, out); !done) return done;
  if (out.size() <= proto::k_kafka_listeners_max) return {};
  return invalid("{} addresses, at most {}", out.size(), proto::k_kafka_listeners_max);
}

std::vector<node_option> kafka_options() {
  return {
      {"kafka", "ADDR:PORT[,...]", "",
       "listen here for Kafka clients, such as 127.0.0.1:9092; off unless given. Port 0 picks a "
       "free port. Repeat it for clients that know the nodes by different addresses, in the same "
       "order on all nodes",
       [](node_config& config, const std::string& text) {
         return set_kafka_addresses(text, parse_address, config.kafka.listeners);
       }},
      {"kafka-advertise", "HOST:PORT[,...]", "",
       "the address that Kafka clients are told to use for this node, one for each --kafka; "
       "default: the address of --kafka, with its host replaced by --advertise-host if that is set",
       [](node_config& config, const std::string& text) {
         return set_kafka_addresses(text, parse_advertised, config.kafka.advertise);
       }},
      {"kafka-partitions", "N", "1",
       "default number of partitions of a topic that a Kafka client creates",
       parsed(
           number(1, k_partitions_max),
           [](node_config & c) -> auto& { return c.kafka.partitions; })},
      {"transaction-timeout-max-ms", "TIME", "1d",
       "the longest transaction.timeout.ms that a Kafka producer may ask for. See 'cairn settings'",
       cluster_flag(
           "transaction_timeout_max_ms",
           [](node_config & c) -> auto& { return c.kafka.transaction_timeout_max_ms; })},
  };
}

result<net::client_certs> parse_client_certs(const std::string& text) {
  if (text == "off") return net::client_certs::off;
  if (text == "optional") return net::client_certs::optional;
  if (text == "required") return net::client_certs::required;
  return error{errc::invalid_argument, "'" + text + "': expected one of off, optional, required"};
}

result<std::string> parse_key_source(const std::string& text) {
  const auto scheme = text.substr(0, text.find("://"));
  if (scheme == text || (!iequals(scheme, "https") && !iequals(scheme, "http")))
    return any_text(text);
  const auto url = net::outbound::parse_url(text);
  if (!url) return url.error();
  if (url->tls) return "https" + text.substr(scheme.size());
  return error{errc::invalid_argument,
               "expected an https:// URL or a file: over plain HTTP others could replace the keys"};
}

std::vector<node_option> tls_options() {
  return {
      {"certs-dir", "DIR", "",
       "turn on TLS and authentication with the files that 'cairn certs' creates: ca.crt, "
       "NODE_ID.crt, NODE_ID.key, jwks.json and policy.csv. --tls-* and --auth-* set individual "
       "files. All are reloaded when they change",
       parsed(
           any_text, [](node_config & c) -> auto& { return c.certs_dir; })},
      {"tls-ca", "FILE", "", "CA certificates that nodes and clients are checked against (PEM)",
       parsed(
           any_text, [](node_config & c) -> auto& { return c.tls.ca_file; })},
      {"tls-cert", "FILE", "",
       "this node's certificate (PEM); turns on TLS for all ports. Needs the alternative name "
       "URI:cairn://CLUSTER/node/NODE_ID",
       parsed(
           any_text, [](node_config & c) -> auto& { return c.tls.cert_file; })},
      {"tls-key", "FILE", "", "private key of --tls-cert (PEM)",
       parsed(
           any_text, [](node_config & c) -> auto& { return c.tls.key_file; })},
      {"tls-public-cert", "FILE", "",
       "a second certificate with its chain (PEM), such as one from a public CA. Clients "
       "get it if they ask for a host that it names",
       parsed(
           any_text, [](node_config & c) -> auto& { return c.tls.public_cert_file; })},
      {"tls-public-key", "FILE", "", "private key of --tls-public-cert (PEM)",
       parsed(
           any_text, [](node_config & c) -> auto& { return c.tls.public_key_file; })},
      {"tls-client-certs", "MODE", "optional",
       "certificates of clients: off, optional or required. Nodes always need one",
       parsed(
           parse_client_certs, [](node_config & c) -> auto& { return c.tls.clients; })},
  };
}

std::vector<node_option> auth_options() {
  return {
      {"auth-policy", "FILE", "", "access policy (CSV); turns on authentication",
       parsed(
           any_text, [](node_config & c) -> auto& { return c.auth.policy_file; })},
      {"auth-jwks", "FILE|URL", "",
       "public keys for bearer tokens (JWKS): a file, or the HTTPS URL of an identity provider",
       parsed(
           parse_key_source, [](node_config & c) -> auto& { return c.auth.jwks_file; })},
      {"auth-jwks-ca", "FILE", "",
       "CA certificates (PEM) for the URL in --auth-jwks; default: the system's",
       parsed(
           any_text, [](node_config & c) -> auto& { return c.auth.jwks_ca_file; })},
      {"auth-issuer", "TEXT", "cairn", "the 'iss' that tokens must have",
       parsed(
           any_text, [](node_config & c) -> auto& { return c.auth.issuer; })},
      {"auth-audience", "TEXT", "cairn", "the 'aud' that tokens must have",
       parsed(
           any_text, [](node_config & c) -> auto& { return c.auth.audience; })},
      {"insecure", "", "false",
       "allow addresses other than loopback without TLS or authentication. Anyone who reaches a "
       "port can then read, write and change the cluster",
       on_or_off(&node_config::insecure)},
  };
}

std::vector<node_option> web_options() {
  return {
      {"allowed-hosts", "NAME[,...]", "",
       "additional host names that clients may use for this node. IP addresses, localhost, this "
       "machine's host name and --advertise-host are always allowed; other names get 403. 'any' "
       "allows all",
       set_allowed_hosts},
      {"cors-origin", "ORIGIN[,...]", "",
       "web origins whose pages may use this node, such as https://app.example:8443; others get "
       "403. '*' allows all. Members of the cluster are always allowed",
       [](node_config& config, const std::string& text) {
         return parse_list(text, parse_web_origin, config.web.origins);
       }},
      {"bulk", "BOOL", "true", "serve POST /v1/bulk (many appends at once); false: answer 404",
       on_or_off(&node_config::serves_bulk)},
  };
}

std::vector<node_option> log_options() {
  return {
      {"segment-bytes", "SIZE", "64MiB",
       "start a new segment file at this size; on a disk below 1 GiB, the default is a sixteenth "
       "of the disk",
       parsed(
           bytes(4 * k_kib_bytes, 4 * k_gib_bytes - 1),
           [](node_config & c) -> auto& { return c.log.segment_bytes; })},
      {"segment-ms", "TIME", "0", "start a new segment file at this age; 0: by size only",
       parsed(
           parse_milliseconds, [](node_config & c) -> auto& { return c.retention.segment_ms; })},
      {"prefill-bytes", "SIZE", "64MiB",
       "allocate disk space ahead of writes in steps of this size",
       parsed(
           bytes(4 * k_kib_bytes, 4 * k_gib_bytes),
           [](node_config & c) -> auto& { return c.log.prefill_bytes; })},
      {"open-segments-max", "N", "64", "sealed segments kept open for readers",
       parsed(
           number(1, 100'000), [](node_config & c) -> auto& { return c.log.open_segments_max; })},
      {"retention-bytes", "SIZE", "0",
       "delete the oldest records of all streams but compact topics when the live records take "
       "more disk space; "
       "0: keep everything. See 'cairn settings'",
       cluster_flag(
           "retention_bytes", [](node_config & c) -> auto& { return c.retention.bytes; })},
      {"retention-ms", "TIME", "0",
       "delete the records of all streams but compact topics in segments older than this; 0: keep "
       "everything. See "
       "'cairn settings'",
       cluster_flag(
           "retention_ms", [](node_config & c) -> auto& { return c.retention.ms; })},
      {"retention-check-ms", "TIME", "30s", "interval between retention checks",
       parsed(
           [](const std::string& text) -> result<std::uint64_t> {
             auto ms = parse_milliseconds(text);
             if (ms && *ms < 100) {
               return error{errc::invalid_argument, "must be at least 100 ms"};
             }
             return ms;
           },
           [](node_config & c) -> auto& { return c.retention_check_ms; })},
      {"scrub-interval", "TIME", "7d",
       "check the whole log for damage at least this often; 0: never",
       parsed(
           parse_milliseconds, [](node_config & c) -> auto& { return c.scrub_interval_ms; })},
      {"auto-create", "BOOL", "true", "create a stream with its first append; false: answer 404",
       on_or_off(&node_config::auto_create)},
      {"max-record-bytes", "SIZE", "1MiB",
       "largest record for streams without their own limit; larger ones get 413",
       parsed(
           bytes(1, 16 * k_mib_bytes),
           [](node_config & c) -> auto& { return c.max_record_bytes; })},
  };
}

std::vector<node_option> history_options() {
  return {
      {"compress-after-ms", "TIME", "1d",
       "compress a sealed segment when its newest record is this old; 0: never",
       parsed(
           parse_milliseconds,
           [](node_config & c) -> auto& { return c.history.compress_after_ms; })},
      {"undo-ms", "TIME", "1h",
       "keep removed records this long for 'cairn undo', if the disks have room; 0: not at all. "
       "See 'cairn settings'",
       cluster_flag(
           "undo_ms", [](node_config & c) -> auto& { return c.undo_ms; })},
      {"erase-within-ms", "TIME", "0",
       "remove deleted, trimmed and expired records from the disk within this time, at least 1s; "
       "0: no deadline. See 'cairn settings'",
       cluster_flag(
           "erase_within_ms", [](node_config & c) -> auto& { return c.history.erase_within_ms; })},
      {"history-target", "TARGET", "",
       "move old records to s3://BUCKET/PATH, or to a directory that all nodes share. Set it on "
       "all nodes",
       [](node_config& c, const std::string& text) -> status {
         c.history.target = nullptr;
         if (text.empty()) return {};
         auto opened = backup::open_history_target(text);
         if (!opened) return opened.error();
         c.history.target = *std::move(opened);
         return {};
       }},
      {"history-after-ms", "TIME", "1d",
       "move records of this age to --history-target, and younger ones if they take more disk "
       "space than is free. See 'cairn settings'",
       cluster_flag(
           "history_after_ms", [](node_config & c) -> auto& { return c.history.upload_after_ms; })},
      {"bucket-settle-ms", "TIME", "5m",
       "keep local copies and older backups this long after an upload, in case the bucket loses "
       "it; at most 1d, 0: trust the bucket",
       parsed(
           time_between(0, 86'400'000),
           [](node_config & c) -> auto& { return c.history.settle_ms; })},
      {"history-cache-bytes", "SIZE", "1GiB",
       "disk space for what was read from --history-target; 0: keep a little in memory only",
       parsed(
           bytes(0), [](node_config & c) -> auto& { return c.history.cache_bytes; })},
  };
}

std::vector<node_option> trace_options() {
  return {
      {"trace-endpoint", "URL", "",
       "send traces of appends to this collector (OTLP over HTTP), such as http://localhost:4318",
       parsed(
           net::parse_trace_endpoint, [](node_config & c) -> auto& { return c.trace_endpoint; })},
      {"trace-sample", "RATIO", "0.01",
       "sampling ratio for appends, from 0 to 1. The sampled flag of a traceparent overrides it",
       parsed(
           parse_share, [](node_config & c) -> auto& { return c.trace_sample; })},
  };
}

result<std::string> checked_target(const std::string& text) {
  if (text == "-") return error{errc::invalid_argument, "expected a directory or s3://BUCKET/PATH"};
  const std::atomic<bool> never = false;
  if (auto opened = backup::open_target(text, never); !opened) return opened.error();
  return text;
}

std::vector<node_option> backup_options() {
  constexpr std::uint64_t k_month_ms = std::uint64_t{31} * 86'400'000;
  return {
      {"backup-target", "TARGET", "",
       "take backups to this directory, or to s3://BUCKET/PATH (see 'cairn help backup')",
       parsed(
           checked_target, [](node_config & c) -> auto& { return c.backup.target; })},
      {"backup-interval-ms", "TIME", "1d", "time between backups",
       parsed(
           time_between(1000, k_month_ms),
           [](node_config & c) -> auto& { return c.backup.interval_ms; })},
      {"backup-offset-ms", "TIME", "0", "daily backups start this long after midnight UTC",
       parsed(
           time_between(0, k_month_ms),
           [](node_config & c) -> auto& { return c.backup.offset_ms; })},
      {"backup-keep", "N", "14",
       "remove all but the newest N backups; 0: keep all. See 'cairn settings'",
       cluster_flag(
           "backup_keep", [](node_config & c) -> auto& { return c.backup.keep; })},
      {"backup-keep-days", "N", "0",
       "also keep the first backup of each of the last N days. See 'cairn settings'",
       cluster_flag(
           "backup_keep_days", [](node_config & c) -> auto& { return c.backup.keep_days; })},
      {"backup-rate-bytes", "SIZE", "100MiB", "bytes per second that a backup copies; 0: no limit",
       parsed(
           bytes(0), [](node_config & c) -> auto& { return c.backup.rate_bytes; })},
  };
}

std::vector<node_option> webhook_options() {
  return {
      {"webhook-allow", "HOST[,...]", "",
       "turn on webhooks to these hosts: names, *.DOMAIN, * or IP addresses, each with an optional "
       ":PORT, and networks such as 10.0.0.0/8. A name may lead to a private address only if that "
       "is listed too",
       parsed(
           net::webhook::allow_list::parse,
           [](node_config & c) -> auto& { return c.webhooks.allow; })},
      {"webhook-key-file", "FILE", "",
       "the key from which the secrets of webhooks are derived, such as the output of 'openssl "
       "rand -hex 32'; the same on all nodes. A cluster of one node makes its own by default",
       parsed(
           any_text, [](node_config & c) -> auto& { return c.webhooks.key_file; })},
      {"webhook-ca", "FILE", "",
       "CA certificates (PEM) for the receivers of webhooks; default: the system's",
       parsed(
           any_text, [](node_config & c) -> auto& { return c.webhooks.ca_file; })},
  };
}

result<std::string> checked_log_levels(const std::string& text) {
  if (auto levels = parse_log_levels(text); !levels) return levels.error();
  return text;
}

std::vector<node_option> limit_options() {
  return {
      {"http-threads", "N", "2", "threads that serve HTTP, gRPC and Kafka clients",
       parsed(
           number(1, 64), [](node_config & c) -> auto& { return c.http_threads; })},
      {"long-poll-ms", "TIME", "20s", "how long a long poll at /v1/stream/ waits, at most 60s",
       set_long_poll},
      {"max-connections", "N", "10000", "HTTP, gRPC and Kafka connections served at a time",
       parsed(
           number(1, 1'000'000),
           [](node_config & c) -> auto& { return c.http_limits.max_connections; })},
      {"readers", "N", "2", "threads for reads from disk",
       parsed(
           number(1, 64), [](node_config & c) -> auto& { return c.readers; })},
      {"queued-bytes-max", "SIZE", "64MiB",
       "maximum bytes waiting to be written; further appends get 429",
       parsed(
           bytes(k_mib_bytes), [](node_config & c) -> auto& { return c.limits.queued_bytes_max; })},
      {"queued-appends-max", "N", "32768",
       "maximum appends waiting to be written; further ones get 429",
       parsed(
           number(1, k_most_32),
           [](node_config & c) -> auto& { return c.limits.queued_appends_max; })},
      {"waiting-readers-max", "N", "20000",
       "maximum reads waiting for new records; further ones get 429",
       parsed(
           number(0, k_most_32),
           [](node_config & c) -> auto& { return c.limits.waiting_readers_max; })},
      {"cold-reads-max", "N", "256", "maximum reads waiting for the disk; further ones get 429",
       parsed(
           number(1, k_most_32), [](node_config & c) -> auto& { return c.limits.cold_reads_max; })},
  };
}

std::vector<node_option> diagnostic_options() {
  return {
      {"recorder-bytes", "SIZE", "4MiB",
       "memory for the flight recorder, which keeps the latest Raft messages without record data "
       "(see 'cairn recorder save' and 'cairn replay'); 64KiB to 16MiB, 0: off",
       [](node_config& config, const std::string& text) -> status {
         // A dump must fit into one message between nodes (peer_hub_limits::frame_bytes).
         auto size = parse_bytes(text, 0, 16 * k_mib_bytes);
         if (!size) return size.error();
         if (*size != 0 && *size < 64 * k_kib_bytes) {
           return error{errc::invalid_argument, "'" + text + "': expected 0 or at least 64KiB"};
         }
         config.recorder_bytes = *size;
         return {};
       }},
      {"log-level", "LEVEL[,COMPONENT=LEVEL...]", "info",
       "trace, debug, info, warning, error, critical or off, also per component (" +
           component_names() + "): info,raft=debug. Change it at run time with 'cairn log-level'",
       parsed(
           checked_log_levels, [](node_config & c) -> auto& { return c.log_level; })},
      {"log-format", "FORMAT", "text", "format of the log on standard error: text or json",
       parsed(
           one_of({"text", "json"}), [](node_config & c) -> auto& { return c.log_format; })},
  };
}

}  // namespace

std::string node_option::variable() const {
  return "CAIRN_" + changed(name, '-', '_', true);
}
std::string node_option::key() const {
  return changed(name, '-', '_', false);
}

const std::vector<node_option>& node_options() {
  static const std::vector<node_option> options = [] {
    std::vector<node_option> all;
    const auto add = [&all](const char* heading, std::vector<node_option> group) {
      for (auto& option : group)
        all.emplace_back(std::move(option)).heading = heading;
    };
    add("Node", identity_options());
    add("Cluster", cluster_options());
    add("Kafka", kafka_options());
    add("TLS", tls_options());
    add("Access", auth_options());
    add("Access", web_options());
    add("Storage", log_options());
    add("Old records", history_options());
    add("Backups", backup_options());
    add("Webhooks", webhook_options());
    add("Limits", limit_options());
    add("Diagnostics", diagnostic_options());
    add("Diagnostics", trace_options());
    return all;
  }();
  return options;
}

}  // namespace cairn::apps
