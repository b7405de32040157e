// Reads the pages of an undo: the removals, streams as they were before one, and their records. It
// follows each stream's chain of runs, so the size of the log does not matter.
#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/streams/topic_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "actors/state/upkeep/removal_table.hpp"
#include "actors/streams/read/chosen_runs.hpp"
#include "actors/streams/read/place_search.hpp"
#include "proto/cairn/v1/kafka_backup.pb.h"
#include "proto/cairn/v1/undo.pb.h"
#include "proto/saved_consumers.hpp"

namespace cairn::actors {
namespace {

using storage::run;

error removal_has_ended() {
  return {errc::not_found,
          "too late: the removed records are no longer kept. The time of undo_ms has passed, or "
          "the cluster needed the disk space or the memory, or had to erase them"};
}

const v1::KeptStream* stream_in(const v1::RemovalRow& row, std::uint64_t id) {
  const auto found = std::ranges::find(row.streams(), id, &v1::KeptStream::id);
  return found == row.streams().end() ? nullptr : &*found;
}

/// Null: it has ended. The number 0 stands for one that took nothing, to read a stream as it is.
removal_table::row_ptr removal_at(const stream_state& state, const removed_place& place) {
  if (place.removal == 0 && place.end != 0) return std::make_shared<v1::RemovalRow>();
  const auto row = state.kept().all().find(place.removal);
  return row == state.kept().all().end() ? nullptr : row->second;
}

/// A stream as it is now, or was at its deletion.
struct last_seen {
  stream_view view;
  proto::saved_stream saved;  // without cursors, unless it is deleted
  removal_table::row_ptr removal;
};

result<last_seen> last_seen_at(const stream_state& state, const removed_place& place,
                               const std::shared_ptr<const run_tables>& tables) {
  const auto removal = removal_at(state, place);
  if (!removal) return removal_has_ended();
  if (place.row != 0 && !state.kept().all().contains(place.row)) return removal_has_ended();
  last_seen seen;
  seen.removal = removal;
  if (const auto* const s = state.find(place.stream)) {
    seen.view = view_of(state, *s, tables);
    seen.saved = {seen.view.info, s->id, s->durable ? s->durable->last_seq : "", {}};
    return seen;
  }
  if (place.removal == 0) return error{errc::not_found, "a stream was deleted while it was read"};
  const v1::KeptStream* const last = state.kept().deleted(place.stream);
  if (last == nullptr) return removal_has_ended();
  auto page = proto::decode_page({nullptr, as_byte_span(last->page())});
  if (!page) return page.error();
  CAIRN_CHECK(page->streams.size() == 1, "the deleted stream {} has no row", last->id());
  seen.saved = std::move(page->streams[0]);
  seen.view = {liveness(state).of_stream(last->id(), floor_before(*last)),
               static_cast<const stream_info&>(seen.saved),
               last->id(),
               last->total_bytes(),
               last->last_position(),
               tables,
               state.history().head().may_have_holes(),
               last->may_have_gaps(),
               state.history().has_lost_packs(),
               state.history().end()};
  return seen;
}

/// Of a stream that exists, or is kept after its deletion.
std::uint64_t purged_end_of(const stream_state& state, std::uint64_t id) {
  const v1::KeptStream* const last = state.kept().deleted(id);
  return last != nullptr ? purged_end_before(*last) : state.compaction().purged_tombstones_end(id);
}

/// Tells up to which offset records may have replaced those from before the removal, and
/// tombstones have been purged since.
proto::compaction_mark mark_since(const stream_state& state, const v1::RemovalRow& removal,
                                  std::uint64_t id) {
  const v1::KeptStream* const last = state.kept().deleted(id);
  const std::uint64_t end =
      last != nullptr ? last->compact_to() : state.compaction().of(id).compact_to;
  const v1::KeptStream* const then = stream_in(removal, id);
  const bool took_all = then != nullptr && then->trimmed_to() == then->next_offset();
  const std::uint64_t purged = purged_end_of(state, id);
  return {
      id, took_all ? std::min(end, then->next_offset()) : end, 0,
      then == nullptr || purged > std::max(then->purged_offset(), then->purged_end()) ? purged : 0};
}

/// The runs below this floor were dead before the removal. It does not rise during an undo. For a
/// stream that the removal does not name, no such floor is known: see pass_doubtful_gap().
storage::run_floor dead_before(const last_seen& s) {
  const auto* const then = stream_in(*s.removal, s.view.id);
  return then != nullptr ? floor_before(*then) : storage::run_floor{};
}

/// A gap row does not tell where a floor lies in it, and the node that copies may still have its
/// runs. Only the last of them is surely above the floor, so the stream starts there.
void pass_doubtful_gap(const run& first, stream_view& s) {
  const bool is_above = s.floor.time_ms == 0 && s.floor.position <= first.first_position() &&
                        s.floor.bytes <= first.bytes_before;
  if (first.is_gap() && !is_above) s.info.bounds.lowest = record_offset(first.end_offset() - 1);
}

storage::run as_gap(storage::run r) {
  shared_bytes none;
  cut_to({r.offset + r.cut, r.end_offset(), true}, r, none);
  return r;
}

class removed_search : run_search {
public:
  removed_search(const read_source& source, read_outcome& out)
      : run_search(source.disk, out), source_(source) {}

