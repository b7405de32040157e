#include "apps/sim/workloads/subscriptions/delivery_notes.hpp"

#include "apps/sim/model/records.hpp"
#include "storage/base/rfc3339.hpp"

#include <algorithm>

namespace cairn::sim {

void delivery_notes::take(const proto::command& c) {
  if (const auto* const set = c.as<proto::op::set_cursor>();
      set != nullptr && c.stream == k_dead_stream)
    cursors_[std::string(set->name)] = set->offset;
  if (!c.is<proto::op::append>()) return;
  proto::batch_reader records(c.body().records);
  for (proto::record_view record; records.next(record);) {
    const std::string_view text = header_of(record, k_due_header);
    if (text.empty()) continue;
    const auto due = parse_rfc3339(text);
    due_ms_[load_le<std::uint64_t>(record.value.data())] =
        due ? static_cast<std::uint64_t>(*due) : k_never_ms;
  }
}

std::uint64_t delivery_notes::due_ms(std::uint64_t stream, std::uint64_t offset) const {
  const auto found = due_ms_.find(model_.find(stream)->records.at(offset).value);
  return found == due_ms_.end() ? 0 : found->second;
}

void delivery_notes::add_letter(letter stored) {
  const model::stream& dead = *model_.find(model_.ids().at(std::string(k_dead_stream)));
  letters_[dead.records.size() - 1] = std::move(stored);
}

delivery_notes::redriven delivery_notes::redrive(const std::string& name,
                                                 const v1::ConsumerCommand::Redrive& c) {
  const model::stream* const dead = model_.find(c.stream_id());
  if (dead == nullptr) return {};
  redriven found;
  std::uint64_t& cursor = cursors_["redrive:" + name];
  for (; c.from() <= cursor && cursor < c.to(); ++cursor) {
    // Only the command can tell whether a letter was removed before or after the node read it.
    const bool was_read =
        cursor >= dead->lowest ||
        std::ranges::any_of(c.letters(), [&](const auto& one) { return one.offset() == cursor; });
    if (was_read && letters_.at(cursor).subscription == name)
      found.letters.push_back(letters_.at(cursor));
  }
  found.next_offset = cursor;
  return found;
}

}  // namespace cairn::sim
