#include "actors/state/streams/topic_table.hpp"

#include "storage/base/check.hpp"
#include "storage/base/topic.hpp"

namespace cairn::actors {
namespace {

bool has_partitions(const v1::TopicRow& row) {
  return row.partitions() >= 1 && row.partitions() <= k_partitions_max;
}

}  // namespace

topic_table::row_ptr topic_table::find(std::uint64_t stream_id) const {
  const row_ptr* const found = rows_.find(stream_id);
  return found == nullptr ? nullptr : *found;
}

std::uint32_t topic_table::partitions_of(std::uint64_t stream_id) const {
  const row_ptr* const found = rows_.find(stream_id);
  return found == nullptr ? 1 : (*found)->partitions();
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

void topic_table::put(std::uint64_t stream_id, v1::TopicRow row) {
  CAIRN_CHECK(has_partitions(row), "a topic with {} partitions", row.partitions());
  remove(stream_id);
  const bool added = add_spared(row);
  CAIRN_CHECK(added, "topic {} shares a partition with another", stream_id);
  rows_.put(stream_id, std::make_shared<const v1::TopicRow>(std::move(row)));
}

void topic_table::remove(std::uint64_t stream_id) {
  const auto gone = rows_.erase(stream_id);
  if (!gone) return;
  for (const v1::TopicRow::Spared& one : (*gone)->spared()) {
    spared_.erase(one.stream_id());
    spared_floors_.erase(spared_floors_.find(one.from()));
  }
}

std::string topic_table::format::save(const row_ptr& row) {
  return row->SerializeAsString();
}

bool topic_table::format::load(std::uint64_t /*number*/, std::string_view body, row_ptr& row) {
  const auto parsed = std::make_shared<v1::TopicRow>();
  row = parsed;
  return parse_row(body, *parsed) && has_partitions(*row);
}

status topic_table::finish_restore() {
  for (const auto& [id, row] : all()) {
    if (!add_spared(*row)) return error{errc::corruption, "two topics share a partition"};
  }
  return {};
}

}  // namespace cairn::actors
