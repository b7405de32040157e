// The node that the application runs on, and what its clients have been told.
#pragma once

#include "actors/streams/read/stream_reader.hpp"
#include "apps/sim/cluster/lone_node.hpp"

namespace cairn::sim {

/// The streams that it may use. The first three are the partitions of a topic.
inline const std::array<std::string, 4> k_site_streams{"orders", "orders~1", "orders~2", "jobs"};

/// Each record has a value of its own. A way back may replace `node`.
struct site {
  struct record {
    std::string stream;
    std::uint64_t offset = 0;
    std::uint64_t position = 0;
    std::string value;  ///< empty: a deletion or a trim
    bool deletes = false;
  };
  /// What a recovery or a restore turns back together with the log.
  struct promises {
    std::map<std::string, std::vector<std::string>> appended;  ///< by stream, in order
    std::set<std::string> finished;                            ///< by the worker
  };

  site(std::uint64_t seed, counters& to);

  [[nodiscard]] actors::read_outcome read(const read_request& request) const;
  append_outcome write(const proto::command& c) const;
  append_outcome send(const v1::ConsumerCommand& c) const;
  append_outcome send(const v1::KafkaCommand& c) const;
  /// Appends `count` new values with the conditions or the identity of `c`.
  append_outcome append(proto::command c, std::uint32_t count);
  /// Those of a page of this stream, or of the log.
  [[nodiscard]] static std::vector<record> records_in(const records_reply& page,
                                                      const std::string& stream = {});
  /// All that are live. None if the stream is missing.
  [[nodiscard]] std::vector<record> records_of(const std::string& stream) const;
  [[nodiscard]] const std::string& any_stream() { return k_site_streams.at(random.below(4)); }
  /// Keeps the first.
  void fail(std::string why);

  testing::sim_random random;
  counters& counts;
  std::unique_ptr<lone_node> node;
  promises told;
  std::uint64_t last_value = 0;
  std::string failure;
};

}  // namespace cairn::sim
