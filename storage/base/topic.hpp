// Kafka topics as streams, and the reads about topics and consumer groups. Partition 0 of the topic
// T is the stream T, and partition N is the stream T~N. See docs/internals/adr/0080-kafka.md.
#pragma once

#include "storage/base/answer_memory.hpp"
#include "storage/base/checksum.hpp"
#include "storage/base/consumer_queries.hpp"
#include "storage/base/stream.hpp"

#include <algorithm>
#include <vector>

namespace cairn {

namespace v1 {
class StoredGroups;
class StoredTransactions;
class TopicRow;
}  // namespace v1

inline constexpr std::uint32_t k_partitions_max = 10'000;
inline constexpr char k_partition_mark = '~';

/// The first half of the ids of the topics that this cluster creates.
[[nodiscard]] inline std::uint64_t cluster_half(std::string_view cluster_id) {
  return checksum64(as_byte_span(cluster_id));
}

/// The id that a topic has kept from a replaced cluster. See proto/topic_ids.hpp.
struct kept_topic_id {
  std::uint64_t holder = 0;   ///< it is valid only in the cluster with this cluster_half()
  std::uint64_t cluster = 0;  ///< its first half
  std::uint64_t number = 0;   ///< its second half
};

[[nodiscard]] inline std::string partition_stream(std::string_view first, std::uint32_t partition) {
  std::string name(first);
  if (partition != 0) name += k_partition_mark + std::to_string(partition);
  return name;
}

/// T for a name that partition_stream() makes of T, and any other name unchanged.
[[nodiscard]] inline std::string_view first_partition_of(std::string_view stream) {
  const std::size_t mark = stream.rfind(k_partition_mark);
  if (mark == std::string_view::npos) return stream;
  static_assert(k_partitions_max == 10'000, "a number has up to four digits");
  const std::string_view number = stream.substr(mark + 1);
  const bool fits = !number.empty() && number.size() <= 4 && number.front() != '0' &&
                    std::ranges::all_of(number, [](char c) { return c >= '0' && c <= '9'; });
  return fits ? stream.substr(0, mark) : stream;
}

/// T for the prefix `T~`, which stands for a whole topic. Empty for any other prefix.
[[nodiscard]] inline std::string_view topic_of_prefix(std::string_view prefix) {
  return prefix.substr(0, prefix.ends_with(k_partition_mark) ? prefix.size() - 1 : 0);
}

/// What the prefix of a subscription, of a read of the log or of its cursor selects: for `T~` all
/// partitions of T, and else the names that start with it.
[[nodiscard]] inline bool prefix_selects(std::string_view prefix, std::string_view stream) {
  const std::string_view topic = topic_of_prefix(prefix);
  return topic.empty() ? stream.starts_with(prefix) : first_partition_of(stream) == topic;
}

/// What all names that the prefix selects start with.
[[nodiscard]] inline std::string_view stem_of_prefix(std::string_view prefix) {
  return prefix.ends_with(k_partition_mark) ? topic_of_prefix(prefix) : prefix;
}

struct topic_info {
  std::string stream{};  ///< of partition 0
  std::uint64_t id = 0;  ///< of that stream; see break_table
  std::uint32_t partitions = 1;
  stream_settings settings{};
  std::shared_ptr<const v1::TopicRow> row{};  ///< null: no Kafka client has created or changed it
  // These two are about `stream` alone, which may also be a later partition.
  bool is_unfinished = false;                    ///< a restore or an undo is still filling it
  std::optional<record_offset> lowest_offset{};  ///< nothing: only a stream_query can tell

  std::optional<kept_topic_id> kept_id{};

  /// The two halves of the id that Kafka clients of this cluster see.
  [[nodiscard]] std::pair<std::uint64_t, std::uint64_t> id_in(std::string_view cluster_id) const {
    const std::uint64_t own = cluster_half(cluster_id);
    if (kept_id && kept_id->holder == own) return {kept_id->cluster, kept_id->number};
    return {own, id};
  }
};

struct topics_reply {
  std::vector<topic_info> topics{};
  std::string resume_after{};  ///< not empty: some are left out
};

/// The streams whose names Kafka allows. If there are more than
/// k_streams_max, only those with a row, and no more than k_topics_max of them.
struct topics_query {
  using reply = topics_reply;
  static constexpr std::size_t k_streams_max = 50'000;
  static constexpr std::size_t k_topics_max = 200'000;
  std::shared_ptr<const consumer_page::filter> shown{};  ///< called on any thread; null: all
  std::shared_ptr<answer_memory> memory{};  ///< overloaded if it refuses; null: not counted
  bool operator==(const topics_query&) const = default;
};

struct groups_reply {
  std::shared_ptr<const v1::StoredGroups> kafka_groups{};  ///< not null
};

/// Consumer groups as they are stored, by id. `page.shown` is asked
/// about each stream, and about the proto::permission_of_group() of each listed group.
struct groups_query {
  using reply = groups_reply;
  enum class depth : std::uint8_t {
    names,    ///< without members and offsets
    offsets,  ///< without members
    lag,      ///< everything, but the protocols of members
  };
  std::string id{};  ///< empty: all. Else the reply has this group, even if it is not stored
  /// With `id`: the streams whose offsets are wanted. Nothing: those that the group has committed.
  std::optional<std::vector<std::string>> streams{};
  depth wanted = depth::lag;
  consumer_page page{};
  bool with_uncommitted = false;  ///< with depth::lag: also the other partitions of its topics
  bool with_texts = true;         ///< of the offsets
  std::shared_ptr<answer_memory> memory{};  ///< overloaded if it refuses; null: not counted
  bool operator==(const groups_query&) const = default;
};

struct transactions_reply {
  std::shared_ptr<const v1::StoredTransactions> list{};  ///< not null
};

/// Transactional ids, by id. `page.shown` is asked about each partition's stream, and about the
/// proto::permission_of_transaction() of each id.
struct transactions_query {
  using reply = transactions_reply;
  std::string id{};  ///< not empty: only this one, if it is known
  /// Not empty: all open transactions with records in this stream, whatever `page` says. Each has
  /// only this partition. not_found: there is no such stream.
  std::string stream{};
  bool only_open = false;   ///< and the oldest first
  bool with_parts = false;  ///< partitions and groups
  consumer_page page{};
  std::shared_ptr<answer_memory> memory{};  ///< overloaded if it refuses; null: not counted
  bool operator==(const transactions_query&) const = default;
};

}  // namespace cairn
