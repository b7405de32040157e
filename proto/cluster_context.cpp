#include "proto/cluster_context.hpp"

#include "proto/cluster_wire.hpp"
#include "storage/base/invalid.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <limits>

namespace cairn::proto {

namespace wire {

void to_wire(const cluster_member& from, cairn::v1::ClusterMember& to) {
  to.set_number(from.number);
  to.set_node_id(from.node_id);
  to.set_data_id(from.data_id);
  to.set_peer(from.peer);
  to.set_http(from.http);
  to.set_grpc(from.grpc);
  to.set_zone(from.zone);
  to.set_standby(from.standby);
  for (const auto& address : from.kafka)
    to.add_kafka(address);
  if (!from.flags) return;
  for (const cluster_setting& setting : k_cluster_settings)
    to.mutable_flags()->add_values(from.flags->values.*setting.value);
  to.mutable_flags()->set_given(from.flags->given);
  to.mutable_flags()->set_has_bucket(from.flags->has_bucket);
}

void to_wire(const cluster_context& from, cairn::v1::ClusterContext& to) {
  to.set_cluster_id(from.cluster_id);
  to.set_next_number(from.next_number);
  if (from.version > k_cluster_version_first) to.set_version(from.version);
  for (const auto& member : from.members)
    to_wire(member, *to.add_members());
}

cluster_member from_wire(const cairn::v1::ClusterMember& from) {
  std::optional<member_flags> flags;
  if (from.flags().values_size() >= int{k_first_cluster_settings}) {
    flags = member_flags{{}, from.flags().given(), from.flags().has_bucket()};
    int number = 0;
    for (const cluster_setting& setting : k_cluster_settings) {
      if (number == from.flags().values_size()) break;
      flags->values.*setting.value = std::min(from.flags().values(number++), setting.most);
    }
  }
  return {.number = from.number(),
          .node_id = from.node_id(),
          .data_id = from.data_id(),
          .peer = from.peer(),
          .http = from.http(),
          .grpc = from.grpc(),
          .zone = from.zone(),
          .kafka = {from.kafka().begin(), from.kafka().end()},
          .flags = flags,
          .standby = from.standby()};
}

result<cluster_context> from_wire(const cairn::v1::ClusterContext& from) {
  if (static_cast<std::size_t>(from.members_size()) > k_context_members_max)
    return invalid("{} members, at most {}", from.members_size(), k_context_members_max);
  cluster_context context{
      .cluster_id = from.cluster_id(), .next_number = from.next_number(), .members = {}};
  context.version = std::max(from.version(), k_cluster_version_first);
  for (const auto& member : from.members())
    context.members.push_back(from_wire(member));
  if (auto valid = validate(context); !valid) return valid.error();
  return context;
}

bool parse(byte_span bytes, google::protobuf::MessageLite& message) {
  if (bytes.size() > static_cast<std::size_t>(std::numeric_limits<int>::max())) return false;
  return message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

status check_text(std::string_view field, std::string_view text, std::size_t most, bool needed) {
  const auto wrong = [&](std::string_view what) { return invalid("{} {}", field, what); };
  if (needed && text.empty()) return wrong("is missing");
  if (text.size() > most) return wrong(fmt::format("has {} bytes, at most {}", text.size(), most));
  const bool control = std::any_of(text.begin(), text.end(), [](char c) {
    return static_cast<unsigned char>(c) < 0x20 || c == 0x7f;
  });
  if (control) return wrong("has a control character");
  return {};
}

}  // namespace wire

const cluster_member* cluster_context::by_number(std::uint64_t number) const {
  const auto found = std::find_if(members.begin(), members.end(),
                                  [&](const auto& member) { return member.number == number; });
  return found == members.end() ? nullptr : &*found;
}

status validate(const cluster_member& member) {
  using wire::check_text;
  if (auto ok = check_text("node_id", member.node_id, k_node_id_bytes_max, true); !ok) return ok;
  const auto in_member = [&](const status& checked) {
    return invalid("member {}: {}", member.node_id, checked.error().detail);
  };
  for (const auto& checked : {check_text("data_id", member.data_id, k_id_bytes_max, true),
                              check_text("peer", member.peer, k_address_bytes_max, true),
                              check_text("http", member.http, k_address_bytes_max, false),
                              check_text("grpc", member.grpc, k_address_bytes_max, false),
                              check_text("zone", member.zone, k_zone_bytes_max, false)}) {
    if (!checked) return in_member(checked);
  }
  if (member.kafka.size() > k_kafka_listeners_max) {
    return in_member(
        invalid("kafka has {} addresses, at most {}", member.kafka.size(), k_kafka_listeners_max));
  }
  for (const auto& address : member.kafka) {
    const auto checked = check_text("kafka", address, k_kafka_address_bytes_max, true);
    if (!checked) return in_member(checked);
  }
  return {};
}

status validate(const cluster_context& context) {
  auto id = wire::check_text("cluster_id", context.cluster_id, k_id_bytes_max, true);
  if (!id) return id;
  if (context.members.size() > k_context_members_max)
    return invalid("{} members, at most {}", context.members.size(), k_context_members_max);
  std::uint64_t last = 0;
  for (const auto& member : context.members) {
    if (auto valid = validate(member); !valid) return valid;
    if (member.number <= last || member.number >= context.next_number)
      return invalid("member {}: number {} is not between {} and {}", member.node_id, member.number,
                     last, context.next_number);
    last = member.number;
  }
  return {};
}

shared_bytes encode(const cluster_context& context) {
  cairn::v1::ClusterContext message;
  wire::to_wire(context, message);
  return shared_bytes::from(message.SerializeAsString());
}

result<cluster_context> decode_cluster_context(byte_span bytes) {
  cairn::v1::ClusterContext message;
  if (!wire::parse(bytes, message)) return invalid("not a ClusterContext");
  return wire::from_wire(message);
}

}  // namespace cairn::proto
