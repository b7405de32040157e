// Opening: finds the files of the log, and removes those left by an interrupted change.

#include "storage/files/paths.hpp"
#include "storage/files/slot_file.hpp"
#include "storage/log/durable_mark.hpp"
#include "storage/log/log_shared.hpp"
#include "storage/log/recovery.hpp"
#include "storage/log/segmented_log.hpp"
#include "storage/log/spare_segments.hpp"

#include <algorithm>
#include <utility>

namespace cairn::storage {

status segmented_log::load(recovery_report& report) {
  auto content = list_log_directory(env_, directory_);
  if (!content) return content.error();
  auto mark = durable_mark::open(env_, join_path(directory_, k_mark_name));
  if (!mark) return mark.error();
  mark_ = std::move(*mark);
  auto& bases = content->segments;
  if (auto s = load_start(bases); !s) return s;
  if (start_.installing) {
    report.removed_files += bases.size();
    if (auto s = finish_install(bases); !s) return s;
    bases.clear();
  }

  // A trim removes files after the new start is durable; finish one that was interrupted. Such a
  // file may already have been recycled under its old name, so its content is ignored.
  while (!bases.empty() && bases[0] <= start_.index) {
    for (const auto suffix : {k_index_suffix, k_store_suffix}) {
      const auto path = join_path(directory_, segment_file_name(bases[0], suffix));
      if (auto s = env_.remove(path); !s) return s;
    }
    ++report.removed_files;
    bases.erase(bases.begin());
  }
  if (auto s = check_names(bases); !s) return s;
  for (const auto* names : {&content->temporaries, &content->orphan_indexes}) {
    for (const auto& name : *names) {
      if (auto s = env_.remove(join_path(directory_, name)); !s) return s;
      ++report.removed_files;
    }
  }
  for (const auto& spare : content->spares)
    spares_->adopt(spare.name, spare.size_bytes);
  shared_->lowest = shared_->visible_end = start_.lowest.value();
  next_offset_ = durable_offset_ = start_.first_offset;
  next_index_ = start_.index.next();
  durable_index_ = start_.index;
  last_term_ = start_.term;
  last_timestamp_ms_ = start_.last_timestamp_ms;
  if (!bases.empty()) {
    if (auto s = load_segments(bases, report); !s) return s;
    if (auto s = cut_recycled(); !s) return s;
  } else {
    // Pre-fill the first segment too. The first append reports any failure.
    spares_->prepare_one(UINT64_MAX);
  }
  if (next_offset_ < start_.lowest) {
    return error{
        errc::corruption,
        fmt::format("{}: the log starts at position {}, but its records end at position {}",
                    directory_, start_.lowest.value(), next_offset_.value())};
  }
  shared_->visible_index = start_.index.value();
  shared_->unpublished.reset(durable_index_,
                             {next_offset_, active_ ? active_->extent.end_bytes : 0});
  if (auto s = load_configs(); !s) return s;
  publish_again();
  request_spare();
  return {};
}

// Removes what the file of the active segment held before, which would stay until it is sealed.
status segmented_log::cut_recycled() {
  if (config_.recycles || !active_ || !active_->header.recycled) return {};
  active_->allocated_bytes = active_->filled_bytes = active_->extent.end_bytes;
  if (auto s = active_->handles->store->truncate(active_->extent.end_bytes); !s) return s;
  return active_->handles->store->sync_data();
}

// Published entries are committed and never truncated. If the log is shorter, the disk has lost
// durable data. Then only the remaining entries count as published.
void segmented_log::publish_again() {
  const log_index shown = std::min(mark_->published(), durable_index_);
  if (shown < mark_->published()) mark_->set_published(shown);
  shared_->remember_in(mark_.get());
  // A corrupt entry is reported when it is read.
  if (shown > start_.index) static_cast<void>(publisher().publish(shown));
}

status segmented_log::load_start(const std::vector<log_index>& bases) {
  const std::string path = join_path(directory_, k_start_name);
  if (env_.open(path, open_mode::read).code() == errc::not_found) {
    if (!bases.empty()) {
      return error{errc::corruption,
                   fmt::format("{}: missing, although there are segments: the start of the log is "
                               "unknown",
                               path)};
    }
    // Create this file first, so that it exists whenever log.start does.
    const std::string configs = join_path(directory_, k_configs_name);
    if (auto s = write_config_file(env_, configs, {}); !s) return s;
  }
  auto opened = slot_file::open(env_, path, encode_log_start({}));
  if (!opened) return opened.error();
  start_file_ = std::move(*opened);
  const auto found = decode_log_start(start_file_->value());
  if (!found) {
    return error{errc::corruption, fmt::format("{}: unsupported format ({} bytes)", path,
                                               start_file_->value().size())};
  }
  start_ = *found;
  return start_file_->keep_copy(env_, path);
}

status segmented_log::check_names(const std::vector<log_index>& bases) const {
  const auto& mark = mark_->current();
  if (bases.empty()) {
    if (!mark) return {};
    return error{errc::corruption, fmt::format("{}: all segment files are missing", directory_)};
  }
  if (bases[0] != start_.index.next()) {
    return error{errc::corruption,
                 fmt::format("{}: the log starts with entry {}, but its first segment is {}: "
                             "earlier segments are missing",
                             directory_, start_.index.next().value(),
                             segment_file_name(bases[0], k_store_suffix))};
  }
  if (mark && mark->base_index > bases.back().value()) {
    return error{errc::corruption,
                 fmt::format("{}: segment {} is missing, although it held data", directory_,
                             segment_file_name(log_index(mark->base_index), k_store_suffix))};
  }
  return {};
}

status segmented_log::load_segments(const std::vector<log_index>& bases, recovery_report& report) {
  segment_list list;
  auto header = read_store_header(env_, directory_, bases[0], config_.log_id);
  if (!header) return header.error();
  if (header->base_offset != start_.first_offset) {
    return error{errc::corruption,
                 fmt::format("{}: the first segment begins at position {}, not at {}", directory_,
                             header->base_offset.value(), start_.first_offset.value())};
  }
  for (std::size_t i = 0; i + 1 < bases.size(); ++i) {
    auto next = read_store_header(env_, directory_, bases[i + 1], config_.log_id);
    if (!next) return next.error();
    auto loaded = load_sealed_segment(env_, directory_, *header, *next, report);
    if (!loaded) return loaded.error();
    sealed_bytes_ += (*loaded)->extent.end_bytes;
    add_segment(list, *loaded);
    header = std::move(next);
  }
  auto active =
      load_active_segment(env_, directory_, *header, mark_->current(), index_bytes(), report);
  if (!active) return active.error();
  active_ = *active;
  add_segment(list, *active);

  const store_extent& end = active_->extent;
  next_offset_ = durable_offset_ = end.next_offset;
  next_index_ = end.next_index;
  durable_index_ = log_index(end.next_index.value() - 1);
  shared_->set_segments(std::move(list));
  note_last_entry();
  // Durably clear the record of the graceful close before the log takes any write.
  set_mark(*active_, end.end_bytes);
  return mark_->sync();
}

void segmented_log::note_last_entry() {
  last_term_ = start_.term;
  last_timestamp_ms_ = start_.last_timestamp_ms;
  const auto list = shared_->segments();
  const auto part = std::ranges::find_if(list->rbegin(), list->rend(),
                                         [](const auto& p) { return p->extent.frames > 0; });
  if (part == list->rend()) return;
  last_term_ = (*part)->extent.last_term;
  last_timestamp_ms_ = (*part)->extent.last_timestamp_ms;
}

}  // namespace cairn::storage
