#include "actors/state/rules/kafka_saver.hpp"

#include "proto/journal.hpp"

namespace cairn::actors {

std::size_t kafka_saver::add(const state_tables& state, const stream_row& s) {
  constexpr std::size_t k_row_bytes = 32;
  std::size_t bytes = 0;
  if (const auto row = state.streams.topics().find(s.id)) {
    v1::SavedKafka::Topic& topic = *saved_.add_topics();
    topic.set_stream_id(s.id);
    *topic.mutable_row() = *row;
    topic.mutable_row()->clear_spared();  // ids and positions of this log
    bytes += k_row_bytes + row->ByteSizeLong();
  }
  if (s.cursor_count == 0) return bytes;
  const cursor_table::cursor_map& cursors = state.cursors.all();
  for (auto it = cursors.lower_bound({s.id, ""}); it != cursors.end() && it->first.first == s.id;
       ++it) {
    const v1::CommitRow* const commit = state.groups.commit_of(it->second.row);
    if (commit == nullptr) continue;
    v1::SavedKafka::Group*& group = groups_[commit->group()];
    if (group == nullptr) {
      const group_table::group* const known =
          state.groups.find(proto::group_of_cursor(it->first.second));
      CAIRN_CHECK(known != nullptr, "the commit in cursor {} has no group", it->second.row);
      group = saved_.add_groups();
      group->set_id(known->row.id());
      const std::string& type = known->row.generation().protocol_type();
      if (type.size() <= group_table::k_saved_protocol_type_bytes_max)
        group->set_protocol_type(type);
      bytes += k_row_bytes + group->ByteSizeLong();
    }
    v1::SavedKafka::Offset& one = *group->add_offsets();
    one.set_stream_id(s.id);
    one.set_offset(it->second.offset.value());
    one.set_text(commit->text());
    one.set_negative_offset(commit->negative_offset());
    bytes += k_row_bytes + one.text().size();
  }
  return bytes;
}

}  // namespace cairn::actors
