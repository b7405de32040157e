#pragma once
// Lets readers see entries, from whichever thread learns first that they are committed.

#include "storage/base/ids.hpp"
#include "storage/base/result.hpp"

#include <memory>

namespace cairn::storage {

struct log_shared;

/// Thread-safe, even while the writer appends, rolls, truncates or trims. Copies share the log; may
/// outlive it.
class log_publisher {
public:
  explicit log_publisher(std::shared_ptr<log_shared> shared);

  /// Makes all entries up to and including `last` visible to readers, and returns the offset after
  /// its last record. An entry that is already published changes nothing. Takes a lock briefly, and
  /// reads an index file only for entries that existed when the log was opened.
  /// @pre the entry is durable and will never be truncated.
  /// corruption, io_error: cannot find the end of the entry; nothing has changed.
  [[nodiscard]] result<record_offset> publish(log_index last) const;

  /// The last entry that readers see, or that lies before the start of the log.
  [[nodiscard]] log_index published() const;

private:
  std::shared_ptr<log_shared> shared_;
};

}  // namespace cairn::storage
