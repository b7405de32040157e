#include "storage/objects/chunk_cache.hpp"

#include "storage/files/block_file.hpp"
#include "storage/files/paths.hpp"

#include <algorithm>

namespace cairn::storage {

const chunk_cache::level::entry* chunk_cache::level::use(chunk_id id) {
  const auto found = entries.find(id);
  if (found == entries.end()) return nullptr;
  order.splice(order.end(), order, found->second.place);
  return &found->second;
}

void chunk_cache::level::add(chunk_id id, std::uint64_t size, shared_bytes bytes) {
  remove(id);
  entries[id] = {size, std::move(bytes), order.insert(order.end(), id)};
  size_bytes += size;
}

void chunk_cache::level::remove(chunk_id id) {
  const auto found = entries.find(id);
  if (found == entries.end()) return;
  size_bytes -= found->second.size_bytes;
  order.erase(found->second.place);
  entries.erase(found);
}

std::string chunk_cache::path_of(chunk_id id) const {
  return join_path(directory_, fmt::format("{:016x}-{}.cache", id.object, id.number));
}

std::optional<shared_bytes> chunk_cache::find(chunk_id id) {
  std::unique_lock lock(mutex_);
  const level::entry* const stored = disk_.use(id);
  if (const level::entry* const recent = memory_.use(id)) return recent->bytes;
  if (stored == nullptr) return std::nullopt;
  const std::uint64_t size = stored->size_bytes;
  lock.unlock();
  auto bytes = block_reader(env_, path_of(id)).bytes(0, size);
  lock.lock();
  if (!disk_.entries.contains(id)) return std::nullopt;
  if (!bytes) {
    remove_file(id);
    return std::nullopt;
  }
  remember(id, *bytes);
  return *std::move(bytes);
}

bool chunk_cache::has(chunk_id id) const {
  const std::lock_guard lock(mutex_);
  return memory_.entries.contains(id) || disk_.entries.contains(id);
}

void chunk_cache::remember(chunk_id id, const shared_bytes& bytes) {
  memory_.add(id, bytes.size(), bytes);
  while (memory_.size_bytes > k_memory_bytes)
    memory_.remove(memory_.order.front());
}

void chunk_cache::put(chunk_id id, const shared_bytes& bytes) {
  std::unique_lock lock(mutex_);
  remember(id, bytes);
  if (!kept_.contains(id.object) || disk_.entries.contains(id) || !make_room(bytes.size())) return;
  CAIRN_CHECK(writing_.insert(id).second, "chunk {} is written twice", id.number);
  writing_bytes_ += bytes.size();
  unremoved_.erase(id);
  lock.unlock();
  const bool written = write(id, bytes);
  lock.lock();
  writing_.erase(id);
  writing_bytes_ -= bytes.size();
  if (!written || !kept_.contains(id.object)) return remove_file(id);
  disk_.add(id, bytes.size(), {});
}

bool chunk_cache::write(chunk_id id, const shared_bytes& bytes) const {
  const auto file = env_.open(path_of(id), open_mode::create);
  const byte_span piece = bytes.span();
  return file && (*file)->pwrite({&piece, 1}, 0);
}

bool chunk_cache::make_room(std::uint64_t bytes) {
  const auto free = env_.free_bytes(directory_);
  const std::uint64_t usable = (free ? *free : 0) + disk_.size_bytes;
  const std::uint64_t limit = std::min(disk_bytes_max_, usable - std::min(usable, free_bytes_min_));
  const auto fits = [&] { return disk_.size_bytes + writing_bytes_ + bytes <= limit; };
  while (!fits() && !disk_.order.empty())
    remove_file(disk_.order.front());
  return fits();
}

void chunk_cache::remove_file(chunk_id id) {
  disk_.remove(id);
  if (!env_.remove(path_of(id))) unremoved_.insert(id);
}

template <class Unwanted>
void chunk_cache::remove_objects(Unwanted unwanted) {
  for (const chunk_id id : std::list(memory_.order)) {
    if (unwanted(id.object)) memory_.remove(id);
  }
  for (const chunk_id id : std::list(disk_.order)) {
    if (unwanted(id.object)) remove_file(id);
  }
}

void chunk_cache::forget(std::uint64_t object) {
  const std::lock_guard lock(mutex_);
  remove_objects([object](std::uint64_t one) { return one == object; });
}

void chunk_cache::keep_only(std::set<std::uint64_t> objects) {
  const std::lock_guard lock(mutex_);
  kept_ = std::move(objects);
  remove_objects([this](std::uint64_t one) { return !kept_.contains(one); });
}

bool chunk_cache::is_tidy() {
  const std::lock_guard lock(mutex_);
  std::erase_if(unremoved_, [this](chunk_id id) { return env_.remove(path_of(id)).ok(); });
  return unremoved_.empty() &&
         std::ranges::all_of(writing_, [this](chunk_id id) { return kept_.contains(id.object); });
}

void chunk_cache::keep_free(std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  free_bytes_min_ = bytes;
  if (!disk_.order.empty()) static_cast<void>(make_room(0));
}

std::uint64_t chunk_cache::disk_bytes() const {
  const std::lock_guard lock(mutex_);
  return disk_.size_bytes;
}

}  // namespace cairn::storage
