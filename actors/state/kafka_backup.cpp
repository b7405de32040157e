#include "actors/state/kafka_backup.hpp"

#include "actors/state/kafka/group_table.hpp"
#include "actors/state/streams/topic_table.hpp"
#include "proto/journal.hpp"

#include <fmt/format.h>

namespace cairn::actors {
namespace {

/// A longer one is not saved. The first member that joins sets it again.
constexpr std::size_t k_saved_protocol_type_bytes_max = 255;

}  // namespace

std::size_t kafka_saver::add(const stream_state& state, const stream_state::stream& s) {
  constexpr std::size_t k_row_bytes = 32;
  std::size_t bytes = 0;
  if (const auto row = state.topics().find(s.id)) {
    v1::SavedKafka::Topic& topic = *saved_.add_topics();
    topic.set_stream_id(s.id);
    *topic.mutable_row() = *row;
    topic.mutable_row()->clear_spared();  // ids and positions of this log
    bytes += k_row_bytes + row->ByteSizeLong();
  }
  if (s.cursor_count == 0) return bytes;
  const stream_state::cursor_map& cursors = state.all_cursors();
  for (auto it = cursors.lower_bound({s.id, ""}); it != cursors.end() && it->first.first == s.id;
       ++it) {
    const v1::CommitRow* const commit = state.groups().commit_of(it->second.row);
    if (commit == nullptr) continue;
    v1::SavedKafka::Group*& group = groups_[commit->group()];
    if (group == nullptr) {
      const group_table::group* const known =
          state.groups().find(proto::group_of_cursor(it->first.second));
      CAIRN_CHECK(known != nullptr, "the commit in cursor {} has no group", it->second.row);
      group = saved_.add_groups();
      group->set_id(known->row.id());
      const std::string& type = known->row.generation().protocol_type();
      if (type.size() <= k_saved_protocol_type_bytes_max) group->set_protocol_type(type);
      bytes += k_row_bytes + group->ByteSizeLong();
    }
    v1::SavedKafka::Offset& one = *group->add_offsets();
    one.set_stream_id(s.id);
    one.set_offset(it->second.offset.value());
    one.set_text(commit->text());
    bytes += k_row_bytes + one.text().size();
  }
  return bytes;
}

append_outcome import_topics(const stream_state& state, topic_table& topics,
                             const proto::backup_page& page, const v1::SavedKafka& saved) {
  std::map<std::uint64_t, std::string_view> names;  // by the ids of the backup
  for (const proto::saved_stream& s : page.streams)
    names[s.id] = s.name;
  for (const v1::SavedKafka::Topic& topic : saved.topics()) {
    const auto named = names.extract(topic.stream_id());
    const stream_state::stream* const first = named ? state.find(named.mapped()) : nullptr;
    if (first == nullptr) continue;  // forks reserve its name
    v1::TopicRow row = topic.row();
    row.DiscardUnknownFields();
    // The stream 'default' exists before its restore, and may be a topic already.
    const topic_info before = state.topic_of(*first);
    row.set_partitions(std::max(row.partitions(), before.partitions));
    row.set_revision(before.row ? before.row->revision() + 1 : 1);
    bool is_whole = row.partitions() <= k_partitions_max &&
                    first->name.find(k_partition_mark) == std::string::npos;
    for (std::uint32_t i = 0; is_whole && row.partitions() > 1 && i < row.partitions(); ++i) {
      const stream_state::stream* const s = state.find(partition_stream(first->name, i));
      is_whole = s != nullptr && !s->durable;
    }
    if (!is_whole) {
      return {.code = errc::invalid_argument,
              .detail = fmt::format("cannot restore topic '{}': it lacks some of its {} partitions",
                                    first->name, row.partitions())};
    }
    topics.put(state, first->id, std::move(row));
  }
  return {};
}

append_outcome import_offsets(stream_state& state, const v1::SavedKafka::Group& saved,
                              std::uint64_t position, const cursor_setter& set) {
  if (!proto::is_group_id(saved.id()) ||
      saved.protocol_type().size() > k_saved_protocol_type_bytes_max)
    return {.code = errc::invalid_argument, .detail = "cannot restore a group: invalid id or type"};
  const std::string name = proto::cursor_of_group(saved.id());
  const auto refused = [&name](errc code, std::string_view why) {
    return append_outcome{.code = code,
                          .detail = fmt::format("cannot restore group '{}': {}", name, why)};
  };
  group_table& groups = state.groups();
  for (const v1::SavedKafka::Offset& one : saved.offsets()) {
    const stream_state::stream* const s = state.find(one.stream_id());
    if (s == nullptr || !s->importing)
      return refused(errc::not_found,
                     fmt::format("stream {} is not being restored", one.stream_id()));
    if (one.text().size() > proto::k_commit_text_bytes_max || one.offset() > INT64_MAX)
      return refused(errc::invalid_argument, "an offset or its text is too large");
    const auto cursor = state.all_cursors().find({s->id, name});
    const bool exists = cursor != state.all_cursors().end();
    // One of them is the mark.
    if (!exists && s->cursor_count > stream_state::k_stream_cursors_max)
      return refused(errc::limit_reached, fmt::format("'{}' has too many cursors", s->name));
    const v1::CommitRow* const before = exists ? groups.commit_of(cursor->second.row) : nullptr;
    if (before == nullptr || before->text() != one.text()) {
      const std::size_t more = one.text().size() + saved.protocol_type().size();
      if (const auto full = groups.refuse(saved.id(), k_no_subject, more))
        return refused(full->code, full->detail);
    }
    const auto& group =
        groups.use(saved.id(), k_no_subject, position, state.applied().timestamp_ms);
    if (group.generation_bytes == 0) {
      v1::Generation empty;
      empty.set_protocol_type(saved.protocol_type());
      groups.set_generation(group, empty);
    }
    groups.set_commit(group, set(s->id, name, record_offset(one.offset())), s->id, one.text());
  }
  return {};
}

}  // namespace cairn::actors
