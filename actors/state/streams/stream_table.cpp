#include "actors/state/streams/stream_table.hpp"

#include <fmt/format.h>

namespace cairn::actors {

stream_table::stream_table(table_list& tables)
    : state_table(tables, {}, {row_kind::stream}),
      owners_(tables, row_subkind::stream_owner, state_part::streams, "streams"),
      topics_(tables),
      steps_(tables),
      forks_(tables, index_),
      expiries_(tables, index_, clock_) {
  add(k_default_stream, k_no_subject);
}

bool stream_table::is_used() const {
  if (size() != last_id_) return true;
  for (const stream_row* const s : index_.ordered()) {
    if (s->next_offset != 0 && !s->name.starts_with('_')) return true;
  }
  return false;
}

append_outcome stream_table::too_many_streams() const {
  return {
      .code = errc::too_many_streams,
      .detail = fmt::format(
          "the cluster allows {} streams; delete some, or raise streams_max with PUT /v1/limits",
          streams_max_)};
}

std::optional<append_outcome> stream_table::refuse(subject_id who, std::uint64_t more,
                                                   std::uint64_t used) const {
  if (more > 0 && used + more > streams_max_) return too_many_streams();
  return over_share(owners_.shares(), who, more, name_count(), streams_max_);
}

storage::run_floor stream_table::floor_of(const stream_row& s) const {
  const std::uint64_t position =
      topics_.spared_from(s.id).value_or(applied_.first_position.value());
  if (!s.limited) return {.position = position};
  const stream_settings& keep = s.settings();
  const storage::run_floor& floor = s.limited->floor;
  const std::uint64_t time_ms = std::max(floor.time_ms, clock_.oldest_kept_ms(keep.retention_ms));
  if (s.limited->is_counted) return {floor.offset, floor.bytes, time_ms, position};
  const floor_steps::lag* const lag = keep.retention_bytes == 0 ? nullptr : steps_.find(s.id);
  const std::uint64_t bytes =
      lag != nullptr ? lag->kept_bytes : all_but(s.total_bytes, keep.retention_bytes);
  return {.offset = std::max(floor.offset, all_but(s.next_offset, keep.retention_records)),
          .bytes = std::max(floor.bytes, bytes),
          .time_ms = time_ms,
          .position = position};
}

storage::run_floor stream_table::floor_of_events() const {
  return {.bytes = all_but(event_bytes_, k_event_bytes_max),
          .time_ms = all_but(static_cast<std::uint64_t>(applied_.timestamp_ms), k_event_age_ms),
          .position = applied_.first_position.value()};
}

topic_info stream_table::topic_of(const stream_row& first) const {
  topic_info topic{first.name, first.id, 1, first.settings(), topics_.find(first.id)};
  if (topic.row) topic.partitions = topic.row->partitions();
  topic.is_unfinished = first.importing;
  if (const auto floor = floor_of(first); floor == storage::run_floor{.offset = floor.offset})
    topic.lowest_offset = record_offset(floor.offset);
  return topic;
}

std::vector<const stream_row*> stream_table::partitions_of(const stream_row& first) const {
  std::vector<const stream_row*> all;
  for (std::uint32_t i = 0; i < topics_.partitions_of(first.id); ++i) {
    if (const stream_row* const s = find(partition_stream(first.name, i))) all.push_back(s);
  }
  return all;
}

const v1::TopicRow* stream_table::topic_row_of(const stream_row& s) const {
  if (topics_.all().empty()) return nullptr;
  const std::string_view name = first_partition_of(s.name);
  const stream_row* const first = name.size() == s.name.size() ? &s : find(name);
  return first == nullptr ? nullptr : topics_.find(first->id).get();
}

void stream_table::begin_entry(const raft::entry& e) {
  if (applied_.entry.index == log_index{})
    edit(*find(k_default_stream)).created_ms = e.timestamp_ms;
  clock_.note_entry(e, applied_, rules_);
  applied_.entry = e.position();
  applied_.next_position = e.next_offset();
  applied_.timestamp_ms = e.timestamp_ms;
  steps_.advance(e.timestamp_ms);
}

void stream_table::end_entry(record_offset expired_below, record_offset kept_from) {
  const record_offset before =
      std::exchange(applied_.dead_below, topics_.dead_below(applied_.first_position));
  applied_.expired_below = expired_below;
  const record_offset kept_before =
      std::exchange(applied_.kept_below, std::min(applied_.dead_below, kept_from));
  CAIRN_CHECK(applied_.dead_below >= before && applied_.kept_below >= kept_before,
              "entry {} revives records", applied_.entry.index.value());
}

void stream_table::follow(const log_control& control) {
  const bool spared_before = rules_ >= proto::k_cluster_version_settings;
  rules_ = std::max(rules_, control.rules);
  if (!spared_before && rules_ >= proto::k_cluster_version_settings) {
    for (const auto& [id, row] : topic_table::by_stream_id(topics_.all())) {
      if (proto::is_compact_only(*row)) put_topic(id, *row);
    }
  }
  applied_.first_position = std::max(applied_.first_position, control.begin);
  clock_.follow(control, applied_.timestamp_ms, rules_);
}

stream_row& stream_table::add(std::string_view name, subject_id owner, std::uint64_t reserved_id) {
  CAIRN_CHECK(reserved_id <= last_id_, "stream id {} is not reserved", reserved_id);
  stream_row& s = index_.add(reserved_id != 0 ? reserved_id : ++last_id_, name);
  s.created_ms = applied_.timestamp_ms;
  owners_.set(s.id, owner);
  return s;
}

void stream_table::keep_settings(stream_row& s, const stream_settings& settings) {
  s.ensure_limits().settings = shared_settings_.share(settings);
  index_.measure(s);
  may_limit_records_ |= settings.max_record_bytes != 0;
  may_have_retention_ |= has_retention(settings);
}

bool stream_table::configure(const stream_row& s, const stream_settings& settings) {
  if (settings == s.settings()) return false;
  if (settings.retention_bytes != s.settings().retention_bytes) steps_.remove(s.id);
  edit(s).ensure_limits().floor = floor_of(s);  // a longer retention must not revive records
  keep_settings(edit(s), settings);
  expiries_.follow(s);
  watch_age(s);
  return true;
}

void stream_table::watch_age(const stream_row& s) {
  const auto age_ms = static_cast<unix_ms>(s.settings().retention_ms);
  if (age_ms != 0 && s.next_offset != 0) clock_.watch(s.last_append_ms, age_ms);
}

void stream_table::watch_size(const stream_row& s, std::uint64_t total_bytes) {
  const std::uint64_t limit = s.settings().retention_bytes;
  if (all_but(total_bytes, limit) == 0 || rules_ < proto::k_cluster_version_gaps) return;
  if (topic_row_of(s) != nullptr)
    steps_.raise(s.id, all_but(s.total_bytes, limit), total_bytes - limit, applied_.timestamp_ms);
}

void stream_table::erase(const stream_row& s) {
  topics_.remove(s.id);
  steps_.remove(s.id);
  for (const std::uint64_t id : forks_.remove(s, rules_))
    owners_.set(id, k_no_subject);
  expiries_.remove(s);
  index_.erase(s);
}

void stream_table::put_topic(std::uint64_t stream_id, v1::TopicRow row) {
  row.clear_spared();
  const stream_row* const first = find(stream_id);
  const bool spares = first != nullptr && rules_ >= proto::k_cluster_version_settings &&
                      proto::is_compact_only(row);
  for (std::uint32_t i = 0; spares && i < row.partitions(); ++i) {
    const stream_row* const s = find(partition_stream(first->name, i));
    if (s == nullptr) continue;
    v1::TopicRow::Spared& one = *row.add_spared();
    one.set_stream_id(s->id);
    one.set_from(floor_of(*s).position);  // so nothing comes back
  }
  topics_.put(stream_id, std::move(row));
}

bool stream_table::restore(row_type /*type*/, std::uint64_t id, std::string_view body) {
  varint_reader from(body);
  stream_row& s = index_.restore(id, from.text());
  if (const auto settings = take_stream_row(from, s)) {
    keep_settings(s, *settings);
    if (s.durable) forks_.add(s.durable->fork.source_id);
    expiries_.follow(s);
  }
  return from.ok() && from.empty();
}

}  // namespace cairn::actors
