#include "apps/sim/model/model.hpp"

#include "actors/state/streams/log_control.hpp"
#include "actors/state/streams/stream_ids.hpp"
#include "apps/sim/model/names.hpp"
#include "apps/sim/model/records.hpp"
#include "proto/backup_page.hpp"
#include "storage/base/topic.hpp"

#include <algorithm>

namespace cairn::sim {

model::model() {
  open(k_default_stream, 0);
}

model::stream& model::open(std::string_view name, unix_ms time_ms) {
  const auto [known, added] = ids_.try_emplace(std::string(name), last_id_ + 1);
  if (added) streams_[++last_id_].active_ms = time_ms;
  return streams_[known->second];
}

void model::apply(const raft::entry& e) {
  applied_ = e.index;
  if (std::exchange(term_, e.term) != e.term) term_start_ms_ = e.timestamp_ms;
  if (e.kind == raft::entry_kind::control) {
    const actors::log_control control = actors::decode_control(e).value();
    rules_ = std::max(rules_, control.rules);
    first_position_ = std::max(first_position_, control.begin.value());
    settled_ms_ = std::max(settled_ms_, std::min(control.settled_ms, e.timestamp_ms));
    for (const auto& [name, id] : ids_)
      expire(streams_[id]);
  }
  std::uint64_t position = e.base_offset.value();
  std::vector<proto::command> write;
  for (byte_span rest = e.payload.span(); e.record_count > 0 && proto::next_write(rest, write);) {
    if (observer_ != nullptr) observer_->before_write(write[0], position);
    follow_counting(position);
    if (write[0].is<proto::op::trim>()) {
      manage(write[0], e.timestamp_ms);
    } else if (const auto* call = write[0].as<proto::op::transaction>()) {
      transactions_.apply(call->body, e, position, ids_);
    } else if (std::ranges::count(k_durable_names, write[0].stream) > 0) {
      apply_durable(write[0], position, e.timestamp_ms);
    } else if (write[0].is<proto::op::kafka>() || !write[0].transaction.empty() ||
               std::ranges::count(k_topic_names, first_partition_of(write[0].stream)) > 0) {
      apply_kafka(write[0], position, e.timestamp_ms);
    } else if (write[0].is<proto::op::append>()) {
      append(write, position, e.timestamp_ms);
    } else if (const auto* restore = write[0].as<proto::op::restore>()) {
      // Our restores only open this stream, or skip ids.
      const auto seed = checksum64(restore->page, static_cast<std::uint64_t>(e.timestamp_ms));
      if (proto::decode_page({nullptr, restore->page})->step == proto::restore_step::open) {
        open(k_stalled_copy, e.timestamp_ms);
      } else if (rules_ >= proto::k_cluster_version_safeguards) {
        last_id_ = actors::after_id_gap(last_id_, seed);
      }
    } else {
      manage(write[0], e.timestamp_ms);
    }
    if (observer_ != nullptr) observer_->after_write(position);
    for (const proto::command& part : write)
      position += part.positions();
  }
}

bool model::misses(const proto::command& c) const {
  const auto found = ids_.find(std::string(c.stream));
  const std::uint64_t id = found == ids_.end() ? 0 : found->second;
  return c.only_if.stream_id.value_or(id) != id ||
         (c.expected && c.expected->value() != (id == 0 ? 0 : streams_.at(id).records.size()));
}

// Our clients use identities only in streams that are never deleted, and never skip a number.
void model::append(const std::vector<proto::command>& write, std::uint64_t position,
                   unix_ms time_ms) {
  const auto& who = write[0].identity;
  if (who && keys_.contains(who->hash)) return;
  if (who && producers_.contains(who->hash) &&
      producers_[who->hash] >= std::pair(who->epoch, who->seq))
    return;
  const bool missed =
      std::ranges::any_of(write, [this](const proto::command& part) { return misses(part); });
  if (!missed && std::ranges::any_of(write, &proto::command::stripped)) return;
  if (const auto dead = ids_.find(std::string(k_dead_stream));
      write[0].stream == k_dead_stream && dead != ids_.end()) {
    const std::uint64_t limit = streams_[dead->second].settings.max_record_bytes;
    if (limit != 0 && proto::largest_record_bytes(write[0].body().records) > limit) return;
  }
  if (const stream* const s = find(std::string(write[0].stream)); s && s->settings.compact != 0) {
    proto::record_view first;  // all records of our batches have a key, or none has
    if (proto::batch_reader(write[0].body().records).next(first) && !first.key) return;
  }
  const bool takes_key =
      rules_ < proto::k_cluster_version_safeguards ||
      std::ranges::any_of(write, [](const proto::command& part) { return part.body().count > 0; });
  if (who && !who->producer && takes_key) keys_.insert(who->hash);
  if (missed) return;
  if (who && who->producer) producers_[who->hash] = {who->epoch, who->seq};
  for (const proto::command& part : write) {
    if (part.body().records.empty()) {
      ++position;
      continue;
    }
    stream& s = open(part.stream, time_ms);
    s.fates.add(s.records.size(), part.body().records, false);
    for (const std::uint64_t value : decode_records(part.body().records)) {
      s.records.push_back({std::string(part.stream), s.records.size(), position++, value, time_ms});
      if (part.stream != k_dead_stream) by_value_[value] = s.records.back();
      s.active_ms = time_ms;
      expire(s);
    }
  }
}

void model::manage(const proto::command& c, unix_ms time_ms) {
  if (ids_.contains(std::string(c.stream)) == c.is<proto::op::create>() || misses(c)) return;
  stream& s = open(c.stream, time_ms);
  s.configured = applied_;
  const settings_change change = c.settings();
  for (std::size_t i = 0; i < change.size(); ++i) {
    if (change[i]) s.settings.*k_stream_settings[i].value = *change[i];
  }
  if (const auto* trim = c.as<proto::op::trim>(); trim && trim->before_offset <= s.records.size())
    s.own_lowest = std::max(s.own_lowest, trim->before_offset);
  expire(s);
  const auto* const due = c.as<proto::op::expire>();
  const bool idle = due != nullptr && s.settings.expire_ms != 0 &&
                    static_cast<std::uint64_t>(s.active_ms) + s.settings.expire_ms <= due->time_ms;
  if (!c.is<proto::op::remove>() && !idle) return;
  s.lowest = s.records.size();
  ids_.erase(std::string(c.stream));
}

void model::follow_counting(std::uint64_t position) {
  const auto found = foreseen_.extract(position);
  if (found.empty()) return;
  const counting& now = found.mapped();
  for (auto& [id, s] : streams_) {
    s.is_counted = now.streams.contains(id);
    if (id != now.stream_id) continue;
    s.own_lowest = std::max(s.own_lowest, now.before_offset);
    expire(s);
  }
}

void model::expire(stream& s) const {
  const stream_settings& keep = s.settings;
  const bool is_spared = s.cleanup_policy.empty() ? keep.compact != 0
                                                  : s.cleanup_policy == "compact" &&
                                                        rules_ >= proto::k_cluster_version_settings;
  for (; s.own_lowest < s.records.size(); ++s.own_lowest) {
    const model_record& oldest = s.records[s.own_lowest];
    const bool too_many = !s.is_counted && keep.retention_records != 0 &&
                          s.records.size() - s.own_lowest > keep.retention_records;
    const bool too_old = keep.retention_ms != 0 &&
                         settled_ms_ - oldest.time_ms > static_cast<unix_ms>(keep.retention_ms);
    if (!too_many && !too_old) break;
  }
  s.lowest = std::max({s.lowest, s.own_lowest, is_spared ? 0 : s.offset_at(first_position_)});
}

const model::stream* model::find(std::uint64_t id) const {
  const auto found = streams_.find(id);
  return found == streams_.end() ? nullptr : &found->second;
}

const model::stream* model::find(const std::string& name) const {
  const auto found = ids_.find(name);
  return found == ids_.end() ? nullptr : find(found->second);
}

const model_record* model::find_value(std::uint64_t value) const {
  const auto found = by_value_.find(value);
  return found == by_value_.end() ? nullptr : &found->second;
}

bool model::has_live(std::uint64_t begin, std::uint64_t end, bool or_gap) const {
  return std::ranges::any_of(streams_, [&](const auto& one) {
    const auto live = std::span(one.second.records).subspan(one.second.lowest);
    auto first = std::ranges::lower_bound(live, begin, {}, &model_record::position);
    while (!or_gap && first != live.end() && one.second.fates.is_dead(first->offset))
      ++first;
    return first != live.end() && first->position < end;
  });
}

std::vector<model_record> model::live_records() const {
  std::vector<model_record> live;
  for (const auto& [id, s] : streams_)
    live.insert(live.end(), s.records.begin() + static_cast<std::ptrdiff_t>(s.lowest),
                s.records.end());
  std::ranges::sort(live, {}, &model_record::position);
  return live;
}

}  // namespace cairn::sim
