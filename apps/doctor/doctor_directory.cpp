#include "apps/doctor/doctor.hpp"
#include "apps/first_release_data/migration.hpp"
#include "net/explain/advice.hpp"
#include "net/explain/human.hpp"
#include "net/explain/retirement_text.hpp"
#include "storage/files/paths.hpp"
#include "storage/files/posix_env.hpp"
#include "storage/files/retired_file.hpp"

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <fmt/format.h>
#include <fstream>
#include <mntent.h>
#include <random>
#include <sys/stat.h>
#include <sys/sysmacros.h>

namespace cairn::console {

namespace {

namespace fs = std::filesystem;

constexpr std::size_t k_piece_bytes = std::size_t{4} << 20U;
constexpr std::size_t k_probe_bytes = 8 * k_piece_bytes;
constexpr std::size_t k_page_bytes = 4096;
constexpr std::size_t k_syncs_max = 200;
/// For each of the two measurements.
constexpr std::uint64_t k_probe_ns_max = 1'000'000'000;
/// Even the fastest NVMe drives take longer for a write.
constexpr std::uint64_t k_credible_sync_ns = 5'000;

void check_owners(const std::string& path, const struct stat& top, std::vector<finding>& into) {
  if ((top.st_mode & S_IWOTH) != 0) {
    into.push_back({"owners", weight::bad, fmt::format("Every user may write to {}.", path),
                    "Give the node a directory of its own, with mode 700."});
  }
  std::error_code failed;
  for (fs::recursive_directory_iterator at(path, failed), end; !failed && at != end;
       at.increment(failed)) {
    struct stat file {};
    if (at->path().filename() == "lost+found") {
      at.disable_recursion_pending();
    } else if (::lstat(at->path().c_str(), &file) == 0 && file.st_uid != top.st_uid) {
      into.push_back({"owners", weight::bad,
                      fmt::format("{} belongs to user {}, but the directory to user {}.",
                                  at->path().string(), file.st_uid, top.st_uid),
                      "Give all files of a data directory to the node's user with 'chown -R'."});
      return;
    }
  }
  into.push_back(failed ? finding{"owners", weight::note,
                                  fmt::format("Cannot list {}: {}.", path, failed.message()),
                                  "Run this as the node's user."}
                        : finding{"owners", weight::good, "All files have the same owner."});
}

/// Looks at names only, so it is quick and works beside a running node.
finding judge_contents(storage::env& env, const std::string& path) {
  const auto has = [&](const std::string& directory, auto matches) {
    const auto entries = env.list(directory);
    return entries && std::ranges::any_of(*entries, matches, &storage::directory_entry::name);
  };
  std::ifstream meta(path + "/meta.toml");
  if (!meta) {
    const int cause = errno;
    if (cause == ENOENT &&
        !has(path, [](const auto& name) { return name != "lost+found" && name != "lock"; }))
      return {"data", weight::note, "The directory is empty."};
    return {"data", weight::bad,
            fmt::format("Cannot read {}/meta.toml: {}.", path, std::strerror(cause)),
            "Check that this is the node's data directory, and that you may read it."};
  }
  bool fresh = false;
  for (std::string line; std::getline(meta, line);)
    fresh = fresh || line == "fresh = true";
  const auto log = path + "/logs/default";
  if (const auto old = first_release::needs_migration(env, log); old && *old) {
    return {"data", weight::note,
            "The log is from the first release, and the next start migrates it. The records were "
            "not checked.",
            "Use 'cairn verify'. The migration needs room for a second copy of the log."};
  }
  if (!fresh &&
      !has(log, [](const auto& name) { return name.ends_with(storage::k_store_suffix); })) {
    return {"data", weight::bad, fmt::format("The log is missing from {}.", log),
            "If the node does not start, replace it. If it was the only member, restore a backup."};
  }
  return {"data", weight::note, "The records were not checked.", "Use 'cairn verify'."};
}

struct mount_facts {
  std::string type = "an unknown file system";
  std::string unsafe_option{};
};

/// A later mount hides earlier ones, so the last match counts.
mount_facts mount_of(const std::string& path) {
  std::error_code ignored;
  const auto inside = fs::canonical(path, ignored).string() + "/";
  mount_facts found;
  FILE* const table = ::setmntent("/proc/self/mounts", "r");
  if (table == nullptr) return found;
  bool below_root = false;
  while (const mntent* one = ::getmntent(table)) {
    const std::string at = one->mnt_dir;
    // The root may be listed after mounts that were moved into it.
    if (at == "/" ? below_root : !inside.starts_with(at + "/")) continue;
    below_root = at != "/";
    found = {one->mnt_type};
    for (const char* option : {"nobarrier", "barrier=0", "volatile", "fsync=volatile"}) {
      if (::hasmntopt(one, option) != nullptr) found.unsafe_option = option;
    }
  }
  ::endmntent(table);
  return found;
}

bool claims_no_cache(dev_t device) {
  for (const char* disk : {".", ".."}) {  // ".." for a partition
    std::ifstream file(fmt::format("/sys/dev/block/{}:{}/{}/queue/write_cache", major(device),
                                   minor(device), disk));
    if (std::string mode; std::getline(file, mode)) return mode == "write through";
  }
  return false;
}

struct disk_speed {
  std::uint64_t bytes_per_s = 0;
  std::uint64_t sync_ns = 0;  ///< median
};

result<disk_speed> measure_disk(storage::env& env, const std::string& path) {
  const auto name = fmt::format("{}/doctor-{:x}.tmp", path, env.random_u64());
  const auto file = env.open(name, storage::open_mode::create);
  if (!file) return file.error();
  // Without a name, nothing is left behind if this process is killed.
  if (auto removed = env.remove(name); !removed) return removed.error();
  // Zeros would measure compression.
  std::vector<std::uint64_t> noise(k_piece_bytes / sizeof(std::uint64_t));
  std::ranges::generate(noise, std::mt19937_64(env.random_u64()));
  std::vector<std::uint64_t> syncs;
  const auto write = [&](std::size_t size, std::uint64_t position) {
    const byte_span piece(reinterpret_cast<byte_span::pointer>(noise.data()), size);
    if (auto done = (*file)->pwrite({&piece, 1}, position); !done) return done;
    const auto before = env.monotonic_ns();
    auto done = (*file)->sync_data();
    syncs.push_back(env.monotonic_ns() - before);
    return done;
  };
  auto begun = env.monotonic_ns();
  std::uint64_t written = 0;
  do {
    if (auto done = write(k_piece_bytes, written); !done) return done.error();
    written += k_piece_bytes;
  } while (written < k_probe_bytes && env.monotonic_ns() - begun < k_probe_ns_max);
  const auto rate = written * 1'000'000'000 / (env.monotonic_ns() - begun + 1);
  // Like the log, small writes go to space that already holds data.
  (*file)->drop_cache(0, 0);
  syncs.clear();
  begun = env.monotonic_ns();
  do {
    if (auto done = write(k_page_bytes, syncs.size() * k_page_bytes); !done) return done.error();
  } while (syncs.size() < k_syncs_max && env.monotonic_ns() - begun < k_probe_ns_max);
  std::ranges::sort(syncs);
  return disk_speed{rate, syncs[syncs.size() / 2]};
}

finding judge_speed(const result<disk_speed>& speed) {
  if (!speed) {
    return {"disk", weight::bad, fmt::format("Cannot measure the disk: {}.", speed.error().detail),
            "Check the free space, your permissions and 'dmesg'."};
  }
  const bool slow = speed->sync_ns > k_slow_sync_ms * 1'000'000;
  return {"disk", slow ? weight::bad : weight::good,
          fmt::format("In a short test, the disk wrote {}/s, and a small sync took {} (median).",
                      bytes_text(speed->bytes_per_s), short_time_text(speed->sync_ns)),
          slow ? "Every append waits for a sync: use a faster or dedicated disk." : ""};
}

/// Never reports "ok": only a power cut shows what a disk keeps.
finding judge_syncs(const mount_facts& mount, dev_t device, const result<disk_speed>& speed) {
  if (mount.type == "tmpfs" || mount.type == "ramfs") {
    return {"fdatasync", weight::bad,
            fmt::format("The directory is on {}: a reboot deletes all records.", mount.type),
            "Move it to a disk."};
  }
  if (!mount.unsafe_option.empty()) {
    return {"fdatasync", weight::bad,
            fmt::format("With the mount option {}, a power cut can lose synced records.",
                        mount.unsafe_option),
            "Remove the option."};
  }
  if (speed && speed->sync_ns < k_credible_sync_ns) {
    return {"fdatasync", weight::bad, "Syncs return too fast to have reached a disk.",
            "Unless this is persistent memory, look for eatmydata or ZFS's sync=disabled."};
  }
  return {"fdatasync", weight::note,
          fmt::format("Only a power cut can show whether this disk ({}) keeps synced data.{}",
                      mount.type,
                      claims_no_cache(device)
                          ? " It reports no write cache, so the kernel never asks it to flush one."
                          : ""),
          "Check that the drive, and any RAID controller or hypervisor, obeys flushes or has "
          "power-loss protection."};
}

}  // namespace

std::string manual_page(std::string_view page) {
  const fs::path installed = "share/doc/cairn" / fs::path(page).lexically_relative("docs");
  std::error_code ignored;
  // The program is PREFIX/bin/cairn, or CHECKOUT/build/PRESET/bin/cairn.
  const fs::path prefix = fs::read_symlink("/proc/self/exe", ignored).parent_path().parent_path();
  for (const fs::path& file : {prefix / installed, prefix.parent_path().parent_path() / page}) {
    if (fs::exists(file, ignored)) return file.string();
  }
  return ("/usr" / installed).string();
}

status check_directory(const std::string& path, std::vector<finding>& into) {
  struct stat top {};
  const int cause = ::stat(path.c_str(), &top) != 0 ? errno : S_ISDIR(top.st_mode) ? 0 : ENOTDIR;
  if (cause != 0) {
    return error{errc::invalid_argument, fmt::format("{}: {}", path, std::strerror(cause))};
  }
  check_owners(path, top, into);
  const auto env = storage::make_posix_env();
  into.push_back(judge_contents(*env, path));
  // judge_contents() has reported a directory that cannot be read.
  if (const auto retired = storage::read_retired_file(*env, path); retired) {
    if (const std::optional<retirement_facts>& facts = *retired)
      into.push_back(retirement_finding("The node", *facts));
  }
  const auto free = env->free_bytes(path);
  if (!free) return free.error();
  const bool tight = *free < k_free_bytes_min;
  into.push_back({"space", tight ? weight::bad : weight::good,
                  fmt::format("{} of disk space is free.", bytes_text(*free)),
                  tight ? fmt::format("{} The speed was not measured.", k_advice_full) : ""});
  // A running node needs the last free bytes more than this test does.
  const auto speed = tight ? error{errc::disk_full, {}} : measure_disk(*env, path);
  if (!tight) into.push_back(judge_speed(speed));
  into.push_back(judge_syncs(mount_of(path), top.st_dev, speed));
  return {};
}

}  // namespace cairn::console
