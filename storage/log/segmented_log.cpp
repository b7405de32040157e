#include "storage/log/segmented_log.hpp"

#include "storage/base/checksum.hpp"
#include "storage/base/planted_bug.hpp"
#include "storage/files/paths.hpp"
#include "storage/files/slot_file.hpp"
#include "storage/log/background_work.hpp"
#include "storage/log/durable_mark.hpp"
#include "storage/log/log_reader.hpp"
#include "storage/log/log_scrubber.hpp"
#include "storage/log/log_shared.hpp"
#include "storage/log/log_start.hpp"
#include "storage/log/recovery.hpp"
#include "storage/log/spare_segments.hpp"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

namespace cairn::storage {

namespace {

constexpr std::uint64_t k_segment_bytes_min = 4 * k_kib_bytes;
constexpr std::uint64_t k_index_bytes_default_max = 16 * k_mib_bytes;
constexpr std::uint64_t k_index_share = 16;
constexpr std::uint64_t k_fill_ahead_bytes = k_mib_bytes;

segment_info info_of_segment(const segment& part) {
  return {part.header.base_index,       part.header.base_offset, part.extent.next_offset,
          part.extent.end_bytes,        part.sealed.load(),      part.extent.first_timestamp_ms,
          part.extent.last_timestamp_ms};
}

}  // namespace

segmented_log::segmented_log(env& env, std::string directory, const log_config& config)
    : env_(env),
      directory_(std::move(directory)),
      config_(config),
      shared_(std::make_shared<log_shared>(env, std::max(1u, config.open_segments_max))),
      spares_(std::make_shared<spare_segments>(env, directory_,
                                               std::min(config.segment_bytes, config.prefill_bytes),
                                               config.spare_segments_max, config.recycles)),
      background_(std::make_shared<background_work>()) {}

segmented_log::~segmented_log() {
  background_->stop();
  shared_->remember_in(nullptr);
}

result<std::unique_ptr<segmented_log>> segmented_log::open(env& env, std::string directory,
                                                           const log_config& config,
                                                           recovery_report& report) {
  if (config.segment_bytes < k_segment_bytes_min || config.segment_bytes > k_segment_bytes_max) {
    return error{errc::invalid_argument,
                 fmt::format("segment_bytes {} is not in {}..{}", config.segment_bytes,
                             k_segment_bytes_min, k_segment_bytes_max)};
  }
  if (auto s = env.make_directories(directory); !s) return s.error();
  auto log = std::unique_ptr<segmented_log>(new segmented_log(env, std::move(directory), config));
  if (auto s = log->load(report); !s) return s.error();
  return log;
}

std::uint64_t segmented_log::index_bytes() const {
  const std::uint64_t wanted =
      config_.index_bytes != 0
          ? config_.index_bytes
          : std::min(config_.segment_bytes / k_index_share, k_index_bytes_default_max);
  return std::max<std::uint64_t>(wanted / sizeof(index_entry), 1) * sizeof(index_entry);
}

status segmented_log::refusal() const {
  if (fenced_) {
    return error{errc::io_error,
                 fmt::format("{}: fenced: an earlier write or sync failed", directory_)};
  }
  if (closed_) return error{errc::unavailable, fmt::format("{}: closed", directory_)};
  return {};
}

// Never returns disk_full, which would tell the caller that nothing was written and that it may try
// again. A copy-on-write file system can run out of space in the middle of any write.
status segmented_log::fence(status failed) {
  fenced_ = true;
  if (failed.code() == errc::disk_full) return error{errc::io_error, failed.error().detail};
  return failed;
}

status segmented_log::sync() {
  if (auto s = refusal(); !s) return s;
  if (!active_ || active_->durable_bytes == active_->extent.end_bytes) return {};
  spread_zeros(active_->extent.end_bytes - active_->durable_bytes);
  usual_sync_bytes_ =
      (7 * usual_sync_bytes_ + active_->extent.end_bytes - active_->durable_bytes) / 8;
  if (active_->extent.end_bytes > active_->filled_bytes) {
    if (auto s = fill_ahead(); !s) return fence(s);
  }
  if (auto s = active_->handles->store->sync_data(); !s && !planted(41)) {
    // The file may be a renamed spare, and then its errors have the old name.
    return fence(error{s.code(), fmt::format("{}: {}", active_->store_path, s.error().detail)});
  }
  active_->durable_bytes = active_->extent.end_bytes;
  ++active_->syncs;
  durable_offset_ = next_offset_;
  durable_index_ = log_index(next_index_.value() - 1);
  set_mark(*active_, active_->durable_bytes);
  // A mark without space just stays too low.
  return mark_->last_set().code() == errc::io_error ? fence(mark_->last_set()) : status();
}

// This space is only reserved, so each sync also commits the file system's journal. That matters
// only for small writes. One of them also writes zeros ahead, so the next ones avoid the commit. No
// frame was ever here, so a crash may keep any part of the zeros.
status segmented_log::fill_ahead() {
  segment& target = *active_;
  const std::uint64_t end = target.extent.end_bytes;
  target.filled_bytes = end;
  if (end - target.durable_bytes >= k_large_sync_bytes || end >= target.allocated_bytes) return {};
  // Large writes would use up the zeros, and so be written twice.
  if (usual_sync_bytes_ >= k_large_sync_bytes) return {};
  const std::uint64_t count = std::min(k_fill_ahead_bytes, target.allocated_bytes - end);
  if (auto s = fill_with_zeros(*target.handles->store, end, count); !s) return s;
  target.filled_bytes = end + count;
  return {};
}

void segmented_log::set_mark(const segment& of, std::uint64_t position_bytes,
                             std::uint64_t index_checksum) {
  mark_->set({of.header.identity, of.header.base_index.value(), position_bytes, index_checksum});
}

// Zero-filling ahead makes small syncs fast, but halves the throughput of large ones.
void segmented_log::request_spare() {
  background_->add(background_work::kind::luxury,
                   [spares = spares_] { spares->prepare_one(k_zeros_step_bytes); });
}

// The spare is filled a little faster than the active segment, so that every second bears the same
// share of the zeros.
void segmented_log::spread_zeros(std::uint64_t written_bytes) {
  if (config_.spare_segments_max == 0 || usual_sync_bytes_ >= k_large_sync_bytes) return;
  owed_zeros_bytes_ += std::min(written_bytes + written_bytes / 8, k_zeros_step_bytes);
  // A full queue of chores would drop more important ones.
  if (owed_zeros_bytes_ < k_zeros_step_bytes || !background_->empty()) return;
  const std::uint64_t bytes = owed_zeros_bytes_ - owed_zeros_bytes_ % k_zeros_step_bytes;
  owed_zeros_bytes_ -= bytes;
  background_->add(background_work::kind::luxury,
                   [spares = spares_, bytes] { spares->fill_more(bytes); });
}

void segmented_log::drop_spares() {
  spares_->remove_all();
}

status segmented_log::set_recycling(bool recycles) {
  if (recycles == config_.recycles) return {};
  if (auto s = sync(); !s) return s;
  if (auto s = spares_->set_recycling(recycles); !s) return s;
  config_.recycles = recycles;
  if (auto s = cut_recycled(); !s) return fence(s);
  if (auto s = env_.sync_directory(directory_); !s) return fence(s);
  return {};
}

status segmented_log::roll() {
  if (auto s = sync(); !s) return s;
  roll_before_next_ = active_ && active_->extent.frames > 0;
  return {};
}

status segmented_log::seal() {
  if (auto s = refusal(); !s) return s;
  return active_ && active_->extent.frames > 0 ? begin_segment(room_bytes()) : status();
}

status segmented_log::close() {
  if (closed_) return {};
  background_->finish();
  auto synced = sync();
  closed_ = true;
  if (!synced || !active_) return synced;
  const index_span entries = active_->handles->writable_entries().first(active_->extent.frames);
  const auto bytes = std::as_bytes(entries);
  const std::uint64_t checksum = checksum64(byte_span(bytes.data(), bytes.size()));
  // Without room for the index, the next start reads the segment instead.
  if (auto s = write_index_file(env_, *active_, entries); !s)
    return s.code() == errc::disk_full ? status() : s;
  // Set the mark last, because it confirms what has just been made durable.
  set_mark(*active_, active_->durable_bytes, checksum);
  return mark_->sync();
}

record_offset segmented_log::lowest_offset() const {
  return record_offset(shared_->lowest.load());
}
record_offset segmented_log::next_offset() const {
  return next_offset_;
}
record_offset segmented_log::durable_offset() const {
  return durable_offset_;
}
log_index segmented_log::next_index() const {
  return next_index_;
}
term_id segmented_log::last_term() const {
  return last_term_;
}
unix_ms segmented_log::last_timestamp_ms() const {
  return last_timestamp_ms_;
}
bool segmented_log::fenced() const {
  return fenced_;
}

log_index segmented_log::first_index() const {
  return start_.index.next();
}

std::uint64_t segmented_log::size_bytes() const {
  return sealed_bytes_ + (active_ ? active_->extent.end_bytes : 0);
}

// A failed truncation or reset may have removed the file itself.
bool segmented_log::is_deleted() const {
  return active_ && !active_->removed && active_->handles && active_->handles->store->is_unlinked();
}

std::vector<segment_info> segmented_log::segments() const {
  std::vector<segment_info> out;
  const auto list = shared_->segments();
  out.reserve(list->size());
  for (const auto& part : *list)
    out.push_back(info_of_segment(*part));
  return out;
}

segment_info segmented_log::segment_at(std::size_t i) const {
  return info_of_segment(*(*shared_->segments())[i]);
}

std::size_t segmented_log::segments_below(record_offset offset) const {
  const auto list = shared_->segments();
  const auto found = std::ranges::lower_bound(
      *list, offset, {}, [](const auto& part) { return part->header.base_offset; });
  return static_cast<std::size_t>(found - list->begin());
}

std::shared_ptr<log_reader> segmented_log::reader() const {
  return std::make_shared<log_reader>(shared_);
}

log_publisher segmented_log::publisher() const {
  return log_publisher(shared_);
}

log_scrubber segmented_log::scrubber() const {
  return log_scrubber(shared_);
}

std::shared_ptr<background_work> segmented_log::background() const {
  return background_;
}

}  // namespace cairn::storage
