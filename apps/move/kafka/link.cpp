#include "apps/move/kafka/link.hpp"

#include "storage/base/text.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <system_error>
#include <thread>

namespace cairn::moving {
namespace {

using namespace std::literals;

// --config may change these. They bound the memory, whatever the number of partitions.
const properties k_default_properties{{"client.id", "cairn"},
                                      {"fetch.max.bytes", "4194304"},
                                      {"queued.max.messages.kbytes", "8192"},
                                      {"fetch.wait.max.ms", "10"},
                                      {"reconnect.backoff.max.ms", "1000"},
                                      {"socket.nagle.disable", "true"}};
const properties k_fixed_properties{{"allow.auto.create.topics", "false"},
                                    {"auto.offset.reset", "error"},
                                    {"check.crcs", "true"},
                                    {"delivery.report.only.error", "false"},
                                    {"enable.auto.commit", "false"},
                                    {"enable.auto.offset.store", "false"},
                                    {"enable.partition.eof", "true"},
                                    {"log_level", "6"}};
constexpr int k_first_with_strict_scram = 0x02060100;  // 2.6.1

bool may_pass(rd_kafka_resp_err_t code) {
  constexpr std::array k_passing{RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN,
                                 RD_KAFKA_RESP_ERR__TIMED_OUT,
                                 RD_KAFKA_RESP_ERR__TIMED_OUT_QUEUE,
                                 RD_KAFKA_RESP_ERR__TRANSPORT,
                                 RD_KAFKA_RESP_ERR__RESOLVE,
                                 RD_KAFKA_RESP_ERR__RETRY,
                                 RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION,
                                 RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC,
                                 RD_KAFKA_RESP_ERR__WAIT_COORD,
                                 RD_KAFKA_RESP_ERR_COORDINATOR_LOAD_IN_PROGRESS,
                                 RD_KAFKA_RESP_ERR_COORDINATOR_NOT_AVAILABLE,
                                 RD_KAFKA_RESP_ERR_FENCED_LEADER_EPOCH,
                                 RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE,
                                 RD_KAFKA_RESP_ERR_NOT_CONTROLLER,
                                 RD_KAFKA_RESP_ERR_NOT_COORDINATOR,
                                 RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION,
                                 RD_KAFKA_RESP_ERR_OFFSET_NOT_AVAILABLE,
                                 RD_KAFKA_RESP_ERR_REQUEST_TIMED_OUT,
                                 RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART};
  return std::ranges::count(k_passing, code) != 0;
}

/// librdkafka does not say which values it accepts. These are often copied from a Java client.
std::string_view advice_for_property(std::string_view name, std::string_view value) {
  if (name == "ssl.endpoint.identification.algorithm")
    return ": expected https, or none to skip the check of the host name, as an empty value does "
           "in Java";
  if (value.starts_with('"') || value.starts_with('\'')) return ": remove the quotes";
  if (name == "security.protocol") return ": expected PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL";
  if (name == "compression.type" || name == "compression.codec")
    return ": expected none, gzip, snappy, lz4 or zstd";
  return value.empty() ? ": it is empty" : "; librdkafka's CONFIGURATION.md lists the values";
}

/// 0: it is not set.
std::int64_t number_in_conf(const rd_kafka_conf_t* conf, const char* name) {
  std::array<char, 32> text{};
  std::size_t size = text.size();
  std::int64_t number = 0;
  if (rd_kafka_conf_get(conf, name, text.data(), &size) == RD_KAFKA_CONF_OK)
    std::from_chars(text.begin(), text.end(), number);
  return number;
}

/// librdkafka refuses properties that contradict each other. A file that other programs take must
/// not fail because of those that we add, so our defaults give way, and our transactions prevail.
void reconcile(rd_kafka_conf_t* conf, rd_kafka_type_t type, const properties& given) {
  const auto get = [conf](const char* name) { return number_in_conf(conf, name); };
  const auto set = [conf](const char* name, std::int64_t number) {
    // If it is out of range, the old value stays, and rd_kafka_new() names the contradiction.
    rd_kafka_conf_set(conf, name, std::to_string(number).c_str(), nullptr, 0);
  };
  const auto is_ours = [&given](std::string_view name) {
    return std::ranges::find(given, name, &properties::value_type::first) == given.end();
  };
  constexpr std::int64_t k_framing_bytes = 512;
  if (is_ours("fetch.max.bytes")) {
    const std::int64_t fitting =
        std::min(get("fetch.max.bytes"), get("receive.message.max.bytes") - k_framing_bytes);
    set("fetch.max.bytes", std::max(fitting, get("message.max.bytes")));
  }
  if (is_ours("reconnect.backoff.max.ms"))
    set("reconnect.backoff.max.ms",
        std::max(get("reconnect.backoff.max.ms"), get("reconnect.backoff.ms")));
  if (type != RD_KAFKA_PRODUCER) return;

  constexpr std::int64_t k_in_flight_max = 5;
  rd_kafka_conf_set(conf, "enable.idempotence", "true", nullptr, 0);
  set("acks", -1);
  set("retries", INT32_MAX);
  set("queue.buffering.backpressure.threshold", 1);
  set("max.in.flight", std::min(get("max.in.flight"), k_in_flight_max));
  // A request must be able to time out before its transaction does.
  const std::int64_t transaction_ms = get("transaction.timeout.ms");
  set("socket.timeout.ms", std::min(get("socket.timeout.ms"), transaction_ms - 100));
  set("message.timeout.ms", std::min(get("message.timeout.ms"), transaction_ms));
}

}  // namespace

owned_list list_of(const std::vector<partition_id>& partitions, std::int64_t offset) {
  owned_list list(rd_kafka_topic_partition_list_new(static_cast<int>(partitions.size())));
  for (const partition_id& id : partitions)
    rd_kafka_topic_partition_list_add(list.get(), id.topic.c_str(), id.number)->offset = offset;
  return list;
}

owned_list list_of(const by_partition<committed_offset>& offsets) {
  owned_list list(rd_kafka_topic_partition_list_new(static_cast<int>(offsets.size())));
  for (const auto& [id, one] : offsets) {
    auto* const item = rd_kafka_topic_partition_list_add(list.get(), id.topic.c_str(), id.number);
    item->offset = one.offset;
    item->metadata = rd_kafka_mem_calloc(nullptr, one.text.size() + 1, 1);  // the list frees it
    item->metadata_size = one.text.copy(static_cast<char*>(item->metadata), one.text.size());
  }
  return list;
}

std::span<const rd_kafka_topic_partition_t> items_of(const rd_kafka_topic_partition_list_t* list) {
  if (list == nullptr) return {};
  return {list->elems, static_cast<std::size_t>(list->cnt)};
}

kafka_reply kafka_reply::of(const rd_kafka_error_t* failed) {
  if (failed == nullptr) return {};
  const bool retries = rd_kafka_error_is_retriable(failed) != 0;
  return {retries ? RD_KAFKA_RESP_ERR__RETRY : rd_kafka_error_code(failed),
          rd_kafka_error_string(failed)};
}

result<rd_kafka_t*> kafka_link::open(rd_kafka_type_t type, const properties& own,
                                     delivery_handler delivered) {
  owned<rd_kafka_conf_t, rd_kafka_conf_destroy> conf(rd_kafka_conf_new());
  const properties address{{"bootstrap.servers", address_}};
  std::array<char, 512> why{};
  for (const auto* all : {&k_default_properties, &given_, &k_fixed_properties, &address, &own}) {
    for (const auto& [name, value] : *all) {
      // Its own message would quote the value.
      const auto set =
          rd_kafka_conf_set(conf.get(), name.c_str(), value.c_str(), why.data(), why.size());
      if (set == RD_KAFKA_CONF_OK) continue;
      return error{
          errc::invalid_argument,
          fmt::format(
              "--config: librdkafka {} {} {}{}", rd_kafka_version_str(),
              set == RD_KAFKA_CONF_UNKNOWN ? "has no property" : "does not accept the value of",
              name, set == RD_KAFKA_CONF_UNKNOWN ? ""sv : advice_for_property(name, value))};
    }
  }
  reconcile(conf.get(), type, given_);
  rd_kafka_conf_set_opaque(conf.get(), this);
  rd_kafka_conf_set_log_cb(conf.get(), note_log_line);
  // Only the client of check_address() has an address of its own.
  if (own.empty() || own.front().first != "bootstrap.servers") {
    rd_kafka_conf_set_connect_cb(conf.get(), connect_if_checked);
    rd_kafka_conf_set_closesocket_cb(conf.get(), close_socket);
  }
  if (delivered != nullptr) rd_kafka_conf_set_dr_msg_cb(conf.get(), delivered);
  rd_kafka_t* const client = rd_kafka_new(type, conf.get(), why.data(), why.size());
  if (client == nullptr)
    return error{errc::invalid_argument, "--config: " + without_secrets(why.data(), given_)};
  std::ignore = conf.release();  // the client owns it
  return client;
}

void kafka_link::note_log_line(const rd_kafka_t* client, int /*level*/, const char* kind,
                               const char* text) {
  auto* const link =
      client == nullptr ? nullptr : static_cast<kafka_link*>(rd_kafka_opaque(client));
  if (link == nullptr || (kind != "FAIL"sv && kind != "TXNERR"sv)) return;
  const std::string_view line = text;
  // connect_if_checked() gives this error, which would hide why the check has failed.
  if (line.find(std::generic_category().message(EAGAIN)) != std::string::npos) return;
  const std::size_t thread_end = line.starts_with("[thrd:") ? line.find("]: ") : std::string::npos;
  const std::scoped_lock lock(link->mutex_);
  link->trouble_ = line.substr(thread_end == std::string::npos ? 0 : thread_end + 3);
}

std::string kafka_link::trouble() {
  const std::scoped_lock lock(mutex_);
  return trouble_;
}

status kafka_link::connect() {
  auto client = open(RD_KAFKA_CONSUMER, {{"isolation.level", "read_committed"}});
  if (!client) return client.error();
  committed_ = *client;
  const auto has_trouble = [this](const char* word) { return trouble().contains(word); };
  // Only a request makes the client connect. A refused login or certificate will not pass.
  const auto give_up_at = clock::now() + patience_ / 3;
  for (int wait_ms = 250; cluster_id_.empty(); wait_ms = std::min(2 * wait_ms, 2000)) {
    const rd_kafka_metadata_t* brokers = nullptr;
    kafka_reply reply{rd_kafka_metadata(committed_, 0, nullptr, &brokers, wait_ms)};
    const owned_metadata held(brokers);
    if (char* const id = rd_kafka_clusterid(committed_, 100)) {
      cluster_id_ = id;
      rd_kafka_mem_free(committed_, id);
    }
    const bool is_refused = has_trouble("SASL ") || has_trouble("SSL handshake failed");
    if (!cluster_id_.empty() || !(stop_ || is_refused || clock::now() > give_up_at)) continue;
    if (reply.ok()) reply = {RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE, "the cluster has no id"};
    error failed = failure("connect", reply);
    if (has_trouble("SCRAM") && has_trouble("authentication error") &&
        rd_kafka_version() < k_first_with_strict_scram)
      failed.detail += fmt::format(
          "\n  If the password is right: Kafka 4 refuses SCRAM logins of librdkafka before 2.6.1, "
          "and this is {}. Use another mechanism, or name a newer librdkafka.so.1 in LD_PRELOAD.",
          rd_kafka_version_str());
    if (has_trouble("Disconnected"))
      failed.detail += "\n  If the port needs TLS or a login, set that in the file of --config.";
    // librdkafka takes the four bytes "HTTP" for a size, and advises a higher limit.
    if (has_trouble("Invalid response size 1213486160"))
      failed.detail += "\n  This port speaks HTTP. Use the port for Kafka clients, often 9092.";
    return failed;
  }
  client = open(RD_KAFKA_CONSUMER, {{"isolation.level", "read_uncommitted"}});
  if (!client) return client.error();
  uncommitted_ = *client;
  return {};
}

// Without a group id, librdkafka 2.0 crashes when a request for offsets meets a former coordinator.
// With one, it makes Kafka create its topic of offsets. So this client is opened when it is needed.
result<rd_kafka_t*> kafka_link::for_groups() {
  if (for_groups_ != nullptr) return for_groups_;
  auto client = open(RD_KAFKA_CONSUMER, {{"group.id", "cairn"}});
  if (client) for_groups_ = *client;
  return client;
}

result<owned_client> kafka_link::open_briefly() {
  const auto client = open(RD_KAFKA_CONSUMER, {});
  if (!client) return client.error();
  return owned_client(*client);
}

result<rd_kafka_t*> kafka_link::open_producer(const properties& own, delivery_handler delivered) {
  return open(RD_KAFKA_PRODUCER, own, delivered);
}

int kafka_link::attempt_ms() const {
  return static_cast<int>(std::clamp<clock::duration>(patience_ / 3, 100ms, 60s) / 1ms);
}

kafka_reply kafka_link::list_topics(rd_kafka_t* client, owned_metadata& into) const {
  const rd_kafka_metadata_t* found = nullptr;
  const auto code = rd_kafka_metadata(client, 1, nullptr, &found, attempt_ms());
  into.reset(found);
  return {code};
}

status kafka_link::patiently(std::string_view what, const std::function<kafka_reply()>& attempt) {
  for (const auto since = clock::now();; std::this_thread::sleep_for(100ms)) {
    const kafka_reply reply = attempt();
    if (reply.ok()) return {};
    if (!may_pass(reply.code) || gives_up(since)) return failure(what, reply);
  }
}

status kafka_link::administer(rd_kafka_t* client, std::string_view what, const admin_call& send,
                              const admin_answer& take) {
  bool is_retry = false;
  return patiently(what, [&] {
    if (owned_metadata ignored; std::exchange(is_retry, true)) list_topics(client, ignored);
    return ask(client, send, take);
  });
}

kafka_reply kafka_link::ask(rd_kafka_t* client, const admin_call& send,
                            const admin_answer& take) const {
  const owned<rd_kafka_AdminOptions_t, rd_kafka_AdminOptions_destroy> options(
      rd_kafka_AdminOptions_new(client, RD_KAFKA_ADMIN_OP_ANY));
  rd_kafka_AdminOptions_set_request_timeout(options.get(), attempt_ms(), nullptr, 0);
  const owned_queue queue(rd_kafka_queue_new(client));
  send(options.get(), queue.get());
  const owned<rd_kafka_event_t, rd_kafka_event_destroy> event(
      rd_kafka_queue_poll(queue.get(), 2 * attempt_ms()));
  if (!event) return {RD_KAFKA_RESP_ERR__TIMED_OUT};
  const auto code = rd_kafka_event_error(event.get());
  return code == RD_KAFKA_RESP_ERR_NO_ERROR ? take(event.get()) : kafka_reply{code};
}

error kafka_link::failure(std::string_view what, const kafka_reply& reply) {
  if (stop_) return {errc::unavailable, "interrupted; repeat the command to continue"};
  if (has_foreign_) return {errc::unavailable, foreign_};
  std::string cause = reply.detail;
  // These codes of librdkafka itself name only a consequence.
  const bool is_vague = reply.code == RD_KAFKA_RESP_ERR__PURGE_QUEUE ||
                        (reply.code < RD_KAFKA_RESP_ERR_UNKNOWN && may_pass(reply.code));
  if (reply.code != RD_KAFKA_RESP_ERR__RETRY &&
      cause.find(rd_kafka_err2str(reply.code)) == std::string::npos)
    cause += fmt::format("{}{}", cause.empty() ? "" : ": ", rd_kafka_err2str(reply.code));
  if (is_vague && !trouble().empty()) cause += "; " + trouble();
  const bool is_off = reply.code == RD_KAFKA_RESP_ERR_SECURITY_DISABLED;
  return {is_off ? errc::unsupported : errc::unavailable,
          fmt::format("Kafka at {}: cannot {}: {}", address_, what,
                      clean_text(without_secrets(cause, given_)))};
}

}  // namespace cairn::moving
