#pragma once
// The files of a running node stay in the directory that it has opened. If that is renamed or
// deleted, or a link is switched, the path may lead to another directory, which must not be
// touched.

#include "storage/files/env.hpp"

#include <string>

namespace cairn::apps {

/// The POSIX environment. Thread-safe, except for anchor().
class anchored_env final : public storage::env {
public:
  anchored_env();
  ~anchored_env() override;
  anchored_env(const anchored_env&) = delete;
  anchored_env& operator=(const anchored_env&) = delete;

  /// From now on, paths that begin with `directory` mean the one that is there now. That needs
  /// /proc. Call it once, when the directory is locked and no other thread uses files.
  void anchor(const std::string& directory);
  /// True if the path leads elsewhere by now, or nowhere.
  [[nodiscard]] bool has_moved() const;
  /// True if the directory was deleted or emptied. Another node may be using it.
  [[nodiscard]] bool is_gone() const;

  result<std::unique_ptr<storage::file>> open(const std::string& path,
                                              storage::open_mode mode) override {
    return posix_->open(real(path), mode);
  }
  status rename(const std::string& from, const std::string& to) override {
    return posix_->rename(real(from), real(to));
  }
  status remove(const std::string& path) override { return posix_->remove(real(path)); }
  status make_directories(const std::string& path) override;
  result<std::vector<storage::directory_entry>> list(const std::string& path) override {
    return posix_->list(real(path));
  }
  result<std::vector<storage::directory_entry>> list_with_prefix(const std::string& path,
                                                                 std::string_view prefix) override {
    return posix_->list_with_prefix(real(path), prefix);
  }
  status sync_directory(const std::string& path) override {
    return posix_->sync_directory(real(path));
  }
  result<std::unique_ptr<storage::directory_lock>> lock_directory(
      const std::string& path) override {
    return posix_->lock_directory(real(path));
  }
  result<std::uint64_t> free_bytes(const std::string& path) override {
    return posix_->free_bytes(real(path));
  }
  unix_ms now_ms() override { return posix_->now_ms(); }
  std::uint64_t monotonic_ns() override { return posix_->monotonic_ns(); }
  std::uint64_t random_u64() override { return posix_->random_u64(); }

private:
  [[nodiscard]] bool is_inside(const std::string& path) const;
  /// `path` itself until the directory has moved, so that errors name it.
  [[nodiscard]] std::string real(const std::string& path) const;

  const std::unique_ptr<storage::env> posix_;
  std::string path_;
  std::string own_path_;  // leads to directory_, whatever its name
  // While they are open, no other file can get their inode numbers.
  int directory_ = -1;
  int lock_ = -1;
};

}  // namespace cairn::apps
