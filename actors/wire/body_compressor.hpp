// Compresses the bodies of large envelopes with zstd. See docs/internals/protocol/peer.md.
//
// A compressed envelope has the kind `compressed`. Its head is u8 kind, u32 bytes of body
// (little-endian), and the original head. Its body is the original one as a zstd frame.
#pragma once

#include "actors/wire/peer_envelope.hpp"
#include "storage/base/result.hpp"
#include "storage/base/units.hpp"

#include <deque>
#include <functional>
#include <memory>

struct ZSTD_CCtx_s;

namespace cairn::wire {

/// Owner: one thread at a time.
class body_compressor {
public:
  /// Smaller bodies shrink too little.
  static constexpr std::size_t k_body_bytes_min = 4 * k_kib_bytes;

  /// `cpu_ns`: the processor time of the calling thread.
  explicit body_compressor(std::function<std::uint64_t()> cpu_ns);

  [[nodiscard]] static bool may_compress(const actors::peer_envelope& envelope);
  /// Leaves it as it is if the data does not shrink, or if compression has used a quarter of a
  /// core. `now_ns` must not go back. @pre may_compress()
  void compress(actors::peer_envelope& envelope, std::uint64_t now_ns);
  /// It keeps the latest bodies, so that all followers share the work. This frees them.
  void forget();

private:
  struct known_body {
    shared_bytes plain;
    shared_bytes compressed;  // empty: it stays plain
  };

  [[nodiscard]] shared_bytes compressed_of(const shared_bytes& plain, std::uint64_t now_ns);
  [[nodiscard]] shared_bytes try_zstd(const shared_bytes& plain, std::uint64_t now_ns);

  const std::function<std::uint64_t()> cpu_ns_;
  std::unique_ptr<ZSTD_CCtx_s, std::size_t (*)(ZSTD_CCtx_s*)> context_;  // null until first used
  std::deque<known_body> known_;
  std::uint64_t paid_ns_ = 0;     // when the processor time so far is a quarter of all time
  std::uint64_t misses_ = 0;      // bodies in a row that did not shrink
  std::uint64_t skips_left_ = 0;  // bodies that are not tried because of those
};

/// Restores a compressed envelope. Allocates at most `bytes_max`. Thread-safe. invalid_argument: it
/// is damaged, or larger than that. @pre its kind is `compressed`.
[[nodiscard]] status expand(actors::peer_envelope& envelope, std::size_t bytes_max);

}  // namespace cairn::wire
