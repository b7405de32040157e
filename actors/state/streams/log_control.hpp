// Control entries: the leader's decisions about retention and rules.
// docs/internals/formats/segment.md has the layout.
#pragma once

#include "actors/raft/types.hpp"
#include "proto/cluster_version.hpp"
#include "storage/base/varint.hpp"

#include <optional>

namespace cairn::actors {

struct log_control {
  record_offset begin;      ///< records below this position have expired, except in spared topics
  unix_ms settled_ms = 0;   ///< the time for retention by age, see log_clock::settled()
  std::uint64_t rules = 0;  ///< raises stream_table::rules() to this cluster version; 0: no change
  std::string removals{};   ///< a v1::RemovalControl, from k_cluster_version_undo
};

[[nodiscard]] inline shared_bytes encode_control(const log_control& control) {
  std::string bytes;
  put_numbers(bytes, control.begin.value(), control.settled_ms);
  if (control.rules != 0 || !control.removals.empty()) put_numbers(bytes, control.rules);
  if (!control.removals.empty()) put_text(bytes, control.removals);
  return shared_bytes::from(std::move(bytes));
}

/// Nothing if the entry is malformed, or asks for rules that this program does not know.
[[nodiscard]] inline std::optional<log_control> decode_control(const raft::entry& e) {
  varint_reader from(e.payload.text());
  log_control control;
  from.numbers(control.begin, control.settled_ms);
  if (!from.empty()) control.rules = from.number();
  if (!from.empty()) control.removals = from.text();
  if (control.rules > proto::k_cluster_version_max) return std::nullopt;
  if (!from.ok() || !from.empty() || control.begin > e.base_offset || control.settled_ms < 0)
    return std::nullopt;
  return control;
}

/// The last entry that a state includes.
struct applied_point {
  raft::log_position entry;
  record_offset next_position;
  unix_ms timestamp_ms = 0;
  record_offset first_position;  ///< see log_control::begin
  record_offset dead_below{};    ///< see stream_state
  // The last two for files, which also hold what can be undone. See removal_table.
  record_offset expired_below{};
  record_offset kept_below{};
};

}  // namespace cairn::actors
