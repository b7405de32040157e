#include "apps/cairnd/anchored_env.hpp"

#include "storage/files/posix_env.hpp"

#include <cerrno>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

namespace cairn::apps {
namespace {

/// Other errors, as of a failing disk, prove nothing.
bool leads_elsewhere(const std::string& path, int descriptor) {
  struct stat ours {};
  struct stat found {};
  if (::fstat(descriptor, &ours) != 0) return false;
  if (::stat(path.c_str(), &found) != 0) return errno == ENOENT || errno == ENOTDIR;
  return found.st_dev != ours.st_dev || found.st_ino != ours.st_ino;
}

}  // namespace

anchored_env::anchored_env() : posix_(storage::make_posix_env()) {}

anchored_env::~anchored_env() {
  if (lock_ >= 0) ::close(lock_);
  if (directory_ >= 0) ::close(directory_);
}

void anchored_env::anchor(const std::string& directory) {
  CAIRN_CHECK(path_.empty(), "already anchored at {}", path_);
  path_ = directory;
  directory_ = ::open(directory.c_str(), O_PATH | O_CLOEXEC);
  if (directory_ >= 0) lock_ = ::openat(directory_, "lock", O_PATH | O_CLOEXEC);
  own_path_ = fmt::format("/proc/self/fd/{}", directory_);
}

bool anchored_env::has_moved() const {
  return leads_elsewhere(path_, directory_);
}

bool anchored_env::is_gone() const {
  return leads_elsewhere(real(path_ + "/lock"), lock_);
}

bool anchored_env::is_inside(const std::string& path) const {
  return directory_ >= 0 && path.starts_with(path_) &&
         (path.size() == path_.size() || path[path_.size()] == '/');
}

std::string anchored_env::real(const std::string& path) const {
  return is_inside(path) && has_moved() ? own_path_ + path.substr(path_.size()) : path;
}

status anchored_env::make_directories(const std::string& path) {
  if (is_inside(path) && is_gone())
    return error{errc::io_error, fmt::format("{} was deleted or emptied", path_)};
  return posix_->make_directories(real(path));
}

}  // namespace cairn::apps
