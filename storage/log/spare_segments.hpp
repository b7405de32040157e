#pragma once
// Store files prepared ahead of use. A write into space that already holds data needs no new block
// from the file system, and its fdatasync needs no journal commit. That halves the time of small
// writes. So files are filled with zeros in the background, unless writes are large, and trimmed
// segments are reused.

#include "storage/base/result.hpp"
#include "storage/base/units.hpp"
#include "storage/files/env.hpp"

#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace cairn::storage {

/// For syncs of this size or more, the journal commit of reserved space costs less than zeros
/// would.
inline constexpr std::uint64_t k_large_sync_bytes = 64 * k_kib_bytes;

/// Zeros are synced in steps of this size.
inline constexpr std::uint64_t k_zeros_step_bytes = 512 * k_kib_bytes;

/// Thread-safe.
class spare_segments {
public:
  struct spare {
    std::string path;
    std::uint64_t size_bytes = 0;      ///< reserved on disk
    bool recycled = false;             ///< the data is an old segment's, not zeros
    std::uint64_t unfilled_bytes = 0;  ///< at its end, which holds no data yet
  };

  /// Without `recycles`, it keeps only files that it has filled with zeros itself.
  spare_segments(env& env, std::string directory, std::uint64_t fill_bytes, std::size_t spares_max,
                 bool recycles);

  /// With false, removes the recycled files. After an error, call it again for those that are left.
  [[nodiscard]] status set_recycling(bool recycles);

  /// Takes over a spare file found at start; removes it if there are enough spares.
  void adopt(const std::string& name, std::uint64_t size_bytes);

  /// A prepared file, or nothing. The caller owns the file from then on.
  [[nodiscard]] std::optional<spare> take();

  /// Frees their space. Waits for a file that is being prepared.
  void remove_all();

  /// Gives back a file that take() returned and that was not used after all.
  void give_back(spare unused);

  /// Creates one file, unless there are enough or the disk is nearly full, and fills it with zeros
  /// up to `filled_bytes`. Blocks while it writes, but does not block other calls. A failure is
  /// harmless.
  void prepare_one(std::uint64_t filled_bytes);
  /// Writes up to `more_bytes` of the zeros that a spare lacks. Meanwhile take() does not see it.
  void fill_more(std::uint64_t more_bytes);

  /// Keeps the file of a trimmed segment for later use, by renaming it, if there is room for one
  /// more. False: the caller removes it. The file must have no readers.
  [[nodiscard]] bool recycle(const std::string& store_path, std::uint64_t size_bytes);

private:
  std::string next_path();
  /// Allows one file more than is prepared ahead. Recycling is free, and a log that is trimmed as
  /// it grows then never needs zero-filling. @pre mutex_ is held.
  [[nodiscard]] bool room_for_recycled() const;

  env& env_;
  const std::string directory_;
  const std::uint64_t fill_bytes_;
  const std::size_t spares_max_;
  bool recycles_;
  std::mutex mutex_;
  std::mutex preparing_;
  std::vector<spare> spares_;
  std::uint64_t next_number_ = 0;
};

/// Writes zeros over [position, position + size) in large pieces.
[[nodiscard]] status fill_with_zeros(file& target, std::uint64_t position,
                                     std::uint64_t size_bytes);

}  // namespace cairn::storage
