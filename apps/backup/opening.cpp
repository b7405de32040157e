#include "apps/backup/opening.hpp"

#include "apps/backup/page_sender.hpp"
#include "proto/cairn/v1/cluster_backup.pb.h"
#include "storage/base/topic.hpp"

namespace cairn::backup {
namespace {

/// The streams that keep their ids, or the others, in the order in which they are created. Only
/// where ids are kept, and the plan fits one command, may other streams come between the partitions
/// of a topic.
std::vector<std::uint64_t> opening_order(const restore_plan& plan, std::uint64_t last_id,
                                         bool keeps_id) {
  // Every cluster has the stream 'default', with the same id.
  const auto can_keep = [&](std::uint64_t id) {
    return id > last_id || plan.streams.at(id).name == k_default_stream;
  };
  std::vector<std::uint64_t> order;
  std::set<std::uint64_t> partitions;
  for (const auto& [first, ids] : plan.topics) {
    partitions.insert(ids.begin(), ids.end());
    const auto [low, high] = std::ranges::minmax(ids);
    const bool fits = high - low < ids.size() || plan.streams.size() <= k_partitions_max;
    if (keeps_id == (fits && std::ranges::all_of(ids, can_keep)))
      order.insert(order.end(), ids.begin(), ids.end());
  }
  for (const auto& [id, s] : plan.streams) {
    if (!partitions.contains(id) && keeps_id == can_keep(id)) order.push_back(id);
  }
  if (keeps_id) std::ranges::sort(order);
  return order;
}

// A command never ends inside a topic, so no client sees a topic with too few partitions.
status open_in_order(const cluster_access& cluster, const restore_plan& plan, const opening& how,
                     const std::vector<std::uint64_t>& order) {
  std::unordered_map<std::uint64_t, std::uint64_t> first_of;
  for (const auto& [first, ids] : plan.topics) {
    for (const std::uint64_t id : ids)
      first_of[id] = first;
  }
  page_sender to(cluster, proto::restore_step::open, how.sending);
  std::vector<proto::saved_stream> streams;
  v1::SavedKafka topics;
  std::set<std::uint64_t> awaited;  // partitions of `topics`
  for (const std::uint64_t id : order) {
    streams.push_back({plan.streams.at(id), id, {}, {{how.mark_for(id), {}}}});
    if (const auto first = first_of.find(id); first != first_of.end() && !awaited.contains(id)) {
      const std::vector<std::uint64_t>& ids = plan.topics.at(first->second);
      awaited.insert(ids.begin(), ids.end());
      v1::SavedKafka::Topic& topic = *topics.add_topics();
      topic.set_stream_id(first->second);
      *topic.mutable_row() = plan.kafka.topics.at(first->second);
    }
    awaited.erase(id);
    if (!awaited.empty()) continue;
    if (auto sent = to.add(std::exchange(streams, {}), topics); !sent) return sent;
    topics.Clear();
  }
  CAIRN_CHECK(streams.empty(), "{} partitions of a topic are not opened", awaited.size());
  return to.finish();
}

}  // namespace

// Streams that can keep their ids are created first, so that no other stream takes those ids.
status open_streams(const cluster_access& cluster, const restore_plan& plan, const opening& how) {
  proto::backup_page settings = plan.cluster;
  settings.step = proto::restore_step::cluster;
  if (!how.takes_limit) settings.streams_max = 0;
  if (plan.breaks.added() != 0 && how.last_id <= 1) {  // else the ids of other streams would change
    v1::SavedCluster around;
    around.mutable_breaks()->set_added(plan.breaks.added());
    proto::attach(settings, around);
  }
  for (const bool keeps_id : {true, false}) {
    settings.last_stream_id = keeps_id ? 0 : plan.cluster.last_stream_id;
    if (auto sent = cluster.write(proto::encode_page(settings)); !sent) return sent;
    if (auto sent = open_in_order(cluster, plan, how, opening_order(plan, how.last_id, keeps_id));
        !sent)
      return sent;
  }
  return {};
}

}  // namespace cairn::backup
