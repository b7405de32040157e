// Where the records of a copy come from: a backup, a removal or Kafka. A source has its own stream
// ids, which the writer translates to those of the cluster.
#pragma once

#include "apps/copy/cluster_access.hpp"
#include "apps/copy/mark.hpp"
#include "apps/copy/report.hpp"
#include "proto/cairn/v1/kafka_backup.pb.h"
#include "proto/cairn/v1/undo.pb.h"

#include <map>
#include <unordered_map>

namespace cairn::copying {

struct kafka_names {
  name_set topics;  ///< the streams of their first partitions
  name_set groups;  ///< the names of their cursors, which are safe to print

  [[nodiscard]] bool empty() const { return topics.empty() && groups.empty(); }
};

/// With the stream ids of the source. One thread.
struct saved_kafka {
  std::map<std::uint64_t, v1::TopicRow> topics;
  std::map<std::string, v1::SavedKafka::Group> groups;  ///< each has offsets

  [[nodiscard]] bool empty() const { return topics.empty() && groups.empty(); }
  /// Adds what is attached to a page with streams, if anything. corruption.
  status take(const proto::backup_page& page);
  /// @pre the two are about different streams.
  void add(saved_kafka other);
  /// Keeps only what belongs to these streams.
  void keep(const std::function<bool(std::uint64_t)>& stream);
  /// `name_of` is empty for a stream that does not count.
  [[nodiscard]] kafka_names names(const std::function<std::string(std::uint64_t)>& name_of) const;
};

/// The ids of each topic's streams, by the id of the first, and in the order of their numbers.
using topic_streams = std::map<std::uint64_t, std::vector<std::uint64_t>>;

/// The streams as the finished copy will have them.
struct copy_contents {
  std::map<std::uint64_t, proto::saved_stream> streams;  ///< by id
  saved_kafka kafka;                                     ///< only of `streams`
  topic_streams topics;                                  ///< the same as in `kafka`
  bool has_transactions = false;                         ///< their cluster has had some
};

/// What the cluster has under the names of a source's streams.
struct destination {
  struct stream {
    std::uint64_t id = 0;  ///< in the cluster; 0: no stream has the name
    log_range bounds{};
    std::uint64_t bytes = 0;
    unix_ms created_ms = 0;
    bool is_ours = false;  ///< it has the source's mark
  };
  std::unordered_map<std::uint64_t, stream> streams;  ///< by the source's id
  std::uint64_t end_position = 0;
  std::uint64_t last_id = 0;
  unix_ms log_ms = 0;
  bool has_begun = false;  ///< some stream is ours

  [[nodiscard]] stream of(std::uint64_t id) const {
    const auto found = streams.find(id);
    return found == streams.end() ? stream() : found->second;
  }
};

/// All that the writer and the guards know about the nature of a source.
struct source_traits {
  std::string prefix{};        ///< of all its names
  bool repeats = false;        ///< each reading gives the same runs, also in a later attempt
  bool grows = false;          ///< a later attempt may find more records
  bool reads_cluster = false;  ///< it shares the writer's connection, so no page is sent meanwhile
  bool finishes_whole_topics = false;  ///< in one command; no other id lies between theirs
  bool has_future_times = false;       ///< the cluster lowers those, so times are not compared
  bool must_fit = false;  ///< refuse it even if it would only fill a disk, or displace itself
  std::string_view refusal = "nothing was restored";  ///< starts a guard's error before any change
  std::optional<std::uint64_t> bytes_max{};           ///< of all its records, if that is known
  std::uint64_t subscription_rows = 0;                ///< that it brings back
  /// By stream: bytes that the cluster frees when the copy is opened.
  std::map<std::uint64_t, std::uint64_t> replaced_bytes{};
};

class writer;
using run_handler = std::function<status(proto::saved_run&)>;

/// The writer calls these on its caller's thread. They may block, and an error ends the step.
class copy_source {
public:
  virtual ~copy_source() = default;

  [[nodiscard]] virtual source_traits traits() const = 0;
  /// Always the same object. Streams may be left out before the first run, but none added.
  [[nodiscard]] virtual const copy_contents& contents() const = 0;
  [[nodiscard]] virtual copy_mark mark_for(std::uint64_t id) const = 0;
  /// Passes on the runs and gaps of each stream in order, from its end in `there` or earlier. A
  /// source that repeats begins at the stream's start. Changes nothing.
  virtual status scan(const destination& there, pacer& pace, const run_handler& take) = 0;
  /// Passes the same runs to writer::add(), and applies the source's own rules on the way.
  virtual status read(writer& to) = 0;

  /// Sees each page of each list of the cluster's streams.
  virtual void note_list(const proto::backup_page& /*page*/, bool /*is_first*/) {}
  /// The last call while the copy can still be resumed.
  virtual status before_finish() { return {}; }
  /// What subscriptions have not finished in this stream. Null: it is not known.
  [[nodiscard]] virtual const v1::SavedPlaces::Stream* places_of(std::uint64_t /*id*/) const {
    return nullptr;
  }
};

}  // namespace cairn::copying