  status answer(const removed_query& query) {
    if (query.places.empty()) list(query.prefix, query.from);
    for (const removed_place& place : query.places) {
      if (is_full()) break;
      had_nothing_ = false;
      status done = place.end == 0 ? describe(place, query.with_later) : copy(place);
      // Only while the row exists, a search that finds nothing means that there was nothing.
      const bool is_kept = source_.streams.with_state([&](const stream_state& state, const auto&) {
        const auto removal = removal_at(state, place);
        if (!removal) return false;
        marks_.push_back(mark_since(state, *removal, place.stream));
        if (had_nothing_) marks_.back().compact_to = 0;
        return true;
      });
      if (!is_kept) out_.lost = false;
      if (!is_kept) return removal_has_ended();
      if (!done) return done;
    }
    proto::join_pieces(page_.runs);
    page_.marks = std::move(marks_);
    if (!attached_.empty())
      page_.runs.push_back({.bytes = shared_bytes::from(std::move(attached_))});
    out_.reply = backup_reply{shared_bytes::from(proto::encode_page(page_))};
    return {};
  }

private:
  [[nodiscard]] bool is_full() const {
    return bytes_ >= proto::k_page_bytes || page_.runs.size() >= rows_max_;
  }

  void list(std::string_view prefix, std::uint64_t from) {
    v1::SavedRemovals found;
    bool may_be_few = !prefix.empty();
    const auto look = [&](const stream_state& state, const auto&) {
      const auto& all = state.kept().all();
      found.set_has_lost_packs(state.history().has_lost_packs());
      page_.time_ms = state.kept().complete_from_ms();
      // A merge lists each of its names several times, so a narrow prefix must cost only its rows.
      const auto few = std::exchange(may_be_few, false)
                           ? state.kept().numbers_under(prefix, k_look_rows)
                           : std::nullopt;
      const auto first_from = [&](std::uint64_t number) {
        if (!few) return all.lower_bound(number);
        const auto own = std::ranges::lower_bound(*few, number);
        return own == few->end() ? all.end() : all.find(*own);
      };
      auto next = first_from(from);
      for (std::size_t i = 0; next != all.end() && i < search_budget(k_look_rows) && !is_full();
           next = first_from(next->first + 1), ++i) {
        const v1::RemovalRow& row = *next->second;
        if (!row.streams().empty() && !row.streams(0).name().starts_with(prefix)) continue;
        v1::RemovalRow& brief = (*found.mutable_rows())[next->first];
        brief.set_kind(row.kind());
        brief.set_position(row.position());
        brief.set_time_ms(row.time_ms());
        brief.set_lacks_cursors(row.lacks_cursors());
        brief.set_is_undone(row.is_undone());
        for (const v1::KeptStream& s : row.streams()) {
          v1::KeptStream& named = *brief.add_streams();
          named.set_id(s.id());
          named.set_name(s.name());
          named.set_trimmed_to(s.trimmed_to());
          named.set_next_offset(s.next_offset());
          found.set_kept_bytes(found.kept_bytes() + bytes_removed_from(s));
        }
        bytes_ += brief.ByteSizeLong();
      }
      from = page_.next_id = next == all.end() ? 0 : next->first;
      return from != 0 && !is_full();
    };
    while (source_.streams.with_state(look)) {
    }
    describe_room(*found.mutable_room());
    proto::attach(page_, found);
  }

  void describe_room(v1::RoomForCopies& to) const {
    const auto counted = source_.streams.counted();
    const streams_summary now = source_.streams.summary();
    to.set_cap_bytes(now.settings.retention_bytes);
    to.set_next_position(now.applied.next_position.value());
    const auto has_bucket = [](const auto& member) {
      return member.second && member.second->has_bucket;
    };
    to.set_awaits_uploads(
        now.rules >= proto::k_cluster_version_one_history &&
        std::ranges::any_of(source_.streams.report_settings().members, has_bucket));
    if (!counted) return;
    to.set_counted_bytes(counted->bytes + now.applied_bytes - counted->applied_bytes);
    to.set_measured_to(counted->position.value());
  }

