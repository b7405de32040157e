#pragma once
// The directory tree of the simulated disk. Like a file, each directory has two images: the names
// that the kernel shows, and the names that survive a power cut.

#include "storage/sim/sim_disk.hpp"

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace cairn::testing {

class sim_directory;

/// The target of a name: a file or a directory, never both.
struct sim_node {
  std::shared_ptr<sim_inode> file;
  std::shared_ptr<sim_directory> directory;

  bool operator==(const sim_node&) const = default;
};

/// Which unsynced changes to a directory survive a power cut.
enum class name_order : std::uint8_t {
  journal,   ///< a prefix of them, as on ext4 and XFS
  any_order  ///< any subset
};

class sim_directory {
public:
  using names = std::map<std::string, sim_node, std::less<>>;

  [[nodiscard]] const names& cached() const { return cached_; }
  [[nodiscard]] const names& durable() const { return durable_; }
  [[nodiscard]] sim_node find(std::string_view name) const;

  void add(const std::string& name, sim_node node);
  void remove(const std::string& name);
  /// Moves `name` in this directory to `to_name` in `to`. Within one directory, this is atomic even
  /// across a power cut.
  void rename(const std::string& name, sim_directory& to, const std::string& to_name);

  /// Makes the names durable.
  void sync();
  /// Simulates a power cut for this directory and everything below it.
  void crash(sim_random& random, crash_keep keep, name_order order);

  /// Visits every file below this directory that has a name in either image, or had one since the
  /// last sync.
  void for_each_file(const std::function<void(sim_inode&)>& visit) const;

  /// A deep copy, including both images and all unsynced changes.
  [[nodiscard]] std::shared_ptr<sim_directory> clone() const;

private:
  /// `remove` and `add` take effect together. Either name may be empty.
  struct unsynced {
    std::string removed;
    std::string added;
    sim_node node;
  };
  using copies = std::map<const void*, sim_node>;

  void apply(const unsynced& change);
  [[nodiscard]] std::shared_ptr<sim_directory> clone_into(copies& done) const;
  [[nodiscard]] static sim_node clone_node(const sim_node& node, copies& done);

  names cached_;
  names durable_;
  std::vector<unsynced> pending_;
};

}  // namespace cairn::testing
