#include "net/tls/watched_files.hpp"

#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

namespace cairn::net {

result<std::string> read_small_file(const std::string& path) {
  constexpr off_t k_bytes_max = 4 << 20;
  // O_NONBLOCK: opening a named pipe would wait.
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  struct stat facts {};
  std::string text;
  std::string cause;
  if (file < 0 || ::fstat(file, &facts) != 0) {
    cause = std::strerror(errno);
  } else if (S_ISDIR(facts.st_mode)) {
    cause = "it is a directory, not a regular file (Docker mounts a missing file as a directory)";
  } else if (!S_ISREG(facts.st_mode) || facts.st_size > k_bytes_max) {
    cause = "expected a regular file of at most 4 MiB";
  } else {
    text.resize(static_cast<std::size_t>(facts.st_size));
    const auto count = ::read(file, text.data(), text.size());
    if (count != facts.st_size) cause = count < 0 ? std::strerror(errno) : "it is being written";
  }
  if (file >= 0) ::close(file);
  if (cause.empty()) return text;
  return error{errc::invalid_argument, "cannot read " + path + ": " + cause};
}

result<bool> watched_files::poll(const loader& load) {
  std::vector<std::string> now;
  for (const auto& path : paths_) {
    auto text = path.empty() ? std::string() : read_small_file(path);
    if (!text) return text.error();
    now.push_back(*std::move(text));
  }
  const bool settled = loaded_.empty() || now == seen_;
  seen_ = std::move(now);
  if (!settled || seen_ == loaded_) return false;
  if (auto done = load(seen_); !done) return done.error();
  loaded_ = seen_;
  return true;
}

}  // namespace cairn::net