  /// Adds the ranges that are open now. Those of a deleted stream count as aborted.
  void save_open(const stream_state& state, std::uint64_t id) {
    const auto& open = state.transactions().open_ranges();
    for (auto range = open.next(id); range; range = open.next(id, range->end))
      page_.open.push_back({id, range->first, range->end});
  }

  /// Gives the stream the floor, settings and topic that it had at the removal.
  void rewind(const stream_state& state, const removed_place& place, last_seen& s) {
    const auto row = state.kept().all().find(place.row);
    const v1::KeptStream* const then =
        row == state.kept().all().end() ? nullptr : stream_in(*row->second, place.stream);
    v1::SavedKafka kafka;
    if (const auto topic = state.topics().find(place.stream)) {
      kafka.add_topics()->set_stream_id(place.stream);
      *kafka.mutable_topics(0)->mutable_row() = *topic;
      kafka.AppendToString(&attached_);
    }
    if (then != nullptr) {
      s.view.floor = floor_before(*then);
      s.saved.settings = settings_before(*then);
      if (then == &row->second->streams(0))
        attached_ += row->second->kafka();  // the later one counts
    }
    if (s.removal->streams().empty())
      s.view.floor.position = std::min(s.view.floor.position, s.removal->first_position());
  }

  status describe(const removed_place& place, bool with_later) {
    const std::size_t attached_bytes = attached_.size();
    std::optional<place_facts> facts;
    std::optional<std::uint64_t> purged;
    auto s = source_.streams.with_state([&](const stream_state& state, const auto& tables) {
      auto seen = last_seen_at(state, place, tables);
      if (seen) rewind(state, place, *seen);
      if (seen && state.rules() >= proto::k_cluster_version_breaks) {
        purged = purged_end_of(state, place.stream);
        if (with_later || seen->removal->kind() == v1::RemovalRow::DELETE)
          facts = place_facts_of(state, seen->view, place.removal);
      }
      save_open(state, place.stream);
      page_.has_transactions = state.transactions().was_used();
      return seen;
    });
    if (!s) return s.error();
    proto::saved_stream& saved = s->saved;
    runs_.clear();
    if (auto found = find_start(s->view); !found) return found;
    if (s->removal->streams().empty() && !runs_.empty()) pass_doubtful_gap(runs_[0], s->view);
    saved.bounds.lowest = s->view.info.bounds.lowest;
    saved.bytes = s->view.info.bytes;
    if (s->removal->kind() != v1::RemovalRow::DELETE) {
      saved.cursors.clear();  // they are of a later time
      if (auto cut = with_later ? status() : cut_at_removal(*s); !cut) return cut;
    }
    if (purged) {
      auto places = facts ? find_places(s->view, *facts, disk_, out_) : v1::SavedPlaces::Stream();
      if (!places) return places.error();
      places->set_id(place.stream);
      places->set_purged_offset(*purged);
      v1::SavedPlaces all;
      *all.add_places() = *std::move(places);
      all.AppendToString(&attached_);
    }
    bytes_ += proto::saved_bytes(saved) + attached_.size() - attached_bytes;
    page_.streams.push_back(std::move(saved));
    return {};
  }

  /// find_lowest(), which by itself would pass over missing runs.
  status find_start(stream_view& s) {
    const storage::run_floor& floor = s.floor;
    s.info.bounds.lowest = record_offset(floor.offset);
    s.info.bytes = s.total_bytes;
    if (auto found = find_lowest(s); !found) return found;
    const std::uint64_t lowest = s.info.bounds.lowest.value();
    if (lowest == floor.offset || floor.time_ms != 0) return {};
    const run first =
        runs_.empty() ? run{.previous = s.last_position, .bytes_before = s.total_bytes} : runs_[0];
    if (first.cut != 0 || first.previous < floor.position ||
        first.previous_end_bytes() <= floor.bytes)
      return {};
    return missing(s, lowest - 1);
  }

