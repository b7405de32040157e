#include "actors/state/rules/replace_rules.hpp"

#include "actors/state/rules/life_rules.hpp"
#include "actors/state/rules/merge_rules.hpp"
#include "proto/breaks.hpp"

namespace cairn::actors {
namespace {

/// A pending offset would otherwise be committed in the restored stream that gets the same id.
void abort_users_of(state_tables& state, const std::set<std::uint64_t, std::greater<>>& ids,
                    const write_step& at) {
  const auto is_removed = [&ids](const auto& part) { return ids.contains(part.first.first); };
  std::vector<std::string> users;
  for (const auto& [position, t] : state.transactions.open()) {
    if (std::ranges::any_of(t->parts, is_removed)) users.push_back(t->row.id());
  }
  abort_all(state, users, at);
}

bool creates_empty_stream(const state_tables& state, const proto::command& c) {
  if (const auto* const kafka = c.as<proto::op::kafka>()) {
    const auto call = parse_command<v1::KafkaCommand>(kafka->body);
    return call.has_create_topic() || call.change_topic().row().partitions() > 1;
  }
  const bool creates =
      c.is<proto::op::create>() || (c.durable && c.durable->creates && c.body().count == 0);
  return creates && proto::is_removed_by_replace(c.stream) &&
         state.streams.find(c.stream) == nullptr;
}

}  // namespace

void remove_unused_streams(state_tables& state, const write_step& at) {
  std::set<std::uint64_t, std::greater<>>
      ids;  // forks first, or they would hold their sources' names
  for (const stream_row* const s : state.streams.index().ordered()) {
    if (proto::is_removed_by_replace(s->name)) ids.insert(s->id);
  }
  if (ids.empty()) return;
  abort_users_of(state, ids, at);
  // Members are at offset 0 of the empty topics, and would commit that over the restored offsets.
  for (const auto& [name, group] : state.groups.all()) {
    if (!group->is_empty()) state.groups.expel_members(*group);
  }
  const topic_info kept = state.streams.topic_of(*state.streams.find(k_default_stream));
  if (kept.partitions > 1) {
    v1::TopicRow row = *kept.row;
    row.set_partitions(1);
    row.set_revision(row.revision() + 1);
    state.streams.put_topic(kept.id, std::move(row));
  }
  for (const std::uint64_t id : ids) {
    const stream_row& s = *state.streams.find(id);
    CAIRN_CHECK(s.next_offset == 0, "a restore would remove the records of stream {}", id);
    at.wake(s.name);
    erase_stream(state, s);
  }
}

std::optional<append_outcome> refuse_empty_stream(const state_tables& state,
                                                  const proto::command& c) {
  if (!state.breaks.holds_names() || !creates_empty_stream(state, c)) return std::nullopt;
  return append_outcome{.code = errc::unavailable,
                        .detail =
                            "'cairn restore --replace' has not created its streams yet; try "
                            "again. If that command was interrupted, repeat it"};
}

}  // namespace cairn::actors
