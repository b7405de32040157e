#include "actors/streams/read/stream_list.hpp"

#include "actors/state/kafka/journal_table.hpp"
#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/streams/topic_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "actors/streams/live/search_budget.hpp"
#include "actors/streams/read/run_search.hpp"
#include "proto/cairn/v1/cluster_backup.pb.h"
#include "proto/cairn/v1/kafka_backup.pb.h"
#include "proto/saved_consumers.hpp"
#include "storage/base/checksum.hpp"

namespace cairn::actors {
namespace {

bool is_packed(const stream_state& state, std::optional<std::uint64_t> position) {
  return position && *position < state.history().end();
}

/// Changes with the open transactions that packs may have records of. 0: there are none.
std::uint64_t packed_open_version(const stream_state& state) {
  std::uint64_t version = 0;
  for (const auto& open : state.transactions().open()) {
    if (!is_packed(state, open.first)) break;
    const std::array<std::uint64_t, 2> facts{open.first, state.history().end()};
    version = checksum64(byte_span(std::as_bytes(std::span(facts))), version);
  }
  return version;
}

/// Leaves out what rises with retention, so that the list rarely changes. But compaction skips
/// expired values, which must not come back once their tombstones are purged.
storage::run_floor listed_floor(const stream_state& state, const stream_state::stream& s) {
  if (state.compaction().purged_tombstones_end(s.id) != 0) {
    storage::run_floor now = state.floor_of(s);
    // Beyond the last record, it would only keep the list of an idle log changing.
    now.position = std::min(now.position, s.last_position + 1);
    now.time_ms = std::min(now.time_ms, static_cast<std::uint64_t>(s.last_append_ms) + 1);
    return now;
  }
  storage::run_floor floor = s.limited ? s.limited->floor : storage::run_floor{};
  floor.position = state.topics().spared_from(s.id).value_or(0);
  return floor;
}

void add_to_list(const stream_state& state, const stream_state::stream& s, stream_list_part& to,
                 v1::SavedKafka& kafka) {
  const storage::run_floor floor = listed_floor(state, s);
  to.floors.push_back(floor);
  proto::saved_stream& row = to.page.streams.emplace_back();
  row.id = s.id;
  row.name = s.name;
  row.settings = s.settings();
  row.created_ms = s.created_ms;
  save_mark(state, s.id, to.page);
  const liveness live(state);
  for (auto range = live.next_dead(s.id); range; range = live.next_dead(s.id, range->end))
    to.page.aborted.push_back({s.id, range->first, range->end});
  const transaction_ranges& open = state.transactions().open_ranges();
  if (is_packed(state, state.transactions().first_open_position(s.id))) {
    for (auto range = open.next(s.id); range; range = open.next(s.id, range->end))
      to.page.open.push_back({s.id, range->first, range->end});
  }
  if (const durable_info* const durable = s.durable.get()) row.durable = *durable;
  row.bounds = {record_offset(floor.offset),
                record_offset(row.durable.closed ? s.next_offset : floor.offset)};
  if (s.importing) row.cursors.push_back({std::string(proto::k_restore_mark), {}});
  if (const auto topic = state.topics().find(s.id)) {
    v1::SavedKafka::Topic& saved = *kafka.add_topics();
    saved.set_stream_id(s.id);
    *saved.mutable_row() = *topic;
  }
}

/// True if a transaction may have ended at or after the position, in a step that is lost.
bool may_have_lost_end(const stream_state& state, const v1::JournalHead& head,
                       std::uint64_t position) {
  const auto& ids = state.transactions().all();  // a recovery forgets them all
  return std::min(head.lost_position(), head.lost_transactions()) > position &&
         (ids.empty() || std::ranges::any_of(ids, [position](const auto& known) {
            return known.second->row.since_position() >= position;
          }));
}

/// If `end` is no place for a cut, the result has only a lower position to try.
v1::JournalCut cut_at(const applied_streams& streams, std::uint64_t end,
                      std::uint64_t listed_from) {
  v1::JournalCut cut;
  const auto journal = streams.with_state([&](const stream_state& state, const auto&) {
    v1::SavedJournal saved = state.journal().save(end);
    cut.set_may_split(may_have_lost_end(state, saved.head(), end));
    return saved;
  });
  const proto::journal_point point{end};
  cut.set_before_position(end);
  cut.set_is_lost(!point.is_within(journal));
  // Commands alone cause no upload. So commits count as packed up to the first run that is not.
  google::protobuf::RepeatedPtrField<v1::JournalRange> packed;
  const status read = proto::visit_steps(journal, point, [&](const v1::JournalStep& step) {
    if (point.splits(step) && (step.commits() || step.has_appends()))
      cut.set_before_position(step.is_merged() ? step.position()
                                               : proto::start_of_append(step, end));
    cut.mutable_imported()->MergeFrom(step.imported());
    if (!step.commits()) return;
    for (const v1::JournalRange& range : step.committed()) {
      if (range.position() < end) *packed.Add() = range;
    }
    if (step.is_merged() || step.runs_end() > end || step.position() >= listed_from)
      cut.mutable_open()->MergeFrom(std::exchange(packed, {}));
  });
  cut.set_may_split(cut.may_split() || !read);
  return cut;
}

}  // namespace

void save_mark(const stream_state& state, std::uint64_t stream_id, proto::backup_page& to) {
  if (!state.compaction().may_have_gaps(stream_id)) return;
  const compaction_offsets now = state.compaction().of(stream_id);
  // Backups and exports take no harm from a purge up to the second offset. That holds for an
  // inherited one too, which has happened before they began.
  to.marks.push_back({stream_id, now.compact_to,
                      std::max(now.compacted_offset, now.inherited_purge),
                      state.compaction().purged_tombstones_end(stream_id)});
}

std::uint64_t stream_list_version(const stream_state& state) {
  const std::array facts{state.last_stream_id(),
                         state.streams_max(),
                         state.rules(),
                         state.deaths(),
                         state.revisions(),
                         packed_open_version(state),
                         std::uint64_t{state.transactions().was_used()}};
  return checksum64(byte_span(std::as_bytes(std::span(facts))));
}

void encode_stream_list(const applied_streams& streams,
                        const std::function<void(std::string_view)>& take) {
  // A later stream may have the name of one that is listed already.
  const std::uint64_t last_id = streams.with_state(
      [](const stream_state& state, const auto&) { return state.last_stream_id(); });
  for (std::uint64_t id = 0; id <= last_id;) {
    stream_list_part part{{.last_stream_id = last_id}};
    v1::SavedKafka kafka;
    streams.with_state([&](const stream_state& state, const auto&) {
      if (id == 0 && state.breaks().head().ByteSizeLong() != 0) {
        v1::SavedCluster around;
        *around.mutable_breaks() = state.breaks().head();
        proto::attach(part.page, around);
      }
      part.page.streams_max = state.streams_max();
      if (id == 0) part.page.defaults.assign(state.defaults().begin(), state.defaults().end());
      for (id = state.first_id_from(id);
           id <= last_id && part.floors.size() < search_budget(k_look_rows);
           id = state.first_id_from(id + 1)) {
        const stream_state::stream& s = *state.find(id);
        if (s.name.starts_with('_')) continue;
        // The flag is about each stream of its part.
        const bool has_transactions = state.compaction().may_have_transactions(id);
        if (!part.floors.empty() && has_transactions != part.page.has_transactions) break;
        part.page.has_transactions = has_transactions;
        add_to_list(state, s, part, kafka);
      }
    });
    if (!kafka.topics().empty()) proto::attach(part.page, kafka);
    std::string bytes;
    put_text(bytes, proto::encode_page(part.page));
    for (const storage::run_floor& floor : part.floors)
      put_numbers(bytes, floor.bytes, floor.time_ms, floor.position);
    take(bytes);
  }
}

std::string encode_cut(const applied_streams& streams, std::uint64_t end,
                       std::uint64_t listed_from) {
  for (;;) {
    const v1::JournalCut cut = cut_at(streams, end, listed_from);
    if (std::exchange(end, cut.before_position()) == cut.before_position())
      return cut.SerializeAsString();
  }
}

status decode_stream_list(std::string_view bytes,
                          const std::function<status(stream_list_part&)>& take) {
  varint_reader from(bytes);
  std::uint64_t id = 0;
  do {
    auto page = proto::decode_page({nullptr, as_byte_span(from.text())});
    if (!page) return page.error();
    stream_list_part part{*std::move(page)};
    for (const proto::saved_stream& s : part.page.streams) {
      if (s.id <= std::exchange(id, s.id)) from.fail();
      part.floors.push_back({s.bounds.lowest.value(), from.number(), from.number(), from.number()});
    }
    if (!from.ok()) return error{errc::corruption, "malformed list of streams"};
    if (auto taken = take(part); !taken) return taken;
  } while (!from.empty());
  return {};
}

}  // namespace cairn::actors
