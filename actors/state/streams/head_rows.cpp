#include "actors/state/streams/head_rows.hpp"

#include "proto/cairn/v1/compaction.pb.h"
#include "proto/cairn/v1/state.pb.h"

namespace cairn::actors {

void head_rows::put_head(state_rows& to) const {
  const applied_point& applied = streams_.applied();
  const retention_clock::times& time = streams_.clock().known();
  std::string value;
  put_numbers(value, applied.entry.index.value(), applied.entry.term.value(),
              applied.next_position.value(), applied.timestamp_ms, applied.first_position.value(),
              streams_.last_id_, cursors_.last_row_, streams_.streams_max_, time.settled_ms,
              time.control_ms, time.ahead_since_ms, time.last_expiry_ms[0], time.last_expiry_ms[1],
              time.last_expiry_ms[2], streams_.event_bytes_);
  put_numbers(value, time.term_start_ms);
  v1::LaterDefaultsRow later;
  for (const auto& [prefix, settings] : defaults_.all()) {
    put_text(value, prefix);
    put_first_settings(value, settings);
    if (!has_later_settings(settings)) continue;
    v1::LaterDefaultsRow::Prefix& saved = *later.add_prefixes();
    saved.set_prefix(prefix);
    for (const stream_setting& one : listed_settings(settings, k_first_settings.size()))
      saved.add_settings(settings.*one.value);
  }
  to.add(row_kind::log, 0, value);
  if (streams_.rules_ >= proto::k_cluster_version_gaps || !later.prefixes().empty())
    to.add(row_subkind::later_defaults, 0, later.SerializeAsString());
  if (streams_.rules_ >= proto::k_cluster_version_safeguards) {
    v1::RulesRow row;
    row.set_cluster_version(static_cast<std::uint32_t>(streams_.rules_));
    to.add(row_subkind::rules, 0, row.SerializeAsString());
    v1::TimeJumpsRow jumps;
    for (const auto& [since_ms, until_ms] : time.ahead_before) {
      auto* const stretch = jumps.add_stretches();
      stretch->set_since_ms(since_ms);
      stretch->set_until_ms(until_ms);
    }
    jumps.set_leapt_to_ms(time.leapt_to_ms);
    to.add(row_subkind::time_jumps, 0, jumps.SerializeAsString());
  }
}

bool head_rows::restore_log(varint_reader from) {
  applied_point& applied = streams_.applied_;
  retention_clock::times& time = streams_.clock_.known_;
  from.numbers(applied.entry.index, applied.entry.term, applied.next_position, applied.timestamp_ms,
               applied.first_position, streams_.last_id_, cursors_.last_row_, streams_.streams_max_,
               time.settled_ms, time.control_ms, time.ahead_since_ms, time.last_expiry_ms[0],
               time.last_expiry_ms[1], time.last_expiry_ms[2], streams_.event_bytes_);
  time.term_start_ms = static_cast<unix_ms>(std::min(from.number(), k_setting_max));
  while (!from.empty()) {
    const std::string_view prefix = from.text();
    defaults_.put(prefix, take_first_settings(from));
  }
  return from.ok();
}

bool head_rows::restore(row_type type, std::uint64_t /*number*/, std::string_view body) {
  if (type == row_kind::log) return restore_log(varint_reader(body));
  if (type == row_subkind::rules) {
    v1::RulesRow row;
    if (!parse_row(body, row)) return false;
    streams_.rules_ = std::max<std::uint64_t>(streams_.rules_, row.cluster_version());
  } else if (type == row_subkind::time_jumps) {
    v1::TimeJumpsRow jumps;
    if (!parse_row(body, jumps)) return false;
    retention_clock::times& time = streams_.clock_.known_;
    for (const auto& stretch : jumps.stretches())
      time.ahead_before.emplace_back(stretch.since_ms(), stretch.until_ms());
    time.leapt_to_ms = jumps.leapt_to_ms();
  } else {
    v1::LaterDefaultsRow later;
    if (!parse_row(body, later)) return false;
    for (const auto& saved : later.prefixes()) {
      if (const auto known = defaults_.all().find(saved.prefix()); known != defaults_.all().end())
        defaults_.put(saved.prefix(), with_later_settings(known->second, saved.settings()));
    }
  }
  return true;
}

}  // namespace cairn::actors
