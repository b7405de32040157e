#pragma once

#include <cerrno>
#include <string_view>
#include <unistd.h>

namespace cairn {

/// Writes all of `text` to a blocking descriptor. Returns 0 or an errno. Does not sync.
[[nodiscard]] inline int write_all(int descriptor, std::string_view text) {
  while (!text.empty()) {
    const ssize_t written = ::write(descriptor, text.data(), text.size());
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) return written < 0 ? errno : EIO;
    text.remove_prefix(static_cast<std::size_t>(written));
  }
  return 0;
}

}  // namespace cairn
