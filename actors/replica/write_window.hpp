// How many bytes a leader may have proposed and not yet applied. Without that limit, a backlog
// would become one write of several seconds, which looks like a hung disk.
#pragma once

#include "actors/raft/types.hpp"
#include "storage/base/units.hpp"

#include <cstdint>
#include <optional>

namespace cairn::actors {

struct write_window_sizes {
  std::uint64_t first_bytes = k_mib_bytes;
  std::uint64_t least_bytes = 256 * k_kib_bytes;
  /// More gains little, and would look like a hung disk when a volume's burst credit ends.
  std::uint64_t most_bytes = 16 * k_mib_bytes;
};

/// Sizes the window so that a full one commits in a target time. It times whole commits, so it
/// covers disks and links alike. For one term. Pure; one thread. Times must not go back.
///
/// Invariant: least_bytes <= bytes() <= most_bytes, and a commit at most doubles it.
class write_window {
public:
  /// The target is twice the quickest commit, within these limits. So distant members, whose
  /// commits are slow at any size, still get a useful window. @pre 0 < `target_min_ns` <=
  /// `target_max_ns`
  write_window(const write_window_sizes& sizes, std::uint64_t target_min_ns,
               std::uint64_t target_max_ns);

  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

  /// A light writer waits for all that is in the window. So while one is active beside a heavy one,
  /// the target is at most this many times the quickest commit.
  static constexpr std::uint64_t k_contended_factor = 6;
  void set_contended(bool is_contended) { is_contended_ = is_contended; }

  /// With the entries up to `last`, `open_bytes` are in the window.
  void proposed(log_index last, std::uint64_t open_bytes, std::uint64_t now_ns);
  void applied(log_index last, std::uint64_t now_ns);

private:
  struct timed_commit {
    log_index last;
    std::uint64_t bytes = 0;
    std::uint64_t begun_ns = 0;
  };

  void resize(std::uint64_t commit_bytes, std::uint64_t took_ns);

  std::uint64_t least_bytes_;
  std::uint64_t most_bytes_;
  std::uint64_t target_min_ns_;
  std::uint64_t target_max_ns_;
  std::uint64_t bytes_;
  std::uint64_t quickest_ns_;
  bool is_contended_ = false;
  // One of each at a time, so that a stall counts once.
  std::optional<timed_commit> small_;
  std::optional<timed_commit> full_;
};

}  // namespace cairn::actors
