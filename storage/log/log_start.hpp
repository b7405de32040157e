#pragma once
// The value of the file "log.start": where the log begins. See
// docs/internals/formats/hard_state.md.

#include "storage/base/bytes.hpp"
#include "storage/base/ids.hpp"

#include <optional>
#include <vector>

namespace cairn::storage {

/// Where a log begins. The entry before the first one kept is gone, but Raft still needs its index
/// and term.
struct log_start {
  record_offset lowest;           ///< lowest offset that readers may ask for
  log_index index;                ///< of the entry before the first one kept; 0: none was trimmed
  term_id term;                   ///< of that entry
  record_offset first_offset;     ///< after that entry: the base offset of the first segment
  unix_ms last_timestamp_ms = 0;  ///< of that entry; later entries are not older
  /// An install is replacing the log. All existing segments belong to the old log.
  bool installing = false;

  bool operator==(const log_start&) const = default;
};

[[nodiscard]] std::vector<std::byte> encode_log_start(const log_start& start);

/// Nothing if `value` has a length or a version that this program does not know.
[[nodiscard]] std::optional<log_start> decode_log_start(byte_span value);

}  // namespace cairn::storage
