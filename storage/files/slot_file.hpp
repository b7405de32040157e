#pragma once
// A small value that is replaced atomically and durably: two slots, each with sequence number and
// checksum. A save writes one, syncs, and then writes the other, so that a torn write leaves the
// older value and bit rot in one slot does no harm. Layout in docs/internals/formats/hard_state.md.

#include "storage/base/bytes.hpp"
#include "storage/base/result.hpp"
#include "storage/files/env.hpp"

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace cairn::storage {

/// Longest value a slot takes.
inline constexpr std::size_t k_slot_value_bytes_max = 480;

/// Owner: one thread.
class slot_file {
public:
  /// Opens `path`, or creates it with `initial` as its value (durable on return). corruption when
  /// both slots are bad.
  [[nodiscard]] static result<std::unique_ptr<slot_file>> open(env& env, const std::string& path,
                                                               byte_span initial);

  [[nodiscard]] byte_span value() const { return value_; }

  /// Replaces the value; durable on return. After io_error either value may be on disk: fence.
  [[nodiscard]] status save(byte_span value);

  /// Rewrites a slot that is damaged or outdated, and keeps a second copy of the file from now on
  /// (second_copy.hpp), unless the disk is full. `path` is that of open(). io_error.
  [[nodiscard]] status keep_copy(env& env, const std::string& path);

private:
  slot_file(std::unique_ptr<file> file, std::uint64_t sequence, std::vector<std::byte> value);
  [[nodiscard]] status mend_slots();
  [[nodiscard]] status save_slots(byte_span value);

  std::unique_ptr<file> file_;
  std::unique_ptr<slot_file> copy_;  // may be null
  std::uint64_t sequence_;  // of the newest slot; the next save goes to slot (sequence_ + 1) % 2
  std::vector<std::byte> value_;
};

}  // namespace cairn::storage
