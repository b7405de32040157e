#include "storage/files/second_copy.hpp"

#include "storage/base/log_line.hpp"
#include "storage/files/paths.hpp"
#include "storage/files/whole_file.hpp"

namespace cairn::storage {
namespace {

/// disk_full also stands for a lack of descriptors, and removing a file does not help then.
bool lacks_space(env& env, const std::string& path, std::uint64_t bytes) {
  constexpr std::uint64_t k_file_overhead_bytes = 1U << 20U;
  const auto free = env.free_bytes(parent_path(path));
  return free && *free < bytes + k_file_overhead_bytes;
}

}  // namespace

status refresh_copy(env& env, const std::string& path, byte_span bytes) {
  const auto found = read_whole_file(env, copy_path(path), bytes.size());
  if (found && found->text() == as_text(bytes)) return {};
  const status written = replace_whole_file(env, copy_path(path), bytes);
  return written.code() == errc::disk_full ? remove_copy(env, path) : written;
}

status replace_with_copy(env& env, const std::string& path, byte_span bytes,
                         const std::function<bool(const std::string&)>& is_intact) {
  status written = replace_whole_file(env, path, bytes);
  if (written.code() == errc::disk_full && lacks_space(env, path, bytes.size())) {
    if (!is_intact(path) && is_intact(copy_path(path))) {
      if (auto restored = restore_from_copy(env, path); !restored) return restored;
    }
    // Deletions wait for these files, so nothing else may be able to make room.
    if (auto removed = remove_copy(env, path); !removed) return removed;
    written = replace_whole_file(env, path, bytes);
  }
  return written ? refresh_copy(env, path, bytes) : written;
}

status remove_copy(env& env, const std::string& path) {
  if (env.open(copy_path(path), open_mode::read).code() == errc::not_found) return {};
  if (auto removed = env.remove(copy_path(path)); !removed) return removed;
  return env.sync_directory(parent_path(path));
}

status restore_from_copy(env& env, const std::string& path) {
  const auto bytes = read_whole_file(env, copy_path(path), UINT32_MAX);
  if (!bytes) return bytes.error();
  status written = replace_whole_file(env, path, bytes->span());
  if (written.code() == errc::disk_full) {
    written = env.rename(copy_path(path), path);
    if (written) written = env.sync_directory(parent_path(path));
  }
  if (!written) return written;
  log_warning(log_component::storage)
      .field("file", path)
      .say("restored a damaged or missing file from its copy. Check the disk (dmesg, smartctl).");
  return {};
}

status check_room_for_copy(env& env, const std::string& path, std::uint64_t bytes,
                           std::uint64_t kept_bytes) {
  const auto free = env.free_bytes(parent_path(path));
  if (!free || (*free / 4 >= bytes && *free - bytes >= kept_bytes)) return {};
  return error{errc::disk_full, "no room for a copy of " + path};
}

}  // namespace cairn::storage
