// The ids of Kafka topics across breaks. Pure. See docs/internals/kafka.md.
//
// A topic's id has two halves: a checksum of the id of the cluster that created it, and the id that
// its first stream showed in that cluster. A break changes both sources, so it stores the old ones.
#pragma once

#include "proto/cairn/v1/break.pb.h"
#include "storage/base/topic.hpp"

namespace cairn::proto {

/// What a break stores, so that the topics of `old_cluster` with stored ids up to `last_id` keep
/// their ids in `new_cluster`. `before` is the old cluster's row.
[[nodiscard]] inline v1::TopicIds topic_ids_after(const v1::BreaksRow& before,
                                                  std::string_view old_cluster,
                                                  std::uint64_t last_id,
                                                  std::string_view new_cluster) {
  v1::TopicIds ids;
  if (before.topic_ids().holder() == cluster_half(old_cluster)) ids = before.topic_ids();
  ids.set_holder(cluster_half(new_cluster));
  v1::TopicIds::Origin& origin = *ids.add_origins();
  origin.set_last_id(last_id);
  origin.set_cluster(cluster_half(old_cluster));
  origin.set_added(before.added());
  return ids;
}

/// Nothing if the stream with this stored id was created after the last break.
[[nodiscard]] inline std::optional<kept_topic_id> kept_id_of(const v1::TopicIds& ids,
                                                             std::uint64_t stored_id) {
  for (const v1::TopicIds::Origin& origin : ids.origins()) {
    if (stored_id <= origin.last_id())
      return kept_topic_id{ids.holder(), origin.cluster(), stored_id + origin.added()};
  }
  return std::nullopt;
}

/// The stored id of the stream whose kept id has this `number`, or 0. Numbers are unique, because
/// neither stored ids nor what is added to them fall from one cluster to the next.
[[nodiscard]] inline std::uint64_t stored_id_of_kept(const v1::TopicIds& ids,
                                                     std::uint64_t number) {
  for (const v1::TopicIds::Origin& origin : ids.origins()) {
    if (number > origin.added() && number - origin.added() <= origin.last_id())
      return number - origin.added();
  }
  return 0;
}

}  // namespace cairn::proto
