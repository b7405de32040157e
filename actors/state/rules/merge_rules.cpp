#include "actors/state/rules/merge_rules.hpp"

#include "actors/state/rules/group_rules.hpp"
#include "actors/state/rules/import_rules.hpp"
#include "actors/state/rules/removal_rules.hpp"
#include "actors/state/rules/topic_rules.hpp"
#include "proto/cairn/v1/kafka_backup.pb.h"
#include "proto/cairn/v1/undo.pb.h"
#include "proto/merge_event.hpp"
#include "proto/saved_consumers.hpp"

#include <utility>

namespace cairn::actors {
namespace {

using partition_list = std::vector<const stream_row*>;

/// For transactions that begin while the command is on its way.
constexpr std::uint64_t k_spare_positions = 16;

append_outcome cannot_merge(std::string_view name, std::string_view why,
                            errc code = errc::invalid_argument) {
  return {.code = code, .detail = fmt::format("cannot merge '{}': {}", name, why)};
}

std::set<std::uint64_t> ids_of(const partition_list& all) {
  std::set<std::uint64_t> ids;
  for (const stream_row* const s : all)
    ids.insert(s->id);
  return ids;
}

/// Also those that only have offsets in it. They would commit their output without those.
std::vector<std::string> transactions_in(const state_tables& state, const partition_list& all) {
  const std::set<std::uint64_t> ids = ids_of(all);
  std::vector<std::string> found;
  for (const auto& [position, t] : state.transactions.open()) {
    if (std::ranges::any_of(t->parts,
                            [&](const auto& one) { return ids.contains(one.first.first); }))
      found.push_back(t->row.id());
  }
  return found;
}

/// The page must be one that open_imports() cannot refuse once the holder is gone.
bool is_whole_topic(const proto::backup_page& page, std::string_view name) {
  const auto count = static_cast<std::uint32_t>(page.streams.size());
  const auto kafka = page.runs.empty() ? v1::SavedKafka() : proto::attached<v1::SavedKafka>(page);
  if (!kafka || !proto::begins_merge(page) || page.streams.size() > k_partitions_max ||
      name.contains(k_partition_mark) || kafka->topics_size() > 1)
    return false;
  if (kafka->topics().empty() ? count != 1
                              : kafka->topics(0).stream_id() != page.streams[0].id ||
                                    kafka->topics(0).row().partitions() != count)
    return false;
  std::set<std::uint64_t> ids;
  for (std::uint32_t i = 0; i < count; ++i) {
    const proto::saved_stream& s = page.streams[i];
    const auto mark = proto::undo_mark::of_merge(s);
    if (!mark || s.cursors.size() != 1 || s.name != partition_stream(name, i) ||
        s.id != (mark->source != 0 ? mark->source : mark->holder) || !ids.insert(s.id).second ||
        s.id == 0 || s.durable.fork.source_id != 0 ||
        (count > 1 && !s.durable.content_type.empty()))
      return false;
  }
  return true;
}

/// Whether the holder may have lost a tombstone for a key of `old`, which was removed at the
/// position `deleted_at`. The client checks that too, but compaction and retention go on meanwhile.
bool may_revive_keys(const state_tables& state, const proto::saved_stream& old,
                     std::uint64_t deleted_at, const stream_row& holder) {
  if (state.rules() < proto::k_cluster_version_proofs) return false;
  const std::uint64_t purged_end = state.compaction.purged_tombstones_end(holder.id);
  if (old.id == holder.id) {
    // Compaction has removed the values before their tombstones, except across a trim of all.
    return std::ranges::any_of(state.kept.emptied_at(holder.id), [&](std::uint64_t offset) {
      return old.bounds.lowest.value() < offset && offset < purged_end;
    });
  }
  if (purged_end != 0) return true;
  if ((old.settings.compact == 0 && holder.settings().compact == 0) || holder.next_offset == 0)
    return false;
  // The state lacks the time and position of the holder's first record, so earlier ones stand in.
  const storage::run_floor floor = state.streams.floor_of(holder);
  return floor.offset != 0 || floor.bytes != 0 || floor.position > deleted_at ||
         std::cmp_greater(floor.time_ms, holder.created_ms);
}

/// `holders` are the topic's streams now. With `restarts`, they are an unfinished copy.
std::optional<append_outcome> refuse_merge(const state_tables& state,
                                           const proto::backup_page& page,
                                           const partition_list& holders, bool restarts) {
  const std::string& name = page.streams[0].name;
  if (name == k_default_stream)
    return cannot_merge(
        name,
        "a merge deletes the current stream, and this one cannot be deleted; use --as instead");
  if (state.streams.forks().has_forks(holders[0]->id) || state.streams.forks().is_held(name) ||
      (holders[0]->durable && holders[0]->durable->fork.source_id != 0))
    return cannot_merge(name, "it is a fork, or has forks; use --as instead");
  const auto changed = [&] {
    return cannot_merge(name, "it has changed meanwhile; run the command again",
                        errc::already_exists);
  };
  if (holders.size() > page.streams.size()) return changed();
  for (std::size_t i = 0; i < page.streams.size(); ++i) {
    const proto::undo_mark mark =
        proto::undo_mark::of_merge(page.streams[i]).value_or(proto::undo_mark{});
    const stream_row* const now = state.streams.find(page.streams[i].name);
    if (now != (i < holders.size() ? holders[i] : nullptr)) return changed();
    const std::uint64_t holder = mark.holder.value_or(0);
    if (restarts ? now == nullptr || state.cursors.find(now->id, mark.text()) == nullptr
                 : holder != (now == nullptr ? 0 : now->id) || (now != nullptr && now->importing))
      return changed();
    const auto is_gone = [&](std::uint64_t id) {
      return id != 0 && state.kept.deleted(id) == nullptr && (restarts || id != holder);
    };
    if (!state.kept.has_row_at(mark.position) || is_gone(mark.source) || is_gone(holder))
      return cannot_merge(name, "too late: the removed records are no longer kept",
                          errc::not_found);
    if (!restarts && now != nullptr && may_revive_keys(state, page.streams[i], mark.position, *now))
      return cannot_merge(name,
                          "the current stream may have lost tombstones to compaction, a trim or "
                          "retention, so deleted keys could come back. It was not changed; use "
                          "--as instead");
  }
  if (state.streams.name_count() - holders.size() + page.streams.size() >
      state.streams.streams_max())
    return state.streams.too_many_streams();
  return std::nullopt;
}

/// Their members hold offsets of the holder, or of the stream before it.
void expel_readers(group_table& groups, const partition_list& holders) {
  // A subscription and an assignment have each topic as a string with a length of 16 bits.
  const std::string topic(proto::topic_of_stream(holders[0]->name));
  const std::string named =
      std::string{static_cast<char>(topic.size() >> 8U), static_cast<char>(topic.size())} + topic;
  const auto reads = [&](const v1::GroupMember& member) {
    return member.assignment().contains(named);
  };
  const std::set<std::uint64_t> ids = ids_of(holders);
  const auto is_here = [&](std::uint64_t row) {
    return ids.contains(groups.commit_of(row)->stream_id());
  };
  for (const auto& [id, group] : groups.all()) {
    if (!group->is_empty() && (std::ranges::any_of(group->row.generation().members(), reads) ||
                               std::ranges::any_of(group->cursors, is_here)))
      groups.expel_members(*group);
  }
}

/// As proto::removals_of(), but a restore can tell these from deletions that were meant.
std::string marked_removals_of(std::string_view stream, std::size_t partitions) {
  std::string all;
  for (std::uint32_t i = 0; i < partitions; ++i) {
    const std::string name = partition_stream(stream, i);
    const proto::command removal{
        .stream = name, .what = proto::op::remove{}, .only_if = proto::k_merge_event_mark};
    all += proto::encode_write({&removal, 1}).payload.text();
  }
  return all;
}

}  // namespace

void abort_all(state_tables& state, std::span<const std::string> ids, write_step at) {
  for (const std::string& id : ids) {
    v1::TransactionCommand c;
    c.set_id(id);
    c.mutable_abort();
    state.journal.begin_write(at.position);
    const append_outcome aborted = apply_transaction(state, c.SerializeAsString(), at);
    CAIRN_CHECK(aborted.code == errc::none, "cannot abort an open transaction: {}", aborted.detail);
    ++at.position;
  }
}

append_item encode_merge(const state_tables& state, const proto::command& request) {
  const stream_row* const first = state.streams.find(request.stream);
  const partition_list holders =
      first == nullptr ? partition_list{} : state.streams.partitions_of(*first);
  const std::uint64_t positions =
      holders.size() + transactions_in(state, holders).size() + k_spare_positions;
  std::string body;
  put_text(body, std::get<proto::op::merge>(request.what).body);
  put_text(body, proto::removals_of(request.stream, static_cast<std::uint32_t>(holders.size())));
  put_text(body, marked_removals_of(request.stream, holders.size()));
  body.resize(std::max<std::size_t>(body.size(), positions));
  proto::command c = request;
  c.what = proto::op::merge{body, positions};
  return proto::encode_write({&c, 1});
}

append_outcome begin_merge(state_tables& state, const proto::op::merge& call,
                           const write_step& at) {
  const std::string_view name = at.write[0].stream;
  if (state.rules() < proto::k_cluster_version_breaks)
    return {.code = errc::unavailable, .detail = "the cluster version is still rising; try again"};
  varint_reader from(call.body);
  const auto page = proto::decode_page({nullptr, as_byte_span(from.text())});
  const std::string_view events = from.text();
  if (!from.ok() || !page || !is_whole_topic(*page, name))
    return cannot_merge(name, "malformed command");
  const stream_row* const first = state.streams.find(name);
  if (first == nullptr)
    return cannot_merge(name, "it has just been deleted; run the command again", errc::not_found);
  const bool restarts = state.cursors.find(first->id, page->streams[0].cursors[0].name) != nullptr;
  const auto more = proto::attached<v1::SavedPlaces>(*page);
  if (restarts && (!more || more->drops_copy() != first->id)) return {.replayed = true};

  const partition_list holders = state.streams.partitions_of(*first);
  if (auto refused = refuse_merge(state, *page, holders, restarts)) return *std::move(refused);
  const std::vector<std::string> open = transactions_in(state, holders);
  if (events != proto::removals_of(name, static_cast<std::uint32_t>(holders.size())) ||
      holders.size() + open.size() > call.positions)
    return cannot_merge(name, "it has just changed; try again", errc::unavailable);
  write_step deletion = at;
  deletion.position += call.positions - holders.size();
  if (!restarts && row_of_holder(state, holders, deletion).lacks_cursors())
    return cannot_merge(name, "it has too many cursors; delete some", errc::limit_reached);

  abort_all(state, open, at);
  state.journal.begin_write(deletion.position);
  if (!restarts) {
    expel_readers(state.groups, holders);
    state.kept.add_for_merge(row_of_holder(state, holders, deletion));
  }
  const std::string_view marked = from.text();  // older commands lack it
  const bool is_marked = marked == marked_removals_of(name, holders.size());
  remove_partitions(state, holders, as_byte_span(is_marked ? marked : events), deletion);
  ++state.revisions;
  return open_imports(state, *page, at);
}

// Once a row is gone with a takeover, the merge cannot finish, and a deletion gives it up.
std::optional<append_outcome> refuse_during_merge(const state_tables& state, const stream_row& s) {
  if (!state.kept.is_merge(s.id)) return std::nullopt;
  const stream_row* const first = state.streams.find(first_partition_of(s.name));
  const auto lacks_rows = [&](const stream_row* one) { return state.kept.has_lost_rows(one->id); };
  if (first == nullptr || std::ranges::any_of(state.streams.partitions_of(*first), lacks_rows))
    return std::nullopt;
  return append_outcome{
      .code = errc::invalid_argument,
      .detail = fmt::format("stream '{}' is being merged, so it cannot be deleted, trimmed or "
                            "changed. To finish that, run 'cairn undo {} --merge'",
                            s.name, first->name)};
}

}  // namespace cairn::actors
