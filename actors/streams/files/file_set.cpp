#include "actors/streams/files/file_set.hpp"

#include "actors/state/stream_state.hpp"
#include "proto/cluster_version.hpp"

namespace cairn::actors {
namespace {

bool is_cleaned(const std::shared_ptr<storage::run_file>& table) {
  return table->info.cleaned;
}

std::uint64_t run_bytes_of(const run_files& tables) {
  std::uint64_t bytes = 0;
  for (const auto& table : tables)
    bytes += table->info.run_bytes;
  return bytes;
}

}  // namespace

result<stored_checkpoint> file_set::read() const {
  auto found = disk_.read_manifest();
  if (!found) return found.error();
  auto state = disk_.read_state(found->states);
  const status intact = state ? status() : state.error();
  if (state.code() == errc::corruption) state = disk_.read_state(found->states, true);
  if (!state) return state.error();
  if (const std::string fault = fault_of(*found, (*state)->applied()); !fault.empty())
    return error{errc::corruption, disk_.directory() + ": " + fault};
  return stored_checkpoint{*std::move(found), *std::move(state), intact};
}

void file_set::resume(const stored_checkpoint& found) {
  CAIRN_CHECK(manifest_.last_number == 0, "the set is in use already");
  manifest_ = found.content;
  saved_ = found.state->applied();
  for (const watcher& changed : watchers_)
    changed(0, {}, tables().all());
  if (readers_ != nullptr) readers_->set_files_round(manifest_.round);
  if (readers_ != nullptr) readers_->set_whole_at(manifest_.whole_at);
  if (readers_ != nullptr) readers_->set_saved(saved_);
}

std::size_t file_set::place_of(const file_edit& edit) const {
  return edit.removed.empty() ? tables().size() : tables().place_of(*edit.removed.front());
}

result<manifest> file_set::after(const file_edit& edit) const {
  manifest next = manifest_;
  const std::size_t first = place_of(edit);
  const run_files& gone = edit.removed;
  if (tables().slice(first, std::min(first + gone.size(), tables().size())) != gone)
    return error{errc::corruption, "the removed tables are not neighbours in the set"};
  if (std::ranges::any_of(gone, is_cleaned) && !std::ranges::all_of(edit.added, is_cleaned))
    return error{errc::corruption, "cleaned records cannot return to the log"};
  if (edit.saved && edit.saved->entry.index < saved_.entry.index)
    return error{errc::corruption, "the checkpoint is older than the last one"};
  if (!gone.empty() || !edit.added.empty()) next.splice(first, gone.size(), edit.added);
  if (edit.replaces_states) next.states.clear();
  if (edit.state) next.states.push_back(*edit.state);
  if (edit.copied) next.copied = *edit.copied;
  next.whole_at = edit.forgets_whole_at ? log_index{} : std::max(next.whole_at, edit.whole_at);
  next.local_from = std::max(next.local_from, edit.local_from);
  next.copied_origin = edit.copied_origin.value_or(next.copied_origin);
  next.round = edit.round.value_or(next.round);
  next.copied_round = edit.copied_round.value_or(next.copied_round);
  next.erased = edit.erased.value_or(next.erased);
  next.all_erased = edit.all_erased.value_or(next.all_erased);
  const std::size_t last = first + edit.added.size() + 1;
  if (std::string fault = fault_of(next, edit.saved.value_or(saved_), first, last); !fault.empty())
    return error{errc::corruption, std::move(fault)};
  return next;
}

void file_set::apply(const file_edit& edit) {
  auto next = after(edit);
  CAIRN_CHECK(next.ok(), "a wrong edit of {}: {}", disk_.directory(), next.error().detail);
  const std::size_t first = place_of(edit);
  const manifest before = std::exchange(manifest_, *std::move(next));
  saved_ = edit.saved.value_or(saved_);
  committed_ = manifest_.last_number == 0;  // without files, there is no manifest
  for (std::size_t i = 0; edit.replaces_states && i < before.states.size(); ++i)
    discard(before.states[i]);
  for (auto file = std::ranges::mismatch(before.copied, manifest_.copied).in1;
       file != before.copied.end(); ++file) {
    if (std::ranges::count(edit.added, *file) + std::ranges::count(manifest_.copied, *file) != 0)
      continue;
    (*file)->unload();  // an open file would keep its space
    static_cast<void>(disk_.env().remove((*file)->path));
  }
  if (readers_ != nullptr) readers_->set_files_round(manifest_.round);
  if (readers_ != nullptr) readers_->set_whole_at(manifest_.whole_at);
  if (!edit.saved && edit.removed.empty() && edit.added.empty()) return;
  old_tables_.insert(old_tables_.end(), edit.removed.begin(), edit.removed.end());
  ++changes_.tables;
  changes_.cleaned += std::ranges::any_of(edit.added, is_cleaned) || !edit.removed.empty();
  changes_.drops += !edit.removed.empty() && run_bytes_of(edit.removed) != run_bytes_of(edit.added);
  if (readers_ != nullptr) readers_->set_files(manifest_.tables);
  for (const watcher& changed : watchers_)
    changed(first, edit.removed, edit.added);
}

void file_set::set_base(table_base next) {
  if (manifest_.base.number != 0) old_states_.push_back(disk_.path(manifest_.base.name()));
  manifest_.base = std::move(next);
}

// Without room for a new base the manifest just grows, so a full disk needs none.
status file_set::renew_base() {
  if (readers_ == nullptr || readers_->summary().rules < proto::k_cluster_version_scale) return {};
  if (tables().size() <= listed_max_ / 2) set_base({});
  if ((manifest_.base.number == 0 ? tables().size() : manifest_.base.weight) <= listed_max_)
    return {};
  const table_base next{new_number()};
  const status written = disk_.write_base(next, tables());
  if (written) set_base(next);
  return written.code() == errc::disk_full ? status() : written;
}

status file_set::commit() {
  if (committed_) return {};
  if (auto renewed = renew_base(); !renewed) return renewed;
  if (auto written = disk_.write_manifest(manifest_); !written) return written;
  committed_ = true;
  ++changes_.commits;
  if (readers_ != nullptr) readers_->set_saved(saved_);
  return {};
}

status file_set::check_manifest() {
  if (manifest_.base.number != 0) {
    status base = disk_.mend_base(manifest_.base);
    if (base.code() == errc::io_error) return base;
    if (base.code() == errc::corruption) {
      set_base({});
      committed_ = false;
    }
  }
  const status mended = disk_.mend_manifest();
  if (mended.code() == errc::corruption) committed_ = false;
  return mended.code() == errc::io_error ? mended : status();
}

void file_set::remove_obsolete() {
  CAIRN_CHECK(committed_, "the manifest on the disk may still name these files");
  std::erase_if(old_states_, [this](const std::string& path) { return disk_.remove(path).ok(); });
  std::erase_if(old_tables_, [this](const auto& old) {
    return old.use_count() == 1 && disk_.remove(old->path).ok();
  });
}

void file_set::limit_memory(std::uint64_t bytes_max) {
  const std::uint64_t ever_bytes = disk_.loaded_bytes();
  if (ever_bytes - unloaded_bytes_ <= bytes_max) return;
  bytes_max -= bytes_max / 16;  // so that the next search is far off
  std::vector<std::tuple<std::uint64_t, std::size_t, std::uint64_t>> loaded;
  std::uint64_t total_bytes = 0;
  for (std::size_t i = 0; i < tables().size(); ++i) {
    const std::uint64_t bytes = tables()[i]->memory_bytes();
    if (bytes != 0) loaded.emplace_back(tables()[i]->used_ns(), i, bytes);
    total_bytes += bytes;
  }
  if (total_bytes > bytes_max) std::ranges::sort(loaded);
  for (const auto& [used_ns, i, bytes] : loaded) {
    if (total_bytes <= bytes_max) break;
    tables()[i]->unload();
    total_bytes -= bytes;
  }
  unloaded_bytes_ = ever_bytes - std::min(ever_bytes, total_bytes);
}

std::size_t file_set::index_of(std::uint64_t position) const {
  const auto found = std::ranges::partition_point(
      tables(), [position](const auto& table) { return table->info.end <= position; });
  return static_cast<std::size_t>(found - tables().begin());
}

std::uint64_t file_set::cleaned_end() const {
  const std::size_t count = cleaned_count();
  return count == 0 ? 0 : tables()[count - 1]->info.end;
}

std::uint64_t file_set::state_bytes() const {
  std::uint64_t bytes = 0;
  for (const state_file_info& state : manifest_.states)
    bytes += state.bytes;
  return bytes;
}

}  // namespace cairn::actors
