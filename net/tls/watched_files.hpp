#pragma once
// Small files that an operator replaces while the node runs: certificates, keys, the policy.

#include "storage/base/result.hpp"

#include <functional>
#include <string>
#include <vector>

namespace cairn::net {

/// Reads a regular file of at most 4 MiB. invalid_argument names the path and the cause.
[[nodiscard]] result<std::string> read_small_file(const std::string& path);

/// Files that belong together. It compares their content, so it does not matter how they are
/// replaced. Not thread-safe.
class watched_files {
public:
  using loader = std::function<status(const std::vector<std::string>& contents)>;

  /// An empty path stands for an empty file.
  explicit watched_files(std::vector<std::string> paths) : paths_(std::move(paths)) {}

  /// Calls `load` if the files differ from the last accepted version, and returns true if it
  /// accepts them. Two calls must see the same change first, because a half-written policy is
  /// valid, too. The first call loads at once. Errors repeat until the files are fixed.
  [[nodiscard]] result<bool> poll(const loader& load);

private:
  std::vector<std::string> paths_;
  std::vector<std::string> seen_;
  std::vector<std::string> loaded_;
};

}  // namespace cairn::net
