// The format of the logs in tests/data/state_logs: a sequence of steps, each a tag and varints.
#pragma once

#include "actors/state/stream_state.hpp"

#include <cstdlib>
#include <fstream>

namespace cairn::testing {

enum class log_step : std::uint8_t {
  start = 0,   ///< of another log: its name, and identity_limits
  limits = 1,  ///< of transactions, rounds and the journal
  entry = 2,   ///< the next one; its index and position follow from the last
};

inline void put_log_start(std::string& to, std::string_view name,
                          const actors::identity_limits& most) {
  put_numbers(to, log_step::start);
  put_text(to, name);
  put_numbers(to, most.guaranteed_ms, most.keys_max, most.producers_max, most.kept_longer,
              most.key_age_ms_max, most.fences_max);
}

/// Reads what follows the name.
[[nodiscard]] inline actors::identity_limits take_identity_limits(varint_reader& from) {
  actors::identity_limits most;
  from.numbers(most.guaranteed_ms, most.keys_max, most.producers_max, most.kept_longer,
               most.key_age_ms_max, most.fences_max);
  return most;
}

inline void put_log_entry(std::string& to, const raft::entry& e,
                          const actors::applied_point& last) {
  put_numbers(to, log_step::entry, e.term.value(), e.kind, e.record_count,
              e.timestamp_ms - last.timestamp_ms);
  put_text(to, e.payload.text());
}

/// Reads what follows the tag.
[[nodiscard]] inline raft::entry take_log_entry(varint_reader& from,
                                                const actors::applied_point& last) {
  raft::entry e;
  from.numbers(e.term, e.kind, e.record_count, e.timestamp_ms);
  e.index = last.entry.index.next();
  e.base_offset = last.next_position;
  e.timestamp_ms += last.timestamp_ms;
  e.payload = shared_bytes::from(std::string(from.text()));
  return e;
}

/// If CAIRN_RECORD_LOGS names a file, appends a test's log to it. Only for the newest version.
class log_recorder {
public:
  explicit log_recorder(const actors::identity_limits& limits) : limits_(limits) {}
  log_recorder(log_recorder&&) = delete;
  ~log_recorder() {
    if (path_ == nullptr || rules_ != proto::k_cluster_version_max) return;
    static std::size_t logs = 0;
    std::string start;
    put_log_start(start, 'v' + std::to_string(rules_) + '.' + std::to_string(++logs), limits_);
    std::ofstream(path_, std::ios::binary | std::ios::app) << start << entries_;
  }

  /// Call it before `state` applies the entry.
  void add(const raft::entry& e, const actors::stream_state& state) {
    if (path_ == nullptr) return;
    put_log_entry(entries_, e, state.applied());
    rules_ = state.rules();
  }

private:
  const char* path_ = std::getenv("CAIRN_RECORD_LOGS");
  actors::identity_limits limits_;
  std::uint64_t rules_ = 0;
  std::string entries_;
};

}  // namespace cairn::testing
