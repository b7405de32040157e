// Kafka clients connect to the addresses that members advertise, whichever node they were given.
// So a wrong address looks like a node that is down.
#include "apps/backup/kafka.hpp"
#include "apps/doctor/doctor.hpp"
#include "net/explain/human.hpp"
#include "net/outbound/url.hpp"
#include "proto/cluster_version.hpp"
#include "proto/topic_policy.hpp"
#include "proto/topics.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <map>

namespace cairn::console {

namespace {

using cli::listed_member;

bool is_local_address(const std::string& address) {
  const auto url = net::outbound::parse_url("http://" + address);
  return url && url->is_loopback();
}

// Only a note: it is normal while the port is turned on, one node after the other.
void check_listener_counts(const std::vector<listed_member>& members, std::size_t most,
                           std::vector<finding>& into) {
  std::vector<std::string> fewer;
  for (const auto& one : members) {
    if (one.kafka.size() < most) fewer.push_back(one.id);
  }
  if (fewer.empty()) return;
  into.push_back({"kafka", weight::note,
                  fmt::format("{} is missing on {}. Kafka clients cannot use all nodes.",
                              most == 1 ? "The Kafka port" : "A Kafka listener", names_text(fewer)),
                  "Give all nodes the same number of --kafka."});
}

// Only a note: containers on one machine may publish their ports on its loopback address.
void check_local_addresses(const std::vector<listed_member>& members, std::vector<finding>& into) {
  std::vector<std::string> local;
  for (const auto& one : members) {
    if (one.kafka.empty() || is_local_address(one.peer)) continue;
    if (std::ranges::all_of(one.kafka, is_local_address)) local.push_back(one.id);
  }
  if (local.empty()) return;
  into.push_back({"kafka", weight::note,
                  fmt::format("Kafka clients are told a loopback address for {}, which other "
                              "machines cannot reach.",
                              names_text(local)),
                  "Check --kafka and --kafka-advertise."});
}

void check_shared_addresses(const std::vector<listed_member>& members, std::vector<finding>& into) {
  std::map<std::string, std::vector<std::string>> users;
  for (const auto& one : members) {
    for (const auto& address : one.kafka) {
      auto& nodes = users[address];
      if (nodes.empty() || nodes.back() != one.id) nodes.push_back(one.id);
    }
  }
  for (const auto& [address, nodes] : users) {
    if (nodes.size() < 2) continue;
    into.push_back(
        {"kafka", weight::bad,
         fmt::format("Kafka clients are told the same address for {}: {}.", names_text(nodes),
                     address),
         "A consumer group must reach its coordinator: give each node its own --kafka-advertise."});
  }
}

}  // namespace

// The list is by id, so partition 0 comes before the others.
status dormant_topics::take(const proto::backup_page& page) {
  backup::saved_kafka kafka;
  if (auto taken = kafka.take(page); !taken) return taken;
  for (const proto::saved_stream& s : page.streams) {
    const auto row = kafka.topics.find(s.id);
    if (row != kafka.topics.end() && s.settings.compact == 0 &&
        proto::has_policy(&row->second, "compact"))
      bytes_[s.name] = 0;
    if (row != kafka.topics.end() && !row->second.compresses()) {
      const std::string_view codec = proto::stored_setting(&row->second, "compression.type");
      if (!codec.empty() && codec != "producer" && codec != "uncompressed") codecs_[s.name] = codec;
    }
    const auto topic = bytes_.find(std::string(first_partition_of(s.name)));
    if (topic != bytes_.end()) topic->second += s.bytes;
  }
  return {};
}

void dormant_topics::report(bool spared, std::vector<finding>& into) const {
  for (const auto& [stream, bytes] : bytes_) {
    into.push_back(
        {"compaction", weight::note,
         fmt::format("Topic '{}' has cleanup.policy=compact, but is not compacted. It holds {}.",
                     proto::topic_of_stream(stream), bytes_text(bytes)),
         spared ? fmt::format(
                      "It was created before the cluster supported compaction, so it keeps all "
                      "records. Without 'delete' in its policy, it is exempt from the cluster's "
                      "retention, so it can fill the disks. "
                      "To compact it, finish the upgrade, and PATCH the stream '{}' with "
                      "{{\"compact\":true}}.",
                      stream)
                : "The nodes' retention deletes its records until the upgrade is finished. After "
                  "that, it can fill the disks."});
  }
  for (const auto& [stream, codec] : codecs_) {
    into.push_back(
        {"kafka", weight::note,
         fmt::format(
             "Topic '{}' has compression.type={}, but is fetched uncompressed, because that "
             "was set or restored before cluster version {}.",
             proto::topic_of_stream(stream), codec, proto::k_cluster_version_fetch_codecs),
         "If all its consumers support the codec, finish the upgrade, and set compression.type to "
         "producer and back."});
  }
}

void check_kafka_addresses(const std::vector<listed_member>& members, std::vector<finding>& into) {
  std::size_t most = 0;
  for (const auto& member : members)
    most = std::max(most, member.kafka.size());
  if (most == 0) return;
  const std::size_t before = into.size();
  check_listener_counts(members, most, into);
  check_local_addresses(members, into);
  check_shared_addresses(members, into);
  if (into.size() == before)
    into.push_back({"kafka", weight::good, "Every node has its own address for Kafka clients."});
}

}  // namespace cairn::console
