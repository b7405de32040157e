// What a rule knows about the write that it applies, and where its results go.
#pragma once

#include "actors/state/rules/state_tables.hpp"

namespace cairn::actors {

/// The result of applying one entry.
struct applied_entry {
  std::vector<append_outcome> outcomes;  ///< one for each write, without ids
  std::vector<storage::run> runs;
  std::vector<std::size_t>
      changed;                   ///< std::hash of the names of changed streams and subscriptions
  std::uint64_t void_bytes = 0;  ///< bytes of the entry that no reader will ever need
  /// False: all its runs are live for as long as stream_state::deaths() stays the same.
  bool may_expire = false;
};

struct write_step {
  const raft::entry& entry;
  applied_entry& out;
  std::vector<proto::command>& write;       ///< not empty; only an append has several parts
  std::vector<const stream_row*>& targets;  ///< of an append's parts; null: missing
  std::uint64_t position = 0;
  byte_span bytes{};

  [[nodiscard]] subject_id subject() const { return write[0].subject; }
  /// Makes the readers that wait for this stream look again.
  void wake(std::string_view stream) const {
    out.changed.push_back(std::hash<std::string_view>{}(stream));
  }
};

[[nodiscard]] inline append_outcome missing_stream(std::string_view name) {
  return {.code = errc::not_found, .detail = fmt::format("stream '{}' does not exist", name)};
}

}  // namespace cairn::actors
