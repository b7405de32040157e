#pragma once
// Lower bounds of the durable and the published end. They are in a mapped page, so they cost
// nothing per sync and survive a process kill.
//
// After a kill, they tell recovery that a bad frame below the mark is damaged acknowledged data,
// not a torn write. After a power cut the mark may be too low, but never too high: it is raised
// only after a sync, and lowered durably before a truncation.

#include "storage/base/ids.hpp"
#include "storage/base/result.hpp"
#include "storage/files/env.hpp"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

namespace cairn::storage {

/// Owner: one thread. Exception: set_published() requires the lock that guards publishing.
class durable_mark {
public:
  struct mark {
    std::uint64_t identity = 0;        ///< of the active segment
    std::uint64_t base_index = 0;      ///< of the active segment; proves that it existed
    std::uint64_t position_bytes = 0;  ///< everything below is durable
    /// Set by a graceful close: the checksum of the truncated index file. 0 while the log is open.
    std::uint64_t index_checksum = 0;

    bool operator==(const mark&) const = default;
  };

  /// Opens or creates the file. Replaces an unusable file with one that has no mark.
  [[nodiscard]] static result<std::unique_ptr<durable_mark>> open(env& env,
                                                                  const std::string& path);

  /// The newest intact mark in the file, if there is one. Changes nothing.
  [[nodiscard]] static result<std::optional<mark>> read(env& env, const std::string& path);

  /// The newest intact mark.
  [[nodiscard]] const std::optional<mark>& current() const { return current_; }

  /// Replaces the mark in memory. The kernel writes it to disk later.
  void set(const mark& next);

  /// Clears the mark when the log is emptied on purpose. In memory only, like set().
  void clear();

  /// The last published entry; 0: unknown. After a power cut it may be too low, but never too high:
  /// published entries are durable and never truncated.
  [[nodiscard]] log_index published() const { return published_; }
  void set_published(log_index last);

  /// Makes the mark durable.
  [[nodiscard]] status sync();

private:
  durable_mark(std::unique_ptr<file> file, std::unique_ptr<mapping> map);
  struct loaded {
    std::uint64_t sequence = 0;
    std::optional<mark> value;
  };
  [[nodiscard]] static loaded load(byte_span page);
  void load_published();

  std::unique_ptr<file> file_;
  std::unique_ptr<mapping> map_;
  std::uint64_t sequence_ = 0;
  std::optional<mark> current_;
  std::uint64_t published_sequence_ = 0;
  log_index published_;
};

}  // namespace cairn::storage
