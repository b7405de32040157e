#include "actors/streams/read/place_search.hpp"

namespace cairn::actors {
namespace {

class place_search : run_search {
public:
  place_search(const stream_view& s, const place_facts& facts, disk_use disk, read_outcome& out)
      : run_search(disk, out), s_(s), facts_(facts) {}

  result<v1::SavedPlaces::Stream> answer() {
    found_.set_id(s_.id);
    found_.set_may_have_gaps(s_.may_have_gaps);
    std::uint64_t known_to = 0;  // the rows so far show all that was passed below this offset
    for (const removal_table::row_ptr& row : facts_.rows) {
      const auto& kept = *std::ranges::find(row->streams(), s_.id, &v1::KeptStream::id);
      const auto end = end_of_passed(*row, kept);
      if (!end) return end.error();
      // The row of a trim in between may have ended.
      for (const place_facts::reader& reader : facts_.readers) {
        if (row != facts_.rows.front() && add(reader.id, known_to, kept.floor_offset()))
          unknown_.insert(reader.name);
      }
      known_to = std::max({known_to, kept.floor_offset(), *end});
      if (auto taken = take_row(*row, kept, *end); !taken) return taken.error();
    }
    // A merge has not deleted the stream yet when it prints its warnings. The row of that deletion
    // will begin at the present floor, and so leave such a stretch too.
    if (!facts_.rows.empty() &&
        std::max(known_to, s_.info.bounds.lowest.value()) < facts_.floor.offset) {
      for (const place_facts::reader& reader : facts_.readers)
        unknown_.insert(reader.name);
    }
    finish();
    return std::move(found_);
  }

private:
  /// The places below this offset are the row's. Those that it has not passed have moved on.
  result<std::uint64_t> end_of_passed(const v1::RemovalRow& row, const v1::KeptStream& kept) {
    if (row.kind() == v1::RemovalRow::TRIM) return kept.trimmed_to();
    return row.kind() == v1::RemovalRow::RETENTION ? first_kept_by(facts_.floor)
                                                   : result<std::uint64_t>(UINT64_MAX);
  }

  result<std::uint64_t> first_kept_by(storage::run_floor from) {
    runs_.clear();
    from.offset = std::max(from.offset, s_.info.bounds.lowest.value());
    if (from.offset >= s_.info.bounds.next.value()) return s_.info.bounds.next.value();
    const auto first = find_first(s_, from);
    if (!first) return first.error();
    return first->value();
  }

  result<std::uint64_t> first_unreached(const v1::KeptPlaces::Unreached& rest) {
    storage::run_floor from{
        .offset = rest.from_offset(), .time_ms = rest.from_ms(), .position = rest.position()};
    auto first = first_kept_by(from);
    if (!first || !rest.splits_run()) return first;
    from.position = runs_.empty() ? s_.last_position : runs_[0].previous;
    if (const auto earlier = first_kept_by(from); !earlier) return earlier.error();
    if (runs_.empty() || runs_[0].is_gap() || runs_[0].position >= rest.position()) return first;
    const std::uint64_t inside = runs_[0].offset + rest.position() - runs_[0].position;
    return std::min(*first, std::max(inside, rest.from_offset()));
  }

  status take_row(const v1::RemovalRow& row, const v1::KeptStream& kept, std::uint64_t end) {
    if (kept.had_open()) found_.set_had_open(true);
    if (!row.has_places() && row.kind() != v1::RemovalRow::DELETE) found_.set_lacks_cursors(true);
    for (const v1::KeptPlaces::Cursor& cursor : kept.places().cursors()) {
      if (cursor.offset() >= end) continue;
      std::uint64_t& lowest = cursors_.emplace(cursor.name(), cursor.offset()).first->second;
      lowest = std::min(lowest, cursor.offset());
    }
    std::map<std::uint64_t, const place_facts::reader*> known;
    for (const place_facts::reader& reader : facts_.readers) {
      if (row.has_places() && reader.started_at < row.position()) {
        known.emplace(reader.id, &reader);
      } else {
        unknown_.insert(reader.name);
        add(reader.id, kept.floor_offset(), end);
      }
    }
    // A trim or a deletion removes its records at once, but a retention goes on removing them. Say
    // that a limit of 50 records is set, and a worker then finishes 200 new ones. The row shows all
    // 200 as unfinished. Nothing tells which of the 150 removed ones the worker got in time, so it
    // gets them all again, and the merge must warn of that.
    const bool may_be_outdated = row.kind() == v1::RemovalRow::RETENTION;
    for (const v1::KeptPlaces::Range& r : kept.places().ranges()) {
      if (!known.contains(r.subscription())) continue;
      if (add(r.subscription(), r.next(), std::min(r.end(), end)) && may_be_outdated)
        unknown_.insert(known.at(r.subscription())->name);
    }
    for (const v1::KeptPlaces::Unreached& rest : kept.places().unreached()) {
      if (!known.contains(rest.subscription())) continue;
      const auto first = first_unreached(rest);
      if (!first) return first.error();
      const place_facts::reader& reader = *known.at(rest.subscription());
      if (add(reader.id, *first, end) && may_be_outdated && reader.reached > rest.position())
        unknown_.insert(reader.name);
    }
    return {};
  }

  /// False if the stream has none of these offsets.
  bool add(std::uint64_t reader, std::uint64_t next, std::uint64_t end) {
    next = std::max(next, s_.info.bounds.lowest.value());
    end = std::min(end, s_.info.bounds.next.value());
    if (next < end) spans_.insert({reader, next, end});
    return next < end;
  }

  void finish() {
    v1::KeptPlaces::Range* last = nullptr;
    for (const auto& [reader, next, end] : spans_) {
      if (last == nullptr || last->subscription() != reader || last->end() < next) {
        last = found_.add_ranges();
        last->set_subscription(reader);
        last->set_next(next);
      }
      last->set_end(std::max(last->end(), end));
    }
    for (const auto& [name, offset] : cursors_) {
      v1::KeptPlaces::Cursor& cursor = *found_.add_cursors();
      cursor.set_name(name);
      cursor.set_offset(offset);
    }
    for (const std::string& name : unknown_)
      found_.add_unknown(name);
  }

  const stream_view& s_;
  const place_facts& facts_;
  std::set<std::array<std::uint64_t, 3>> spans_;  // of a subscription; they may overlap
  std::map<std::string, std::uint64_t> cursors_;
  std::set<std::string> unknown_;
  v1::SavedPlaces::Stream found_;
};

}  // namespace

place_facts place_facts_of(const stream_state& state, const stream_view& s, std::uint64_t removal) {
  place_facts facts{.rows = state.kept().rows_from(s.id, removal)};
  if (const stream_row* const live = state.find(s.id)) facts.floor = state.floor_of(*live);
  if (const v1::KeptStream* const last = state.kept().deleted(s.id))
    facts.floor = floor_before(*last);
  for (const auto& [name, reader] : state.subscriptions().all()) {
    if (proto::selects(reader->settings(), s.info.name))
      facts.readers.push_back({reader->id, name, reader->started_at(),
                               reader->is_behind() ? reader->position() : UINT64_MAX});
  }
  return facts;
}

result<v1::SavedPlaces::Stream> find_places(const stream_view& s, const place_facts& facts,
                                            disk_use disk, read_outcome& out) {
  return place_search(s, facts, disk, out).answer();
}

}  // namespace cairn::actors
