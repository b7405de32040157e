#include "apps/backup/missed_events.hpp"

#include <algorithm>

namespace cairn::backup {
namespace {

/// For a target that does not show when those records were removed.
name_set ever_trimmed(const restore_plan& plan) {
  name_set names;
  for (const auto& [id, s] : plan.streams) {
    if (s.bounds.lowest != record_offset{}) names.insert(s.name);
  }
  return names;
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

  [[nodiscard]] missed_events found() const { return {deleted_, trimmed_, is_complete()}; }

private:
  void add(const proto::saved_run& r) {
    if (r.is_gap() || r.position >= plan_.source.position) return;
    if (r.position < position_) has_passed(r.time_ms);
    if (r.position + std::max<std::uint64_t>(r.count, 1) <= position_) return;
    const auto planned = plan_.streams.find(r.stream);
    const auto event = event_of(r);
    if (event && !event->is<proto::op::trim>()) {
      deleted_.emplace(event->stream);
    } else if (planned != plan_.streams.end()) {
      const std::uint64_t unseen = r.offset + position_ - std::min(position_, r.position);
      if (event || unseen < planned->second.bounds.lowest.value())
        trimmed_.insert(planned->second.name);
    }
  }

  const restore_plan& plan_;
  const std::uint64_t position_;
  unix_ms from_ms_;
  lost_events unknown_{plan_.source.position, k_setting_max};  // no backup so far has shown them
  name_set deleted_;
  name_set trimmed_;
};

}  // namespace

result<missed_events> find_missed_events(target& from, const restore_plan& plan,
                                         std::uint64_t position, unix_ms from_ms, pacer& pace) {
  if (position == 0) return missed_events();  // the reader has built nothing
  // A history keeps no names of deleted streams. It lists the streams of a later moment than the
  // end of its records, so even a reader at that end may have missed an event.
  if (plan.read_records) return missed_events{{}, ever_trimmed(plan), plan.has_all_ids};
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
  missed_events found = search.found();
  found.is_complete |= plan.has_all_ids;
  // A backup notes which deletions it lacks, but not which trims.
  if (position < std::min(plan.source.cleaned_to, plan.source.position))
    found.trimmed = ever_trimmed(plan);
  return found;
}

}  // namespace cairn::backup
