#include "actors/state/rules/place_rules.hpp"

namespace cairn::actors {
namespace {

constexpr std::size_t k_places_bytes_max = k_mib_bytes;

/// Adds what is unfinished below the offset `end`.
void keep_unfinished(const subscription& reader, const stream_row& s, std::uint64_t end,
                     const v1::RemovalRow& row, v1::KeptPlaces& to) {
  for (const std::uint64_t number : reader.ranges().of_stream(s.id)) {
    const range& r = *reader.ranges().find(number);
    if (r.next >= end) break;
    v1::KeptPlaces::Range& kept = *to.add_ranges();
    kept.set_subscription(reader.id);
    kept.set_next(r.next);
    kept.set_end(std::min(r.end, end));
  }
  const bool is_behind = reader.is_behind() && s.next_offset != 0 &&
                         (reader.position() <= s.last_position || reader.splits_run());
  // A retention may also take the records that come later, before they are reached.
  if (!is_behind && row.kind() != v1::RemovalRow::RETENTION) return;
  v1::KeptPlaces::Unreached& rest = *to.add_unreached();
  rest.set_subscription(reader.id);
  rest.set_position(is_behind ? reader.position() : row.position());
  rest.set_from_ms(reader.from_ms());
  rest.set_from_offset(reader.passed_end(s.id));
  rest.set_splits_run(is_behind && reader.splits_run());
}

/// The spans of each subscription.
using unfinished_spans = std::map<std::uint64_t, std::vector<offset_span>>;

result<unfinished_spans> spans_in(const v1::SavedPlaces::Stream& places, const stream_row& copy) {
  unfinished_spans all;
  for (const v1::KeptPlaces::Range& r : places.ranges()) {
    std::vector<offset_span>& spans = all[r.subscription()];
    if (r.next() >= r.end() || r.end() > copy.next_offset ||
        (!spans.empty() && r.next() < spans.back().end))
      return error{errc::invalid_argument, "the places of its subscriptions are malformed"};
    spans.push_back({r.next(), r.end()});
  }
  return all;
}

}  // namespace

void keep_places(state_tables& state, v1::RemovalRow& row) {
  if (state.rules() < proto::k_cluster_version_breaks) return;
  std::size_t bytes = 0;
  for (v1::KeptStream& kept : *row.mutable_streams()) {
    if (bytes > k_places_bytes_max) break;
    const stream_row& s = *state.streams.find(kept.id());
    const std::uint64_t end = row.kind() == v1::RemovalRow::TRIM ? kept.trimmed_to() : UINT64_MAX;
    v1::KeptPlaces places;
    if (row.kind() != v1::RemovalRow::DELETE) {
      for (const cursor_info& cursor : state.cursors.list(s)) {
        if (cursor.offset.value() >= end) continue;
        v1::KeptPlaces::Cursor& passed = *places.add_cursors();
        passed.set_name(cursor.name);
        passed.set_offset(cursor.offset.value());
      }
    }
    state.subscriptions.for_each_reader(s.name, [&](const subscription& reader) {
      if (static_cast<std::size_t>(places.ranges_size()) <= k_places_bytes_max / 8)
        keep_unfinished(reader, s, end, row, places);
    });
    if (const std::size_t more = places.ByteSizeLong(); more != 0) {
      bytes += more;
      *kept.mutable_places() = std::move(places);
    }
  }
  row.set_has_places(bytes <= k_places_bytes_max);
  if (row.has_places()) return;
  for (v1::KeptStream& kept : *row.mutable_streams())
    kept.clear_places();
}

void begin_passing(state_tables& state, const stream_row& copy, const proto::undo_mark& mark) {
  const v1::RemovalRow* const row = state.kept.deletion_of(mark.source);
  const bool is_known = row != nullptr && row->position() == mark.position && row->has_places() &&
                        state.kept.deleted(mark.source)->name() == copy.name;
  const bool merges = state.kept.is_merge(copy.id);
  if (!is_known && !merges) return;
  state.subscriptions.for_each_reader(copy.name, [&](subscription& reader) {
    if (merges || reader.started_at() < mark.position) reader.pass_copy(copy.id);
  });
}

void pass_copied(state_tables& state, const stream_row& copy, std::uint64_t records) {
  if (state.rules() < proto::k_cluster_version_breaks) return;
  state.subscriptions.for_each_reader(copy.name, [&](subscription& reader) {
    if (reader.passed_end(copy.id) != 0) reader.pass_copied(records);
  });
}

status finish_passing(state_tables& state, const stream_row& copy,
                      const v1::SavedPlaces::Stream* places, const write_step& at) {
  std::vector<subscription*> readers;
  state.subscriptions.for_each_reader(copy.name, [&](subscription& reader) {
    // A restore also finishes streams, and its subscriptions may pass over an earlier copy in them.
    if (reader.passed_end(copy.id) == k_unfinished_copy) readers.push_back(&reader);
  });
  if (readers.empty()) return {};
  auto spans = places != nullptr ? spans_in(*places, copy) : unfinished_spans{};
  if (!spans) return spans.error();
  const offset_span whole{state.streams.floor_of(copy).offset, copy.next_offset};
  // A subscription without room gets one range too many: it must not keep the stream offline.
  for (subscription* const reader : readers) {
    if (places == nullptr && whole.first < whole.end) (*spans)[reader->id] = {whole};
    reader->take_unfinished(copy, (*spans)[reader->id], at.position);
    state.subscriptions.note_changed(*reader, at.position, at.out.changed);
  }
  return {};
}

}  // namespace cairn::actors
