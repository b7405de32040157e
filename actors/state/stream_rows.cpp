// Saves and restores the state as rows. See docs/formats/streams.md.
#include "actors/state/group_table.hpp"
#include "actors/state/log_cursor_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/subscription_table.hpp"
#include "actors/state/topic_table.hpp"
#include "proto/cairn/v1/state.pb.h"

#include <fmt/format.h>

namespace cairn::actors {
namespace {

void put_settings(std::string& to, const stream_settings& settings) {
  for (const stream_setting& setting : k_stream_settings)
    put_numbers(to, settings.*setting.value);
}

stream_settings take_settings(varint_reader& from) {
  stream_settings settings;
  for (const stream_setting& setting : k_stream_settings)
    settings.*setting.value = std::min(from.number(), k_setting_max);
  return settings;
}

void put_stream(std::string& to, const stream_state::stream& s) {
  put_text(to, s.name);
  put_numbers(to, s.next_offset, s.total_bytes, s.last_position, s.created_ms, s.last_append_ms);
  if (!s.limited && !s.durable) return;
  put_settings(to, s.settings());
  const storage::run_floor floor = s.limited ? s.limited->floor : storage::run_floor{};
  put_numbers(to, floor.offset, floor.bytes, floor.time_ms);
}

}  // namespace

state_rows stream_state::take_changes(bool all) {
  state_rows rows;
  std::string value;
  put_numbers(value, applied_.entry.index.value(), applied_.entry.term.value(),
              applied_.next_position.value(), applied_.timestamp_ms,
              applied_.first_position.value(), last_stream_id_, last_cursor_row_, streams_max_,
              settled_ms_, control_ms_, ahead_since_ms_, last_expiry_ms_[0], last_expiry_ms_[1],
              last_expiry_ms_[2], event_bytes_);
  put_numbers(value, term_start_ms_);
  for (const auto& [prefix, settings] : defaults_) {
    put_text(value, prefix);
    put_settings(value, settings);
  }
  rows.add(row_kind::log, 0, value);
  if (rules_ >= proto::k_cluster_version_safeguards) {
    v1::RulesRow row;
    row.set_cluster_version(static_cast<std::uint32_t>(rules_));
    rows.add(row_subkind::rules, 0, row.SerializeAsString());
    v1::TimeJumpsRow jumps;
    for (const auto& [since_ms, until_ms] : ahead_before_) {
      auto* const stretch = jumps.add_stretches();
      stretch->set_since_ms(since_ms);
      stretch->set_until_ms(until_ms);
    }
    jumps.set_leapt_to_ms(leapt_to_ms_);
    rows.add(row_subkind::time_jumps, 0, jumps.SerializeAsString());
  }
  identities_.take_changes(rows, all);
  subscriptions_->take_changes(rows, all);
  log_cursors_->take_changes(rows, all);
  topics_->take_changes(rows, all);
  groups_->take_changes(rows, all);
  take_held(rows, all);
  for (row_owners* const owners : {&stream_owners_, &cursor_owners_, &defaults_owners_})
    owners->take_changes(rows, all);

  if (all) {
    changed_streams_.clear();
    changed_cursors_.clear();
    for (const stream* s : ordered_)
      changed_streams_.push_back(s->id);
    for (const auto& known : cursors_)
      changed_cursors_[known.second.row] = &known;
  }
  for (const std::uint64_t id : std::exchange(changed_streams_, {})) {
    value.clear();
    if (const auto found = by_id_.find(id); found != by_id_.end()) {
      put_stream(value, *found->second);
      if (found->second->durable) put_durable(value, *found->second->durable);
      found->second->changed = false;
    }
    rows.add(row_kind::stream, id, value);
  }
  for (const auto& [row, known] : std::exchange(changed_cursors_, {})) {
    value.clear();
    if (known != nullptr) {
      put_numbers(value, known->first.first, known->second.offset.value());
      put_text(value, known->first.second);
    }
    rows.add(row_kind::cursor, row, value);
  }
  return rows;
}

void stream_state::restore_stream(std::uint64_t id, varint_reader& from) {
  const std::string_view name = from.text();
  std::unique_ptr<stream>& s = by_id_[id];
  if (!s) {  // all but the default stream
    s = std::make_unique<stream>();
    s->name = name;
    s->id = id;
    if (!by_name_.insert(s.get()).second) return from.fail();
  }
  from.numbers(s->next_offset, s->total_bytes, s->last_position, s->created_ms, s->last_append_ms);
  if (std::min(s->created_ms, s->last_append_ms) < 0 ||
      std::max(s->created_ms, s->last_append_ms) > unix_ms{k_setting_max})
    return from.fail();
  if (from.empty()) return;
  s->limited = std::make_unique<stream::limits>();
  s->limited->settings = take_settings(from);
  from.numbers(s->limited->floor.offset, s->limited->floor.bytes, s->limited->floor.time_ms);
  if (!from.empty()) restore_durable(*s, from);
  queue_expiry(*s, expiry_of(*s));
}

bool stream_state::restore_shares(row_subkind subkind, std::uint64_t number,
                                  const std::string& body, varint_reader& from) {
  for (row_owners* const owners : {&stream_owners_, &cursor_owners_, &defaults_owners_}) {
    if (owners->restore(subkind, number, body, from)) return true;
  }
  return identities_.restore(subkind, number, body, from);
}

status stream_state::restore_other(std::uint64_t number, varint_reader& from) {
  const auto newer = [](std::string_view what, std::uint64_t which) {
    return error{
        errc::unsupported,
        fmt::format("cannot load {} {}: a newer version of Cairn wrote it; upgrade this node", what,
                    which)};
  };
  const auto subkind = static_cast<row_subkind>(number % (1U << k_row_subkind_bits));
  const std::string body(from.text());
  if (subkind == row_subkind::rules) {
    v1::RulesRow row;
    if (!row.ParseFromString(body)) from.fail();
    rules_ = std::max<std::uint64_t>(rules_, row.cluster_version());
    if (rules_ > proto::k_cluster_version_max) return newer("a state of cluster version", rules_);
  } else if (subkind == row_subkind::time_jumps) {
    v1::TimeJumpsRow jumps;
    if (!jumps.ParseFromString(body)) from.fail();
    for (const auto& stretch : jumps.stretches())
      ahead_before_.emplace_back(stretch.since_ms(), stretch.until_ms());
    leapt_to_ms_ = jumps.leapt_to_ms();
  } else if (const std::uint64_t row = number >> k_row_subkind_bits;
             !restore_shares(subkind, row, body, from) &&
             !subscriptions_->restore(subkind, row, body, from) &&
             !log_cursors_->restore(subkind, row, body, from) &&
             !topics_->restore(subkind, row, body, from) &&
             !groups_->restore(subkind, row, body, from)) {
    return newer("a row of subkind", static_cast<unsigned>(subkind));
  }
  return from.ok() && from.empty() ? status() : error{errc::corruption, "malformed row"};
}

status stream_state::restore(std::uint64_t key, std::string_view value) {
  const auto kind = static_cast<row_kind>(key % (1U << k_row_kind_bits));
  const std::uint64_t number = key >> k_row_kind_bits;
  varint_reader from(value);
  if (kind == row_kind::other) return restore_other(number, from);
  if (kind == row_kind::log) {
    from.numbers(applied_.entry.index, applied_.entry.term, applied_.next_position,
                 applied_.timestamp_ms, applied_.first_position, last_stream_id_, last_cursor_row_,
                 streams_max_, settled_ms_, control_ms_, ahead_since_ms_, last_expiry_ms_[0],
                 last_expiry_ms_[1], last_expiry_ms_[2], event_bytes_);
    term_start_ms_ = static_cast<unix_ms>(std::min(from.number(), k_setting_max));
    while (!from.empty()) {
      const std::string_view prefix = from.text();
      defaults_.emplace(prefix, take_settings(from));
    }
  } else if (kind == row_kind::stream) {
    restore_stream(number, from);
  } else if (kind == row_kind::held) {
    restore_held(number, from);
  } else if (kind == row_kind::cursor) {
    const std::uint64_t id = from.number();
    const record_offset offset(from.number());
    cursors_.emplace(cursor_map::key_type(id, from.text()), cursor{number, offset});
  } else {
    identities_.restore(kind, number, from);
  }
  return from.ok() && from.empty() ? status() : error{errc::corruption, "malformed row"};
}

void stream_state::finish_restore() {
  // Sorting first is several times faster than inserting in any order.
  std::vector<std::pair<std::string_view, const stream*>> sorted;
  sorted.reserve(by_id_.size());
  for (const auto& [id, s] : by_id_)
    sorted.emplace_back(s->name, s.get());
  std::sort(sorted.begin(), sorted.end());
  ordered_.clear();
  for (const auto& [name, s] : sorted)
    ordered_.insert(ordered_.end(), s);
  for (const auto& [key, known] : cursors_) {
    const auto found = by_id_.find(key.first);
    if (found == by_id_.end()) continue;
    ++found->second->cursor_count;
    stream_cursor_shares_.add(subject_in(key.first, cursor_owners_.of(known.row)));
    found->second->importing |= key.second.starts_with(proto::k_restore_mark);
  }
  identities_.use_rules(rules_);
  identities_.finish_restore();
  subscriptions_->finish_restore(*this);
  finish_restore_groups();
}

}  // namespace cairn::actors