  status cut_at_removal(last_seen& s) {
    const v1::KeptStream* const then = stream_in(*s.removal, s.view.id);
    result<record_offset> end = record_offset(then != nullptr ? then->next_offset() : 0);
    if (then == nullptr) {
      end = find_first(
          s.view, {.offset = s.saved.bounds.lowest.value(), .position = s.removal->position()});
    }
    if (!end) return end.error();
    had_nothing_ = then == nullptr && *end == s.saved.bounds.lowest && !runs_.empty() &&
                   runs_[0].first_position() >= s.removal->position();
    for (int i = 0; then != nullptr && i + 1 < then->uncommitted_size(); i += 2)
      page_.open.push_back({s.view.id, then->uncommitted(i), then->uncommitted(i + 1)});
    if (*end == s.saved.bounds.next) return {};
    s.saved.bounds = {std::min(s.saved.bounds.lowest, *end), *end};
    s.saved.last_append_ms = 0;
    s.saved.durable.closed = false;
    s.saved.last_seq.clear();
    return {};
  }

  error missing(const stream_view& s, std::uint64_t offset) {
    out_.lost = true;  // no file is damaged
    return {errc::corruption,
            fmt::format("offset {} of stream '{}' is no longer stored. If its own retention has "
                        "just taken it, start again, or copy fewer partitions at a time",
                        offset, s.info.name)};
  }

  // A page has whole appends, because retention by size keeps or drops those.
  [[nodiscard]] bool wants_more() const {
    return next_ < read_end_ && (next_ < append_end_ || !is_full());
  }

  status copy(const removed_place& place) {
    next_ = append_end_ = place.offset;
    read_end_ = place.end;
    dead_ = {};
    while (wants_more()) {
      storage::run_floor from{.offset = next_};
      const auto s = source_.streams.with_state(
          [&](const stream_state& state, const auto& tables) -> result<last_seen> {
            if (source_.streams.is_stale(state)) return stale_files();
            round_ = state.compaction().finished_round();
            from.position = state.applied().kept_below.value();
            auto seen = last_seen_at(state, place, tables);
            // With today's floor, the search would take a dropped run for an expired one.
            if (seen && seen->view.may_have_gaps) seen->view.floor = dead_ = dead_before(*seen);
            return seen;
          });
      if (!s) return s.error();
      if (read_end_ > s->view.info.bounds.next.value())
        return error{errc::invalid_argument, "places: an offset is beyond the end of its stream"};
      const auto chain = locate(s->view, from);
      if (!chain) return chain.error();
      for (const std::size_t table : chain->tables) {
        if (auto copied = copy_table(s->view, table); !copied) return copied;
      }
      if (next_ == from.offset) return chain->beyond ? missing(s->view, next_) : chain->beyond;
    }
    return {};
  }

  status copy_table(const stream_view& s, std::size_t table) {
    const table_view tables(*s.tables);
    for (bool goes_on = true; goes_on && wants_more();) {
      const std::uint64_t first = next_;
      if (auto found = find(s, table, {.offset = first}, k_look_rows); !found) return found;
      chosen_runs chosen;
      source_.streams.with_state([&](const stream_state& state, const auto&) {
        for (const run& r : runs_) {
          // Gap rows overlap, so a later row may have the offset.
          if (!wants_more() || r.end_offset() <= next_ || r.offset + r.cut > next_) continue;
          // A gap row can span the floor. The node that had it has then named too low a start.
          const bool is_gap = r.is_gap() || !dead_.keeps(r);
          bytes_ += chosen.add(state, is_gap ? as_gap(r) : r, page_);
          next_ = r.end_offset();
          if (!is_gap) append_end_ = next_ + r.rest_count;
        }
      });
      if (s.may_have_gaps && is_overtaken(source_.streams, tables.cleaned(table).get(),
                                          tables.begin_of(table), round_))
        return error{errc::unavailable, "a compaction has replaced the file; try again"};
      std::vector<shared_bytes> bytes;
      if (auto read = tables.read(source_.log, table, chosen.stored(), false, bytes); !read) {
        out_.last_position = record_offset(chosen.stored()[bytes.size()].position);
        return read;
      }
      chosen.fill(bytes, page_);
      goes_on = next_ > first && runs_.size() == k_look_rows;
    }
    return {};
  }

  const read_source& source_;
  const std::size_t rows_max_ = search_budget(proto::k_page_rows);
  proto::backup_page page_;
  std::vector<proto::compaction_mark> marks_;  // one for each place that was begun
  std::string attached_;                       // a v1::SavedKafka, and v1::SavedPlaces
  bool had_nothing_ = false;  // the described stream, at the removal; so nothing was replaced
  // Of the stream that is being copied.
  std::uint64_t next_ = 0;
  std::uint64_t append_end_ = 0;
  storage::run_floor dead_;  // see dead_before()
  std::uint64_t round_ = 0;  // the finished one when its tables were taken
};

}  // namespace

status answer_query(const read_source& source, const removed_query& query, read_outcome& out) {
  return removed_search(source, out).answer(query);
}

}  // namespace cairn::actors
