#include "actors/state/streams/mark_table.hpp"

namespace cairn::actors {

std::string cursor_body(std::uint64_t stream_id, std::string_view name, record_offset offset) {
  std::string body;
  put_numbers(body, stream_id, offset.value());
  put_text(body, name);
  return body;
}

std::string_view mark_table::of(std::uint64_t stream_id) const {
  const mark* const found = marks_.find(stream_id);
  return found == nullptr ? std::string_view() : found->name->first;
}

void mark_table::add(std::uint64_t stream_id, std::string_view name, std::uint64_t row) {
  load(stream_id, name, row);
  changed_.push_back({stream_id, row});
}

void mark_table::load(std::uint64_t stream_id, std::string_view name, std::uint64_t row) {
  CAIRN_CHECK(!marks_.contains(stream_id), "stream {} gets a second mark", stream_id);
  auto known = names_.find(name);
  if (known == names_.end()) known = names_.emplace(name, 0).first;
  ++known->second;
  marks_[stream_id] = {row, known};
}

std::uint64_t mark_table::erase(std::uint64_t stream_id) {
  const mark gone = marks_.at(stream_id);
  marks_.erase(stream_id);
  if (--gone.name->second == 0) names_.erase(gone.name);
  changed_.push_back({stream_id, gone.row});
  return gone.row;
}

void mark_table::count_memory(state_bytes& to) const {
  constexpr std::uint64_t k_name_bytes = 48;
  to[state_part::streams] +=
      marks_.memory_bytes() + names_.size() * (k_node_bytes<name_counts> + k_name_bytes);
}

void mark_table::mark_all_changed() {
  changed_.clear();
  sweep_.start();
}

void mark_table::take_slice(state_rows& to) {
  for (; !changed_.empty() && !to.is_full(); changed_.pop_back())
    save(changed_.back(), to);
  if (changed_.empty()) changed_.shrink_to_fit();
  sweep_.take(marks_, to, [&](std::uint64_t id) { save({id, marks_.at(id).row}, to); });
}

void mark_table::save(const change& which, state_rows& to) const {
  const mark* const now = marks_.find(which.stream_id);
  const bool exists = now != nullptr && now->row == which.row;
  to.add(row_kind::cursor, which.row,
         exists ? cursor_body(which.stream_id, now->name->first, {}) : "");
}

}  // namespace cairn::actors
