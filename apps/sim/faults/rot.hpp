// Bit rot on running nodes. They must get damaged entries and records from other nodes, and mend
// the other files of their streams alone.
#pragma once

#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option rot_ms{"rot_ms"};  ///< a bit flips in an entry that another node has
/// A bit flips in the records of a cleaned segment. Only on the first node, so others have them.
inline constexpr option record_rot_ms{"record_rot_ms"};
/// A run table, a state file or a manifest is damaged or removed.
inline constexpr option file_rot_ms{"file_rot_ms"};

}  // namespace opt

/// Flips a bit of the entry. False: the node lacks it, or its segment is damaged already.
/// @pre it is up, and repairs its log.
bool damage_entry(node& n, log_index wanted, testing::sim_random& random);

/// True if this flip turns a record into another one for the check of erasure, which searches the
/// files without their checksums. One bit turns the live value 455 into 199, which may be erased.
[[nodiscard]] bool forges_record(byte_span bytes, std::size_t at, unsigned bit);

class rot final : public part {
public:
  static void draw(swarm& s, dice& d);
  using part::part;

  void start() override;
  /// Finds the damaged records, as the scrubber would, and waits for their repair.
  void settle() override;
  void configure(const node& n, node_config& config) const override;

private:
  void rot_entry();
  void rot_record();
  void rot_file();
  [[nodiscard]] bool has_good_copy(log_index entry, const node& but) const;
};

}  // namespace cairn::sim
