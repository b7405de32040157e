#include "actors/state/streams/topic_table.hpp"

#include "actors/state/stream_state.hpp"
#include "storage/base/check.hpp"

namespace cairn::actors {
namespace {

bool has_partitions(const v1::TopicRow& row) {
  return row.partitions() >= 1 && row.partitions() <= k_partitions_max;
}

// An existing stream may be deleted first. If that one is spared, it holds the log already.
bool may_be_created_spared(const stream_state& state, std::string_view name) {
  if (name.empty() || state.defaults_for(name).compact == 0) return false;
  const stream_state::stream* const s = state.find(name);
  return s == nullptr || !state.topics().spared_from(s->id);
}

}  // namespace

bool may_spare(const raft::entry& e, const stream_state& state) {
  if (e.kind == raft::entry_kind::control) {
    const auto control = decode_control(e);
    return !control || control->rules != 0;
  }
  std::vector<proto::command> write;
  for (byte_span rest = e.payload.span(); e.kind == raft::entry_kind::data && !rest.empty();) {
    if (!proto::next_write(rest, write) || write[0].is<proto::op::restore>()) return true;
    if (changed_by(write[0].settings(), {}).compact != 0) return true;
    for (const proto::command& part : write) {
      if (may_be_created_spared(state, part.stream)) return true;
    }
    const auto* const kafka = write[0].as<proto::op::kafka>();
    v1::KafkaCommand c;
    if (kafka != nullptr && c.ParseFromString(std::string(kafka->body)) &&
        (proto::is_compact_only(c.create_topic().row()) ||
         may_be_created_spared(state, c.create_topic().stream()) ||
         proto::is_compact_only(c.change_topic().row())))
      return true;
  }
  return false;
}

topic_table::row_ptr topic_table::find(std::uint64_t stream_id) const {
  const auto found = rows_.find(stream_id);
  return found == rows_.end() ? nullptr : found->second;
}

topic_table::row_ptr topic_table::row_of(const stream_state& state, std::string_view stream) const {
  const auto* const first = rows_.empty() ? nullptr : state.find(first_partition_of(stream));
  return first == nullptr ? nullptr : find(first->id);
}

std::uint32_t topic_table::partitions_of(std::uint64_t stream_id) const {
  const auto found = rows_.find(stream_id);
  return found == rows_.end() ? 1 : found->second->partitions();
}

std::optional<std::uint64_t> topic_table::spared_from(std::uint64_t stream_id) const {
  if (!spares_any()) return std::nullopt;
  if (const auto found = spared_.find(stream_id); found != spared_.end()) return found->second;
  const auto found = spared_streams_.find(stream_id);
  return found == spared_streams_.end() ? std::nullopt : std::optional(found->second);
}

void topic_table::spare_stream(std::uint64_t stream_id, std::optional<std::uint64_t> from) {
  if (const auto before = spared_streams_.extract(stream_id))
    spared_floors_.erase(spared_floors_.find(before.mapped()));
  if (!from) return;
  spared_streams_.emplace(stream_id, *from);
  spared_floors_.insert(*from);
}

record_offset topic_table::dead_below(record_offset first_position) const {
  return spares_any() ? std::min(first_position, record_offset(*spared_floors_.begin()))
                      : first_position;
}

bool topic_table::add_spared(const v1::TopicRow& row) {
  for (const v1::TopicRow::Spared& one : row.spared()) {
    spared_.emplace(one.stream_id(), one.from());
    spared_floors_.insert(one.from());
  }
  return spared_.size() + spared_streams_.size() == spared_floors_.size();
}

void topic_table::spare_existing(const stream_state& state) {
  for (const auto& [id, row] : by_stream_id(rows_)) {
    if (proto::is_compact_only(*row)) put(state, id, *row);
  }
}

void topic_table::put(const stream_state& state, std::uint64_t stream_id, v1::TopicRow row) {
  CAIRN_CHECK(has_partitions(row), "a topic with {} partitions", row.partitions());
  row.clear_spared();
  const stream_state::stream* const first = state.find(stream_id);
  const bool spares = first != nullptr && state.rules() >= proto::k_cluster_version_settings &&
                      proto::is_compact_only(row);
  for (std::uint32_t i = 0; spares && i < row.partitions(); ++i) {
    const stream_state::stream* const s = state.find(partition_stream(first->name, i));
    if (s == nullptr) continue;
    v1::TopicRow::Spared& one = *row.add_spared();
    one.set_stream_id(s->id);
    one.set_from(state.floor_of(*s).position);  // so nothing comes back
  }
  remove(stream_id);
  const bool added = add_spared(row);
  CAIRN_CHECK(added, "topic {} shares a partition with another", stream_id);
  rows_[stream_id] = std::make_shared<const v1::TopicRow>(std::move(row));
  changed_.insert(stream_id);
}

void topic_table::remove(std::uint64_t stream_id) {
  const auto gone = rows_.extract(stream_id);
  if (!gone) return;
  for (const v1::TopicRow::Spared& one : gone.mapped()->spared()) {
    spared_.erase(one.stream_id());
    spared_floors_.erase(spared_floors_.find(one.from()));
  }
  changed_.insert(stream_id);
}

void topic_table::mark_all_changed() {
  changed_.clear();
  sweep_.start();
}

void topic_table::take_slice(state_rows& to) {
  const auto put_row = [&](std::uint64_t id) {
    if (const row_ptr row = find(id)) {
      to.add(row_subkind::topic, id, row->SerializeAsString());
    } else {
      to.add(row_subkind::topic, id, std::nullopt);
    }
  };
  take_changed(changed_, to, put_row);
  sweep_.take(rows_, to, [&](const auto& known) { put_row(known.first); });
}

bool topic_table::restore(row_subkind subkind, std::uint64_t number, const std::string& body,
                          varint_reader& from) {
  if (subkind != row_subkind::topic) return false;
  auto row = std::make_shared<v1::TopicRow>();
  if (!row->ParseFromString(body) || !has_partitions(*row) || !rows_.emplace(number, row).second ||
      !add_spared(*row))
    from.fail();
  return true;
}

}  // namespace cairn::actors
