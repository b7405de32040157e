// The flags of all machines, and a naive second implementation of the cluster settings.
#pragma once

#include "actors/raft/types.hpp"
#include "storage/base/cluster_settings.hpp"
#include "storage/sim/sim_random.hpp"

namespace cairn::sim {

class flag_book {
public:
  /// All nodes get the `usual` values, and no later value is larger. The last are standbys.
  flag_book(const cluster_settings& usual, std::uint64_t nodes, std::uint64_t standbys);
  /// From now on, configurations announce the flags. They always do if there are standbys.
  void announce() { encode_context(); }
  /// The cluster version that such configurations name from now on.
  void set_version(std::uint32_t version);

  /// For the machine's next start.
  [[nodiscard]] const cluster_settings& of(std::uint64_t index) const { return flags_[index]; }
  /// Gives the machine other flags. @pre it is down.
  void redraw(std::uint64_t index, testing::sim_random& random);
  [[nodiscard]] bool is_standby(std::uint64_t index) const { return standbys_[index]; }
  /// @pre it is down.
  void end_standby(std::uint64_t index);
  /// The body of an op::patch_settings.
  [[nodiscard]] std::string draw_patch(testing::sim_random& random) const;
  /// For a configuration that announces all flags. Empty in runs where they never change.
  [[nodiscard]] const shared_bytes& context() const { return context_; }

  /// Follows the next committed entry.
  void apply(const raft::entry& e);
  /// The retention, `undo_ms` and the deadline for erasure, as of the last entry.
  [[nodiscard]] cluster_settings in_effect() const;
  /// Such a node obeys its flags before it has announced them.
  [[nodiscard]] bool has_sole_member() const { return !context_.empty() && announced_.size() == 1; }

private:
  [[nodiscard]] std::uint64_t draw(const cluster_setting& setting,
                                   testing::sim_random& random) const;
  void encode_context();

  const cluster_settings usual_;
  std::vector<cluster_settings> flags_;  // by machine
  std::vector<bool> standbys_;           // likewise
  std::uint32_t version_;
  shared_bytes context_;
  std::vector<cluster_settings> announced_{usual_};  // of the members; never empty
  settings_patch set_;
};

}  // namespace cairn::sim
