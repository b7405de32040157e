// Saves and restores the state as rows. See docs/internals/formats/streams.md.
#include "actors/state/kafka/group_table.hpp"
#include "actors/state/kafka/journal_table.hpp"
#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/streams/log_cursor_table.hpp"
#include "actors/state/streams/topic_table.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "proto/cairn/v1/state.pb.h"

#include <fmt/format.h>

namespace cairn::actors {
namespace {

void put_settings(std::string& to, const stream_settings& settings) {
  for (const stream_setting& setting : k_first_settings)
    put_numbers(to, settings.*setting.value);
}

stream_settings take_settings(varint_reader& from) {
  stream_settings settings;
  for (const stream_setting& setting : k_first_settings)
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

auto stream_state::tables() {
  return std::to_array<state_table*>(
      {&identities_, log_cursors_.get(), topics_.get(), groups_.get(), transactions_.get(),
       history_.get(), &settings_, &times_, &producers_, &steps_, &stream_owners_, &cursor_owners_,
       &defaults_owners_, compaction_.get(), journal_.get(), subscriptions_.get()});
}

void stream_state::put_head(state_rows& to) const {
  std::string value;
  put_numbers(value, applied_.entry.index.value(), applied_.entry.term.value(),
              applied_.next_position.value(), applied_.timestamp_ms,
              applied_.first_position.value(), last_stream_id_, last_cursor_row_, streams_max_,
              settled_ms_, control_ms_, ahead_since_ms_, last_expiry_ms_[0], last_expiry_ms_[1],
              last_expiry_ms_[2], event_bytes_);
  put_numbers(value, term_start_ms_);
  v1::LaterDefaultsRow later;
  for (const auto& [prefix, settings] : defaults_) {
    put_text(value, prefix);
    put_settings(value, settings);
    if (!has_later_settings(settings)) continue;
    v1::LaterDefaultsRow::Prefix& saved = *later.add_prefixes();
    saved.set_prefix(prefix);
    for (const stream_setting& one : k_later_settings)
      saved.add_settings(settings.*one.value);
  }
  to.add(row_kind::log, 0, value);
  if (rules_ >= proto::k_cluster_version_gaps || !later.prefixes().empty())
    to.add(row_subkind::later_defaults, 0, later.SerializeAsString());
  if (rules_ >= proto::k_cluster_version_safeguards) {
    v1::RulesRow row;
    row.set_cluster_version(static_cast<std::uint32_t>(rules_));
    to.add(row_subkind::rules, 0, row.SerializeAsString());
    v1::TimeJumpsRow jumps;
    for (const auto& [since_ms, until_ms] : ahead_before_) {
      auto* const stretch = jumps.add_stretches();
      stretch->set_since_ms(since_ms);
      stretch->set_until_ms(until_ms);
    }
    jumps.set_leapt_to_ms(leapt_to_ms_);
    to.add(row_subkind::time_jumps, 0, jumps.SerializeAsString());
  }
}

void stream_state::take_streams(state_rows& to) {
  std::string value;
  const auto put = [&](std::uint64_t id, stream* s) {
    value.clear();
    if (s != nullptr) {
      put_stream(value, *s);
      if (s->durable) put_durable(value, *s->durable);
      s->changed = false;
    }
    to.add(row_kind::stream, id, value);
  };
  // In three loops, so that the streams of a batch wait for the memory together.
  while (!changed_streams_.empty() && !to.is_full()) {
    constexpr std::size_t k_batch = 32;
    const auto ids =
        std::span(changed_streams_).last(std::min({k_batch, changed_streams_.size(), to.room}));
    std::array<const std::unique_ptr<stream>*, k_batch> found{};
    for (std::size_t i = 0; i < ids.size(); ++i)
      __builtin_prefetch(found[i] = by_id_.find(ids[i]));
    for (std::size_t i = 0; i < ids.size(); ++i) {
      if (found[i] != nullptr) prefetch_object(**found[i]);
    }
    for (std::size_t i = 0; i < ids.size(); ++i)
      put(ids[i], found[i] == nullptr ? nullptr : found[i]->get());
    changed_streams_.resize(changed_streams_.size() - ids.size());
  }
  stream_sweep_.take(by_id_, to, [&](std::uint64_t id) { put(id, lookup(id)); });
}

void stream_state::take_cursors(state_rows& to) {
  std::string value;
  const auto put = [&](std::uint64_t row, const cursor_map::value_type* known) {
    value.clear();
    if (known != nullptr) {
      put_numbers(value, known->first.first, known->second.offset.value());
      put_text(value, known->first.second);
    }
    to.add(row_kind::cursor, row, value);
  };
  take_changed(changed_cursors_, to, [&](const auto& change) { put(change.first, change.second); });
  cursor_sweep_.take(cursors_, to, [&](const auto& known) { put(known.second.row, &known); });
}

void stream_state::take_slice(state_rows& to) {
  for (state_table* const table : tables()) {
    if (table != subscriptions_.get()) table->take_slice(to);
  }
  take_held(to);
  take_streams(to);
  take_cursors(to);
  subscriptions_->take_slice(to);  // last, because it looks at all subscriptions
}

void stream_state::mark_all_changed() {
  for (state_table* const table : tables())
    table->mark_all_changed();
  changed_held_.clear();
  changed_cursors_.clear();
  changed_streams_.clear();  // the sweep resets their flags
  held_sweep_.start();
  cursor_sweep_.start();
  stream_sweep_.start();
}

state_rows stream_state::take_changes(bool all) {
  if (all) mark_all_changed();
  state_rows rows;
  put_head(rows);
  for (const state_table* const table : tables())
    table->put_head(rows);
  take_slice(rows);
  return rows;
}

void stream_state::restore_stream(std::uint64_t id, varint_reader& from) {
  const std::string_view name = from.text();
  stream* s = lookup(id);
  if (s == nullptr) {  // all but the default stream
    s = restored_.emplace_back(std::make_unique<stream>()).get();
    s->name = name;
    s->id = id;
  }
  from.numbers(s->next_offset, s->total_bytes, s->last_position, s->created_ms, s->last_append_ms);
  if (std::min(s->created_ms, s->last_append_ms) < 0 ||
      std::max(s->created_ms, s->last_append_ms) > unix_ms{k_setting_max})
    return from.fail();
  if (from.empty()) return;
  keep_settings(*s, take_settings(from));
  from.numbers(s->limited->floor.offset, s->limited->floor.bytes, s->limited->floor.time_ms);
  if (!from.empty()) restore_durable(*s, from);
  queue_expiry(*s, expiry_of(*s));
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
  } else if (subkind == row_subkind::later_defaults) {
    v1::LaterDefaultsRow later;
    if (!later.ParseFromString(body)) from.fail();
    for (const auto& saved : later.prefixes()) {
      if (const auto known = defaults_.find(saved.prefix()); known != defaults_.end())
        known->second = with_later_settings(known->second, saved.settings());
    }
  } else if (std::ranges::none_of(tables(), [&](state_table* table) {
               return table->restore(subkind, number >> k_row_subkind_bits, body, from);
             })) {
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
      const stream_settings settings = take_settings(from);
      defaults_.emplace(prefix, settings);
      may_limit_records_ |= settings.max_record_bytes != 0;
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

// Rows come in no useful order, and each insertion would wait for the memory several times. So each
// index is built in its own order.
status stream_state::index_restored() {
  std::vector<numbered<stream>> all(restored_.size());
  const auto number = [&](auto entry_of) {
    std::ranges::transform(restored_, all.begin(), entry_of);
  };
  stream* const first = lookup(k_default_stream);
  by_name_.erase(first->name);
  number([](auto& s) { return numbered<stream>{by_name::hash(s->name), s.get()}; });
  if (!by_name_.load(all) || !by_name_.insert(first))
    return error{errc::corruption, "two streams have the same name"};

  ordered_.erase(first);
  number([](auto& s) { return numbered<stream>{0, s.get()}; });  // in the order of their memory
  ordered_.load(all);
  ordered_.insert(first);

  number([](auto& s) {
    stream* const released = s.release();
    return numbered<stream>{released->id, released};
  });
  restored_ = decltype(restored_)();
  sort_by_number(std::span(all));
  for (const auto& [id, s] : all)
    by_id_[id].reset(s);
  CAIRN_CHECK(by_id_.size() == ordered_.size(), "the row of a stream was loaded twice");
  return {};
}

status stream_state::finish_restore() {
  if (auto indexed = index_restored(); !indexed) return indexed;
  compaction_->finish_restore(
      [this](auto id, const auto& all) { keep_settings(*by_id_.at(id), all); });
  applied_.dead_below = topics_->dead_below(applied_.first_position);
  for (const auto& [key, known] : cursors_) {
    stream* const s = lookup(key.first);
    if (s == nullptr) continue;
    ++s->cursor_count;
    stream_cursor_shares_.add(subject_in(key.first, cursor_owners_.of(known.row)));
    s->importing |= key.second.starts_with(proto::k_restore_mark);
  }
  identities_.use_rules(rules_);
  identities_.finish_restore();
  finish_restore_groups();
  transactions_->finish_restore();
  journal_->finish_restore();
  subscriptions_->finish_restore(*this);
  return {};
}

}  // namespace cairn::actors
