#include "apps/backup/cursor_places.hpp"

#include "proto/topics.hpp"

namespace cairn::backup {

void cursor_places::undo(const v1::JournalStep& step) {
  for (auto move = step.moves().rbegin(); move != step.moves().rend(); ++move)
    places_[move->stream_id()][move->cursor()] = move->has_before() ? move->before() : place();
}

void cursor_places::redo(const v1::JournalStep& step) {
  for (auto move = step.moves().rbegin(); move != step.moves().rend(); ++move)
    places_[move->stream_id()].emplace(move->cursor(), move->has_after() ? move->after() : place());
}

void cursor_places::apply(proto::saved_stream& to) const {
  if (const auto moved = places_.find(to.id); moved != places_.end()) {
    std::erase_if(to.cursors, [&](const auto& one) { return moved->second.contains(one.name); });
    for (const auto& [name, at] : moved->second) {
      if (at) to.cursors.push_back({name, record_offset(at->offset())});
    }
    std::ranges::sort(to.cursors, {}, &cursor_info::name);
  }
  for (cursor_info& cursor : to.cursors)
    cursor.offset = std::min(cursor.offset, to.bounds.next);
}

void cursor_places::apply(saved_kafka& to, const std::function<bool(std::uint64_t)>& wanted) const {
  for (auto& [id, group] : to.groups) {
    const auto has_moved = [&, name = proto::cursor_of_group(id)](const auto& one) {
      const auto moved = places_.find(one.stream_id());
      return moved != places_.end() && wanted(moved->first) && moved->second.contains(name);
    };
    auto& offsets = *group.mutable_offsets();
    offsets.erase(std::remove_if(offsets.begin(), offsets.end(), has_moved), offsets.end());
  }
  for (const auto& [stream, moved] : places_) {
    for (const auto& [name, at] : moved) {
      if (!at || !at->has_text() || !wanted(stream)) continue;
      const std::string id = proto::group_of_cursor(name);
      to.groups[id].set_id(id);
      v1::SavedKafka::Offset& one = *to.groups[id].add_offsets();
      one.set_stream_id(stream);
      one.set_offset(at->offset());
      one.set_text(at->text());
      one.set_negative_offset(at->negative_offset());
    }
  }
  std::erase_if(to.groups, [](const auto& row) { return row.second.offsets().empty(); });
}

status cursor_places::apply(proto::backup_page& to) const {
  std::set<std::uint64_t> moved;
  for (proto::saved_stream& s : to.streams) {
    apply(s);
    if (places_.contains(s.id)) moved.insert(s.id);
  }
  if (moved.empty()) return {};
  saved_kafka kafka;
  if (auto taken = kafka.take(to); !taken) return taken;
  apply(kafka, [&moved](std::uint64_t id) { return moved.contains(id); });
  v1::SavedKafka saved;
  for (auto& [id, row] : kafka.topics) {
    v1::SavedKafka::Topic& topic = *saved.add_topics();
    topic.set_stream_id(id);
    topic.mutable_row()->Swap(&row);
  }
  for (auto& [id, group] : kafka.groups)
    saved.add_groups()->Swap(&group);
  to.runs.clear();
  if (!kafka.empty()) proto::attach(to, saved);
  return {};
}

bool rewind_redrives(std::span<const cursor_info> earlier, proto::saved_stream& s) {
  bool has_moved = false;
  for (cursor_info& cursor : s.cursors) {
    if (!cursor.name.starts_with(proto::redrive_cursor_of(""))) continue;
    const auto known = std::ranges::find(earlier, cursor.name, &cursor_info::name);
    const record_offset then = known == earlier.end() ? s.bounds.lowest : known->offset;
    has_moved |= then < cursor.offset;
    cursor.offset = std::min(cursor.offset, then);
  }
  return has_moved;
}

}  // namespace cairn::backup
