#include "storage/objects/directory_store.hpp"

#include "storage/files/paths.hpp"
#include "storage/files/whole_file.hpp"

namespace cairn::storage {

status directory_store::put(const std::string& name, std::string_view bytes) {
  const std::string path = path_of(name);
  status written = replace_whole_file(*env_, path, as_byte_span(bytes));
  // A node on this machine needs the page cache more.
  if (auto file = env_->open(path, open_mode::read)) (*file)->drop_cache(0, 0);
  return written;
}

result<shared_bytes> directory_store::get(const std::string& name) {
  return read_whole_file(*env_, path_of(name), k_object_bytes_max);
}

result<shared_bytes> directory_store::get_range(const std::string& name, std::uint64_t first,
                                                std::uint64_t size_bytes) {
  check_range(first, size_bytes);
  const auto file = env_->open(path_of(name), open_mode::read);
  if (!file) return file.error();
  std::string bytes(size_bytes, '\0');
  const auto count = (*file)->pread(std::as_writable_bytes(std::span(bytes)), first);
  if (!count) return count.error();
  if (*count < size_bytes) return too_short(name, first + size_bytes);
  return shared_bytes::from(std::move(bytes));
}

result<object_list> directory_store::list(const std::string& prefix) {
  object_list found;
  const auto entries = env_->list_with_prefix(path_, prefix);
  if (entries.code() == errc::not_found) return found;
  if (!entries) return entries.error();
  for (const directory_entry& entry : *entries) {
    if (!entry.is_directory) found[entry.name].size_bytes = entry.size_bytes;
  }
  return found;
}

status directory_store::remove(const std::string& name) {
  if (auto removed = env_->remove(path_of(name)); !removed) return removed;
  return env_->sync_directory(path_);
}

status directory_store::lock() {
  if (auto made = env_->make_directories(path_); !made) return made;
  auto taken = env_->lock_directory(path_);
  if (!taken) return taken.error();
  lock_ = *std::move(taken);
  return {};
}

std::string directory_store::describe(std::string_view name) const {
  return join_path(path_, name);
}

std::string directory_store::path_of(const std::string& name) const {
  check_name(name);
  return join_path(path_, name);
}

}  // namespace cairn::storage
