// A compressed envelope from a peer: refused, or restored within the limit. Any body that we
// compress comes back as it was.
//
// Input: five bytes of head, and the body.
#include "actors/wire/body_compressor.hpp"

namespace compressed_body_fuzzer {

using namespace cairn;

extern "C" int compressed_body_fuzz(const std::uint8_t* data, std::size_t size) {
  constexpr std::size_t k_head_bytes = 5;
  const byte_span input(reinterpret_cast<const std::byte*>(data), size);
  const std::size_t head_size = std::min(size, k_head_bytes);
  actors::peer_envelope envelope{.kind = actors::peer_kind::compressed,
                                 .head = shared_bytes::copy_of(input.first(head_size)),
                                 .body = shared_bytes::copy_of(input.subspan(head_size))};
  if (!wire::expand(envelope, k_mib_bytes)) return 0;
  CAIRN_CHECK(envelope.body.size() <= k_mib_bytes, "it has {} bytes", envelope.body.size());
  if (!wire::body_compressor::may_compress(envelope)) return 0;
  const shared_bytes body = envelope.body;
  wire::body_compressor([] { return std::uint64_t{0}; }).compress(envelope, 0);
  if (envelope.kind == actors::peer_kind::compressed)
    CAIRN_CHECK(wire::expand(envelope, k_mib_bytes).ok(), "our own envelope is refused");
  CAIRN_CHECK(envelope.body.text() == body.text(), "changed on the way");
  return 0;
}

}  // namespace compressed_body_fuzzer
