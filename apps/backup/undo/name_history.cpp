#include "apps/backup/undo/name_history.hpp"

#include "apps/backup/take/stream_trail.hpp"
#include "proto/merge_event.hpp"

namespace cairn::backup {

result<name_history::finding> name_history::search(const cluster_access& cluster) const {
  // A merge deletes streams too, but their records are in its copy.
  const auto is_loss = [this](const proto::saved_run& r) {
    const auto event = event_of(r);
    return event && event->stream == name && !event->is<proto::op::trim>() &&
           event->only_if != proto::k_merge_event_mark && !kept.contains(r.stream);
  };
  std::optional<finding> found;
  const status read = cluster.read_runs(name, position, end, [&](proto::backup_page& page) {
    // Ids only rise, so a run with the holder's id or a higher one follows the holder's creation.
    const auto later = std::ranges::find_if(
        page.runs, [this](const proto::saved_run& r) { return r.stream >= holder && !r.is_gap(); });
    if (std::any_of(page.runs.begin(), later, is_loss)) {
      found = finding::lost_stream;
    } else if (has_lost_packs && lost_events::of(page, false).reach(position, time_ms)) {
      found = finding::lost_events;
    } else if (later != page.runs.end()) {
      found = finding::none;
    }
    return found ? status(error{errc::not_found, "this only ends the reading"}) : status();
  });
  if (!found && !read) return read.error();
  return found.value_or(finding::none);
}

}  // namespace cairn::backup
