#include "actors/state/rules/run_rules.hpp"

#include "proto/record_pieces.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {
namespace {

/// Returns storage::run::producer_ms for a batch that is stored at `offset`.
std::uint64_t index_times(state_tables& state, const stream_row& s, byte_span records,
                          std::uint64_t offset, unix_ms log_ms) {
  if (state.rules() < proto::k_cluster_version_gaps) return 0;
  return state.times.add(s.id, offset, records, log_ms,
                         offset == 0 && state.streams.topic_row_of(s) != nullptr);
}

}  // namespace

storage::run& add_run(byte_span bytes, std::uint64_t position, const write_step& at) {
  return at.out.runs.emplace_back(
      storage::run{.stream = storage::k_event_stream,
                   .count = 1,
                   .position = position,
                   .time_ms = static_cast<std::uint64_t>(at.entry.timestamp_ms),
                   .term = at.entry.term.value(),
                   .index = at.entry.index.value(),
                   .at = static_cast<std::uint64_t>(bytes.data() - at.entry.payload.data()),
                   .size = bytes.size()});
}

void add_event(state_tables& state, const stream_row& s, const write_step& at) {
  storage::run& event = add_run(at.bytes, at.position, at);
  at.out.may_expire = true;
  event.previous = s.id;  // lets a backup find the deleted stream's name
  event.bytes_before = state.streams.add_event(at.bytes.size());
}

// The pieces have exactly the bytes of the whole run, so a stream's size does not depend on cuts.
void cut_run(state_tables& state, stream_row& s, byte_span records, std::uint64_t count,
             const write_step& at) {
  // The entry has left the cache during its sync, and a walk would wait for each record in turn.
  const bool are_small = records.size() < count * 2048;
  for (;;) {
    if (are_small && records.size() > storage::k_piece_bytes) {
      for (std::size_t i = 0; i < storage::k_piece_bytes; i += 64)
        __builtin_prefetch(&records[i], 0, 2);
    }
    storage::run& r = at.out.runs.back();
    auto front =
        state.rules() < proto::k_cluster_version_pieces
            ? std::nullopt
            : proto::end_of_piece(records, r.size - records.size(), storage::k_piece_bytes);
    if (front && front->count >= count) front.reset();  // malformed; its readers report it
    r.producer_ms = index_times(state, s, front ? records.first(front->size) : records,
                                r.end_offset() - count, static_cast<unix_ms>(r.time_ms));
    if (!front) return;
    records = records.subspan(front->size);
    count -= front->count;
    r.size -= records.size();
    r.count -= count;
    storage::run rest = r;
    rest.offset = r.end_offset();
    rest.count = count;
    rest.position = r.end_position();
    rest.previous = std::exchange(s.last_position, rest.position);
    rest.bytes_before = r.end_bytes();
    rest.at += r.size;
    rest.size = rest.previous_rest = records.size();
    at.out.runs.push_back(rest);
  }
}

void store_records(state_tables& state, stream_row& s, const proto::command& part,
                   std::uint64_t position, const write_step& at) {
  state.breaks.note_border(s);
  if (part.names_producer && part.identity) {
    const auto sequence = proto::sequence_after(part.identity->seq, part.body().count - 1);
    state.producers.wrote(s.id, {part.producer_id, static_cast<std::int32_t>(part.identity->epoch),
                                 static_cast<std::int32_t>(sequence), at.entry.timestamp_ms});
  }
  storage::run* last = at.out.runs.empty() ? nullptr : &at.out.runs.back();
  // A joined run includes this write's header, and would keep the error texts of its acks.
  if (!part.acks.empty() && state.rules() >= proto::k_cluster_version_settings) last = nullptr;
  // An abort removes whole runs, so a batch of a transaction joins neither of its neighbours.
  if (!part.transaction.empty() && part.identity) {
    const std::uint32_t count = part.body().count;
    state.transactions.wrote(
        part.transaction, s.id, {s.next_offset, s.next_offset + count}, position,
        static_cast<std::int32_t>(proto::sequence_after(part.identity->seq, count - 1)));
    state.retention.admit(s);
    last = nullptr;
  } else if (last != nullptr && last->stream == s.id &&
             state.transactions.open_ranges().contains(s.id, last->offset)) {
    last = nullptr;
  }
  if (last != nullptr && last->stream == s.id && last->position + last->count == position) {
    last->count += part.body().count;
    last->size = static_cast<std::uint64_t>(part.body().records.data() - at.entry.payload.data()) +
                 part.body().records.size() - last->at;
  } else {
    last = &add_run(part.body().records, position, at);
    last->stream = s.id;
    last->offset = s.next_offset + (planted(64) && s.next_offset % 50 == 7 ? 1 : 0);
    last->count = part.body().count;
    last->previous = std::exchange(s.last_position, position);
    last->bytes_before = s.total_bytes;
    at.wake(s.name);
  }
  state.subscriptions.stored(s.name, position, part.body().count, at.out.changed);
  state.quotas.resize(s, s.total_bytes, last->end_bytes());
  state.streams.grow(s, part.body().count, last->end_bytes());
  cut_run(state, s, part.body().records, part.body().count, at);
  if (s.limited) at.out.may_expire = true;
  if (s.is_counted()) state.retention.stored(s);
  if (s.settings().compact != 0)
    state.compaction.stored(s.id, part.body().records, part.body().count);
}

void finish_runs(byte_span payload, std::span<storage::run> runs) {
  for (storage::run& r : runs)
    r.checksum = checksum32(payload.subspan(r.at, r.size));
  for (; runs.size() > 1; runs = runs.first(runs.size() - 1)) {
    storage::run& piece = runs.back();
    if (piece.previous_rest == 0) continue;
    storage::run& before = runs[runs.size() - 2];
    CAIRN_CHECK(before.stream == piece.stream && before.at + before.size == piece.at,
                "the piece at position {} does not continue its append", piece.position);
    before.rest_bytes = piece.previous_rest = piece.size + piece.rest_bytes;
    before.rest_count = piece.count + piece.rest_count;
  }
}

}  // namespace cairn::actors
