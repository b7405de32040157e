#include "actors/state/topic_table.hpp"

#include "storage/base/check.hpp"

namespace cairn::actors {
namespace {

bool has_partitions(const v1::TopicRow& row) {
  return row.partitions() >= 1 && row.partitions() <= k_partitions_max;
}

}  // namespace

topic_table::row_ptr topic_table::find(std::uint64_t stream_id) const {
  const auto found = rows_.find(stream_id);
  return found == rows_.end() ? nullptr : found->second;
}

std::uint32_t topic_table::partitions_of(std::uint64_t stream_id) const {
  const auto found = rows_.find(stream_id);
  return found == rows_.end() ? 1 : found->second->partitions();
}

void topic_table::put(std::uint64_t stream_id, v1::TopicRow row) {
  CAIRN_CHECK(has_partitions(row), "a topic with {} partitions", row.partitions());
  rows_[stream_id] = std::make_shared<const v1::TopicRow>(std::move(row));
  changed_.insert(stream_id);
}

void topic_table::remove(std::uint64_t stream_id) {
  if (rows_.erase(stream_id) > 0) changed_.insert(stream_id);
}

void topic_table::mark_all_changed() {
  changed_.clear();
  sweep_.start();
}

void topic_table::take_piece(state_rows& to) {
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
  if (!row->ParseFromString(body) || !has_partitions(*row) || !rows_.emplace(number, row).second)
    from.fail();
  return true;
}

}  // namespace cairn::actors
