#include "net/kafka/api/names.hpp"

#include "net/text/host_port.hpp"
#include "net/text/scan.hpp"
#include "storage/base/log_line.hpp"
#include "storage/base/text.hpp"

namespace cairn::net::kafka {
namespace {

constexpr std::int32_t k_may_read = 1 << 3;
constexpr std::int32_t k_may_write = 1 << 4;
constexpr std::int32_t k_may_manage = 1 << 5 | 1 << 6 | 1 << 7 | 1 << 11;  // create, delete, alter
constexpr std::int32_t k_may_describe = 1 << 8 | 1 << 10;                  // it, and its settings
constexpr std::int32_t k_may_write_once = 1 << 12;

broker_address address_of(const broker& member, std::string_view text) {
  const host_and_port parts(text);
  return {static_cast<std::int32_t>(member.number), std::string(parts.bare_host()),
          static_cast<std::int32_t>(parse_exact_u64(parts.port).value_or(0)),
          member.zone.empty() ? nullable_string() : member.zone};
}

}  // namespace

std::int32_t operations_on_topic(const caller& who, std::string_view stream) {
  return k_may_describe | (who.may(action::read, stream) ? k_may_read : 0) |
         (who.may(action::append, stream) ? k_may_write : 0) |
         (who.may(action::manage, stream) ? k_may_manage : 0);
}

std::int32_t operations_on_cluster(const caller& who) {
  return k_may_describe | (who.may_some(action::append, {}) ? k_may_write_once : 0);
}

bool may_see(const caller& who, std::string_view stream) {
  return who.may(action::read, stream) || who.may(action::append, stream) ||
         who.may(action::manage, stream);
}

refusal check_topic(exchange& x, const std::string& topic, action needed) {
  const std::string stream = proto::stream_of_topic(topic);
  if (!is_stream_name(stream)) {
    return {error_code::invalid_topic,
            fmt::format("invalid topic name '{}': expected 1 to {} characters from A-Z a-z 0-9 . _ "
                        "-, or the name of a stream",
                        clean_text(topic, 80), proto::k_topic_name_bytes_max)};
  }
  if (auto refused = x.who.require(needed, stream))
    return {error_code::topic_forbidden, std::move(refused->detail)};
  return {};
}

void audit_refusal(const exchange& x, const std::string& stream, std::string change,
                   const refusal& why) {
  if (!why || x.who.audited() == nullptr || !is_stream_name(first_partition_of(stream)) ||
      !x.who.may(action::manage, stream))
    return;
  audit_facts facts = *x.who.audited();
  facts.stream = stream;
  audited_change(std::move(facts), std::move(change))
      .failed(why.message.value_or(fmt::format("Kafka error {}", static_cast<int>(why.code))));
}

refusal check_topic_visible(exchange& x, const std::string& topic) {
  const std::string stream = proto::stream_of_topic(topic);
  if (is_stream_name(stream) && may_see(x.who, stream)) return {};
  return check_topic(x, topic, action::read);
}

error_code check_group(exchange& x, const std::string& group) {
  if (!proto::is_group_id(group)) return error_code::invalid_group_id;
  return x.who.require(action::read, proto::permission_of_group(group))
             ? error_code::group_forbidden
             : error_code::none;
}

std::shared_ptr<const consumer_page::filter> visible_to(const exchange& x, action needed) {
  if (!x.service().config.keeper) return nullptr;
  return std::make_shared<consumer_page::filter>(
      [who = x.who.snapshot(), needed](std::string_view name, bool /*is_prefix*/) {
        return who.may(needed, name);
      });
}

refusal missing_topic(const std::string& topic) {
  return {error_code::unknown_topic, fmt::format("topic '{}' does not exist", topic)};
}

std::string stream_of(const std::string& topic, std::int32_t partition) {
  if (partition < 0 || partition >= std::int64_t{k_partitions_max}) return {};
  if (topic.size() > k_stream_name_bytes_max) return {};  // each partition would have a copy
  return partition_stream(proto::stream_of_topic(topic), static_cast<std::uint32_t>(partition));
}

std::string stream_or_error(const std::string& topic, partition_error& answer) {
  if (answer.error == error_code::invalid_topic) answer.error = error_code::unknown_topic;
  if (answer.error != error_code::none) return {};
  std::string stream = stream_of(topic, answer.index);
  if (stream.empty()) answer.error = error_code::unknown_topic;
  return stream;
}

void add_stream(partitions_by_topic& to, std::string_view stream) {
  const std::string_view first = first_partition_of(stream);
  const auto number = first == stream ? 0 : parse_exact_u64(stream.substr(first.size() + 1));
  to[proto::topic_of_stream(first)].insert(static_cast<std::int32_t>(number.value_or(0)));
}

std::optional<topic_info> find_topic(const exchange& x, const std::string& topic) {
  return x.node().topic_of(proto::stream_of_topic(topic));
}

std::optional<topic_info> find_topic(const exchange& x, const uuid& id) {
  auto found = x.node().topic_of(load_be<std::uint64_t>(id.data() + id.size() / 2));
  if (!found || id_of(x, *found) != id) return std::nullopt;
  if (!is_stream_name(found->stream)) return std::nullopt;  // a partition, or the system's
  return found;
}

bool is_unfinished(const exchange& x, const std::string& stream) {
  const auto partition = x.node().topic_of(stream);
  return partition && partition->is_unfinished;
}

uuid id_of(const exchange& x, const topic_info& topic) {
  const auto [cluster, number] = topic.id_in(*x.client.port.loop.config().cluster_id->get());
  uuid id{};
  store_be(id.data(), cluster);
  store_be(id.data() + id.size() / 2, number);
  return id;
}

cluster_facts::cluster_facts(const exchange& x) {
  const broker_list all = x.node().brokers();
  const std::size_t listener = x.settings().listener;
  cluster_id = all.cluster_id;
  why_no_transactions = all.no_transactions;
  for (const broker& member : all.members) {
    const auto id = static_cast<std::int32_t>(member.number);
    if (member.is_standby && member.number != all.self) continue;  // clients may not reach its site
    if (member.votes) replicas.push_back(id);
    if (member.votes) (member.linked ? in_sync : offline).push_back(id);
    // Java's admin client waits a minute for a listed broker that is down, and Flink with it.
    const bool is_listed = x.client.is_java ? member.linked : !member.is_gone;
    // The members may not have heard of this node's address yet.
    if (member.number == all.self) {
      brokers.push_back(address_of(member, x.settings().advertised));
    } else if (is_listed && listener < member.addresses.size()) {
      brokers.push_back(address_of(member, member.addresses[listener]));
    } else {
      continue;
    }
    if (member.number == all.coordinator && member.linked) coordinator = brokers.back();
  }
  why_no_coordinator = "no leader is known: a majority of the nodes must be up and connected";
  if (!all.unsupported.empty()) {
    coordinator = {};
    why_no_coordinator = all.unsupported;
    log_warning(log_component::gateway).sparsely().say("{}", all.unsupported);
  } else if (all.leader != 0 && !x.service().draining) {
    // Every node serves records, so one without the leader's address can name itself.
    leader = coordinator.id >= 0 ? coordinator.id : static_cast<std::int32_t>(all.self);
    why_no_coordinator = "the coordinator is down, or has no address for this listener (--kafka)";
  }
}

void send_command(exchange& x, const v1::KafkaCommand& c, std::int32_t timeout_ms,
                  completion<v1::KafkaAnswer> done) {
  const std::string body = c.SerializeAsString();
  x.write({.what = proto::op::kafka{body}}, timeout_ms,
          [done = std::move(done)](outcome<append_receipt> got) {
            if (auto* const failed = std::get_if<failure>(&got)) return done(std::move(*failed));
            v1::KafkaAnswer answer;
            if (answer.ParseFromString(std::get<append_receipt>(got).answer)) return done(answer);
            done(failure{errc::outcome_unknown, "the leader's answer is malformed"});
          });
}

namespace {

// When aiokafka hears that it is no member, it commits its offsets with generation -1, and only
// then joins again. After a recovery that has kept 100 of the 120 records that it has read, it
// would commit 120, and skip 20 new records. An operator's reset is the same request, so only the
// connection tells them apart. The coordinator marks the refusals that count with the member's id.
void note_membership(session& client, const v1::GroupCall& call, const v1::GroupAnswer& answer) {
  if (answer.member().empty() || call.check_commit().transactional()) return;
  if (answer.error() == v1::GROUP_UNKNOWN_MEMBER ||
      answer.error() == v1::GROUP_ILLEGAL_GENERATION) {
    client.group_to_rejoin = call.group();
  } else if (call.has_join() && answer.error() == v1::GROUP_OK &&
             client.group_to_rejoin == call.group()) {
    client.group_to_rejoin.reset();
  }
}

bool is_stale_commit(const session& client, const v1::GroupCall& call) {
  return call.has_check_commit() && !call.check_commit().transactional() && call.generation() < 0 &&
         client.group_to_rejoin == call.group();
}

}  // namespace

void ask_coordinator(exchange& x, v1::GroupCall call,
                     const std::function<void(error_code, const v1::GroupAnswer&)>& done,
                     std::chrono::milliseconds wait) {
  const error_code refused = call.has_list() ? error_code::none : check_group(x, call.group());
  if (refused != error_code::none) return done(refused, {});
  if (is_stale_commit(x.client, call))
    return done(static_cast<error_code>(v1::GROUP_UNKNOWN_MEMBER), {});
  call.set_subject(x.who.id());
  const auto sent = std::make_shared<const v1::GroupCall>(std::move(call));
  x.coordinate(sent, wait, [&x, done, sent](const outcome<group_answer>& got) {
    // Every call expects no_coordinator, and looks for the coordinator again.
    if (const auto* const failed = std::get_if<failure>(&got))
      return done(failed->denied ? error_code::group_forbidden : error_code::no_coordinator, {});
    const v1::GroupAnswer& answer = *std::get<group_answer>(got);
    constexpr std::uint64_t k_row_bytes = 256;
    const int rows = answer.groups_size() + answer.generation().members_size();
    if (!x.memory()->grow(answer.ByteSizeLong() + k_row_bytes * static_cast<std::uint64_t>(rows)))
      return done(error_code::no_coordinator, {});
    note_membership(x.client, *sent, answer);
    done(static_cast<error_code>(answer.error()), answer);
  });
}

}  // namespace cairn::net::kafka
