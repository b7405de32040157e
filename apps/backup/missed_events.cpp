#include "apps/backup/missed_events.hpp"

#include "storage/base/topic.hpp"

#include <algorithm>

namespace cairn::backup {
namespace {

void raise_end(missed_events::stream_ends& ends, std::string_view name, std::uint64_t end) {
  std::uint64_t& known = ends[std::string(name)];
  known = std::max(known, end);
}

/// For a target that does not show which trims have happened below the position `end`.
void add_all_trims(const restore_plan& plan, std::uint64_t end, missed_events& to) {
  for (const auto& [id, s] : plan.streams) {
    if (s.bounds.lowest != record_offset{}) raise_end(to.trimmed, s.name, end);
  }
}

/// Takes the backups, newest first. The references must outlive it.
class event_search {
public:
  event_search(const restore_plan& plan, std::uint64_t position, unix_ms from_ms)
      : plan_(plan), position_(position), from_ms_(from_ms) {}

  [[nodiscard]] bool is_complete() const { return !unknown_.reach(position_, from_ms_); }

  /// The reader has passed an entry of this time, so it has missed no older event.
  void has_passed(unix_ms time_ms) { from_ms_ = std::max(from_ms_, time_ms); }

  /// True if all events that are still unknown happened before this backup was taken. Time tells
  /// that only while the log's clock runs.
  [[nodiscard]] bool may_be_in(const manifest& backup) const {
    return !unknown_.reach(backup.position, backup.log_ms + (backup.is_ahead() ? 0 : 1));
  }

  /// @pre may_be_in(backup).
  status read(target& from, const manifest& backup, pacer& pace) {
    std::vector<parcel> parcels = backup.records;
    std::erase_if(parcels, [this](const parcel& p) {
      return p.end <= position_ || p.begin >= unknown_.position;
    });
    lost_events lost;
    status done = read_parcels(from, backup, parcels, [&](proto::backup_page& page) {
      for (const proto::saved_run& r : page.runs)
        add(r);
      if (const auto some = lost_events::of(page, !backup.prefix.empty());
          some.reach(position_, from_ms_))
        lost = {std::max(lost.position, some.position), std::max(lost.time_ms, some.time_ms)};
      return pace.pass(page);
    });
    if (done)
      unknown_ = {std::min(unknown_.position, lost.position),
                  std::min(unknown_.time_ms, lost.time_ms)};
    return done;
  }

  [[nodiscard]] missed_events found() && {
    found_.unknown_below = is_complete() ? 0 : unknown_.position;
    return std::move(found_);
  }

private:
  void add(const proto::saved_run& r) {
    if (r.is_gap() || r.position >= plan_.source.position) return;
    if (r.position < position_) has_passed(r.time_ms);
    if (r.position + std::max<std::uint64_t>(r.count, 1) <= position_) return;
    const auto planned = plan_.streams.find(r.stream);
    const auto event = event_of(r);
    if (event && !event->is<proto::op::trim>()) {
      raise_end(found_.deleted, event->stream, r.position + 1);
    } else if (planned != plan_.streams.end()) {
      const std::uint64_t lowest = planned->second.bounds.lowest.value();
      const std::uint64_t gone = event ? 1 : std::min(r.count, lowest - std::min(lowest, r.offset));
      if (gone != 0) raise_end(found_.trimmed, planned->second.name, r.position + gone);
    }
  }

  const restore_plan& plan_;
  const std::uint64_t position_;
  unix_ms from_ms_;
  lost_events unknown_{plan_.source.position, k_setting_max};  // no backup so far has shown them
  missed_events found_;
};

}  // namespace

name_set missed_by(const missed_events::stream_ends& ends, std::uint64_t position,
                   std::string_view prefix) {
  name_set names;
  if (position == 0) return names;  // the reader has built nothing
  const std::string_view stem = stem_of_prefix(prefix);
  for (auto one = ends.lower_bound(stem); one != ends.end() && one->first.starts_with(stem);
       ++one) {
    if (position < one->second && prefix_selects(prefix, one->first)) names.insert(one->first);
  }
  return names;
}

result<missed_events> find_missed_events(target& from, const restore_plan& plan,
                                         std::uint64_t position, unix_ms from_ms, pacer& pace) {
  missed_events found;
  const auto is_whole = [](const auto& s) { return s.second.bounds.lowest == record_offset{}; };
  if (position == 0 || (plan.has_all_ids && std::ranges::all_of(plan.streams, is_whole)))
    return found;
  // A history keeps no names of deleted streams. It lists the streams of a later moment than the
  // end of its records, so even a reader at that end may have missed an event.
  if (plan.read_records) {
    add_all_trims(plan, UINT64_MAX, found);
    found.unknown_below = plan.has_all_ids ? 0 : UINT64_MAX;
    return found;
  }
  auto numbers = backup_numbers(from);
  if (!numbers) return numbers.error();
  std::erase_if(*numbers, [&plan](std::uint64_t number) { return number > plan.source.number; });
  event_search search(plan, position, from_ms);
  for (; !numbers->empty() && !search.is_complete(); numbers->pop_back()) {
    const auto backup = read_manifest(from, numbers->back());
    if (backup && backup->position <= position) search.has_passed(backup->log_ms);
    if (backup && !search.may_be_in(*backup)) break;
    const status read = backup ? search.read(from, *backup, pace) : backup.error();
    if (!read && read.code() != errc::corruption && read.code() != errc::not_found)
      return read.error();
  }
  found = std::move(search).found();
  if (plan.has_all_ids) found.unknown_below = 0;
  // A backup notes which deletions it lacks, but not which trims.
  add_all_trims(plan, std::min(plan.source.cleaned_to, plan.source.position), found);
  return found;
}

}  // namespace cairn::backup
