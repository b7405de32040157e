#pragma once
// A directory for one run of a benchmark.

#include <string>

namespace cairn::bench {

/// Creates a directory in `parent`. The destructor removes it with its contents.
class scratch_dir {
public:
  explicit scratch_dir(const std::string& parent);
  ~scratch_dir();
  scratch_dir(const scratch_dir&) = delete;
  scratch_dir& operator=(const scratch_dir&) = delete;

  [[nodiscard]] std::string path(const std::string& name) const { return path_ + "/" + name; }

private:
  std::string path_;
};

/// The default location for a benchmark's files. It is next to the program's directory, because
/// /tmp may be a tmpfs.
[[nodiscard]] std::string default_scratch_parent();

/// Removes a directory or file of a finished step.
void remove_tree(const std::string& path);

}  // namespace cairn::bench
