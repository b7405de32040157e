#include "storage/log/spare_segments.hpp"

#include "storage/base/units.hpp"
#include "storage/files/paths.hpp"

#include <algorithm>
#include <charconv>
#include <fmt/format.h>
#include <utility>

namespace cairn::storage {

namespace {
// Create no spare if the disk has space for fewer than this many.
constexpr std::uint64_t k_free_spares_min = 8;
constexpr std::size_t k_zeros_bytes = 256 * k_kib_bytes;
const std::vector<std::byte> k_zeros(k_zeros_bytes);
}  // namespace

status fill_with_zeros(file& target, std::uint64_t position, std::uint64_t size_bytes) {
  while (size_bytes > 0) {
    const std::uint64_t count = std::min<std::uint64_t>(size_bytes, k_zeros_bytes);
    const byte_span piece = byte_span(k_zeros).first(count);
    if (auto s = target.pwrite({&piece, 1}, position); !s) return s;
    position += count;
    size_bytes -= count;
  }
  return {};
}

namespace {

/// Syncs in steps, because the log's own syncs wait for each.
status sync_zeros(file& target, std::uint64_t at, std::uint64_t end) {
  for (; at < end; at += k_zeros_step_bytes) {
    if (auto s = fill_with_zeros(target, at, std::min(k_zeros_step_bytes, end - at)); !s) return s;
    if (auto s = target.sync_data(); !s) return s;
  }
  return {};
}

/// Makes a new file durable under its own name.
status make_spare_file(env& env, const std::string& path, std::uint64_t size_bytes,
                       std::uint64_t filled_bytes) {
  auto made = env.open(path, open_mode::create);
  if (!made) return made.error();
  if (auto s = (*made)->allocate(0, size_bytes); !s) return s;
  return sync_zeros(**made, 0, filled_bytes);
}

}  // namespace

spare_segments::spare_segments(env& env, std::string directory, std::uint64_t fill_bytes,
                               std::size_t spares_max, bool recycles)
    : env_(env),
      directory_(std::move(directory)),
      fill_bytes_(fill_bytes),
      spares_max_(spares_max),
      recycles_(recycles) {}

std::string spare_segments::next_path() {
  return join_path(directory_, fmt::format("{:06}{}", next_number_++, k_spare_suffix));
}

void spare_segments::adopt(const std::string& name, std::uint64_t size_bytes) {
  std::uint64_t number = 0;
  const auto stem = name.substr(0, name.size() - k_spare_suffix.size());
  std::from_chars(stem.data(), stem.data() + stem.size(), number);
  const std::lock_guard lock(mutex_);
  next_number_ = std::max(next_number_, number + 1);
  const std::string path = join_path(directory_, name);
  // A file of another size is from another configuration. The content is unknown, so treat the file
  // as recycled.
  if (room_for_recycled() && size_bytes >= fill_bytes_ / 2 && size_bytes <= fill_bytes_ * 2) {
    spares_.push_back({path, size_bytes, true});
  } else {
    static_cast<void>(env_.remove(path));
  }
}

status spare_segments::set_recycling(bool recycles) {
  const std::lock_guard lock(mutex_);
  recycles_ = recycles;
  while (!recycles) {
    const auto found = std::ranges::find_if(spares_, &spare::recycled);
    if (found == spares_.end()) break;
    if (auto s = env_.remove(found->path); !s && s.code() != errc::not_found) return s;
    spares_.erase(found);
  }
  return {};
}

bool spare_segments::room_for_recycled() const {
  return recycles_ && spares_max_ > 0 && spares_.size() <= spares_max_;
}

std::optional<spare_segments::spare> spare_segments::take() {
  const std::lock_guard lock(mutex_);
  if (spares_.empty()) return std::nullopt;
  spare taken = std::move(spares_.back());
  spares_.pop_back();
  return taken;
}

void spare_segments::remove_all() {
  const std::lock_guard preparing(preparing_);
  while (const auto one = take())
    static_cast<void>(env_.remove(one->path));  // otherwise the next start finds it
}

void spare_segments::give_back(spare unused) {
  const std::lock_guard lock(mutex_);
  unused.recycled = true;  // its first bytes may have been overwritten
  spares_.push_back(std::move(unused));
}

void spare_segments::prepare_one(std::uint64_t filled_bytes) {
  filled_bytes = std::min(filled_bytes, fill_bytes_);
  const std::lock_guard preparing(preparing_);
  std::string path;
  {
    const std::lock_guard lock(mutex_);
    if (spares_.size() >= spares_max_) return;
    path = next_path();
  }
  const auto room = env_.free_bytes(directory_);
  if (!room || *room < k_free_spares_min * fill_bytes_) return;
  const std::string fresh = path + std::string(k_temporary_suffix);
  const bool usable = make_spare_file(env_, fresh, fill_bytes_, filled_bytes).ok() &&
                      env_.rename(fresh, path).ok() && env_.sync_directory(directory_).ok();
  if (!usable) {
    static_cast<void>(env_.remove(fresh));
    return;
  }
  const std::lock_guard lock(mutex_);
  spares_.push_back({path, fill_bytes_, false, fill_bytes_ - filled_bytes});
}

// The file leaves the list, because zeros must never reach a segment that is in use.
void spare_segments::fill_more(std::uint64_t more_bytes) {
  const std::lock_guard preparing(preparing_);
  spare one;
  {
    const std::lock_guard lock(mutex_);
    const auto found = std::ranges::find_if(
        spares_, [](const spare& other) { return !other.recycled && other.unfilled_bytes > 0; });
    if (found == spares_.end()) return;
    one = std::move(*found);
    spares_.erase(found);
  }
  const std::uint64_t at = one.size_bytes - one.unfilled_bytes;
  one.unfilled_bytes -= std::min(one.unfilled_bytes, more_bytes);
  const auto opened = env_.open(one.path, open_mode::read_write);
  if (!opened || !sync_zeros(**opened, at, one.size_bytes - one.unfilled_bytes)) {
    static_cast<void>(env_.remove(one.path));
    return;
  }
  const std::lock_guard lock(mutex_);
  spares_.push_back(std::move(one));
}

bool spare_segments::recycle(const std::string& store_path, std::uint64_t size_bytes) {
  if (size_bytes < fill_bytes_ / 2 || size_bytes > fill_bytes_ * 2) return false;
  // On a full disk the cleaner waits for this space.
  if (const auto room = env_.free_bytes(directory_);
      room && *room < k_free_spares_min * fill_bytes_)
    return false;
  const std::lock_guard lock(mutex_);
  if (!room_for_recycled()) return false;
  std::string path = next_path();
  if (!env_.rename(store_path, path).ok()) return false;
  spares_.push_back({std::move(path), size_bytes, true});
  return true;
}

}  // namespace cairn::storage
