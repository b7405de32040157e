#pragma once
// What a write is good for. On a full disk, that decides how far it may go into the reserve. Each
// use stops where the next one still has room. See
// docs/internals/adr/0061-a-way-out-of-a-full-disk.md.

#include <cstdint>

namespace cairn::actors {

enum class room_use : std::uint8_t {
  ordinary,  ///< gets nothing of the reserve
  minor,     ///< a deletion, trim or setting that frees little or nothing; can be repeated for ever
  promise,   ///< renews a TTL
  frees,     ///< removes data, so it cannot be repeated
};

}  // namespace cairn::actors
