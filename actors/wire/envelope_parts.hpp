#pragma once
// An envelope has a Protobuf head and a body of concatenated payloads. See
// docs/internals/protocol/peer.md.
//
// Encoders stay within these limits. Decoders check them before any allocation that grows with the
// input.

#include "actors/wire/peer_envelope.hpp"
#include "storage/base/bytes.hpp"
#include "storage/base/result.hpp"
#include "storage/base/units.hpp"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::wire {

using actors::peer_kind;
using actors::peer_lane;

/// Largest head. Encoders stay far below it: they exceed k_head_bytes_wanted by at most one
/// message.
inline constexpr std::size_t k_head_bytes_max = 2 * k_mib_bytes;
/// Largest body: the largest Raft entry plus a margin.
inline constexpr std::size_t k_body_bytes_max = 65 * k_mib_bytes;
/// An encoder begins a new envelope when a message would take it beyond one of these.
inline constexpr std::size_t k_head_bytes_wanted = 128 * 1024;
inline constexpr std::size_t k_body_bytes_wanted = 1 * k_mib_bytes;
/// Most messages, entries, appends or outcomes in one envelope.
inline constexpr std::size_t k_items_max = 32 * 1024;
/// Longest text for diagnostics; encoders truncate longer ones.
inline constexpr std::size_t k_detail_bytes_max = 1024;

struct envelope_parts {
  peer_kind kind = peer_kind::raft;
  peer_lane lane = peer_lane::control;
  shared_bytes head;
  shared_bytes body;
};

/// Gathers payloads into a body. A body of one payload shares its bytes, others are copied once.
class body_writer {
public:
  void add(const shared_bytes& payload);
  [[nodiscard]] std::size_t size_bytes() const { return size_bytes_; }
  /// Returns the payloads in the order they were added, and resets the writer.
  [[nodiscard]] shared_bytes finish();

private:
  std::vector<shared_bytes> parts_;  // none of them empty
  std::size_t size_bytes_ = 0;
};

/// Hands out the payloads of a body.
class body_reader {
public:
  explicit body_reader(shared_bytes body) : body_(std::move(body)) {}

  /// The next `size_bytes`. Copies them unless they are the whole body, so that a small entry does
  /// not keep a large body alive. invalid_argument: too few bytes are left.
  [[nodiscard]] result<shared_bytes> take(std::uint64_t size_bytes, std::string_view what);
  /// A reader of the next `size_bytes`. invalid_argument: too few bytes are left.
  [[nodiscard]] result<body_reader> part(std::uint64_t size_bytes, std::string_view what);
  [[nodiscard]] std::size_t left_bytes() const { return body_.size() - at_; }
  /// invalid_argument: bytes are left over.
  [[nodiscard]] status at_end() const;

private:
  [[nodiscard]] result<shared_bytes> next(std::uint64_t size_bytes, std::string_view what);

  shared_bytes body_;
  std::size_t at_ = 0;
  bool whole_ = true;  // body_ is its owner's entire buffer
};

}  // namespace cairn::wire
