#include "actors/wire/body_compressor.hpp"

#include "storage/base/invalid.hpp"
#include "storage/base/varint.hpp"

#include <algorithm>
#include <zstd.h>

namespace cairn::wire {
namespace {

using actors::peer_kind;

/// Enough for all that one follower may get at once.
constexpr std::size_t k_known_bodies_max = 16;
constexpr std::uint64_t k_core_share = 4;
/// The share holds over this time, so a burst is still compressed.
constexpr std::uint64_t k_burst_ns = 1'000'000'000;
constexpr std::uint64_t k_skipped_bodies_max = 64;

bool has_records(peer_kind kind) {
  return kind == peer_kind::raft || kind == peer_kind::append || kind == peer_kind::copy_answer;
}

}  // namespace

body_compressor::body_compressor(std::function<std::uint64_t()> cpu_ns)
    : cpu_ns_(std::move(cpu_ns)), context_(nullptr, ZSTD_freeCCtx) {}

bool body_compressor::may_compress(const actors::peer_envelope& envelope) {
  return has_records(envelope.kind) && envelope.body.size() >= k_body_bytes_min;
}

void body_compressor::compress(actors::peer_envelope& envelope, std::uint64_t now_ns) {
  CAIRN_CHECK(may_compress(envelope), "this envelope must stay plain");
  shared_bytes compressed = compressed_of(envelope.body, now_ns);
  if (compressed.empty()) return;
  std::string head;
  put_fixed(head, static_cast<std::uint8_t>(envelope.kind));
  put_fixed(head, static_cast<std::uint32_t>(envelope.body.size()));
  head += envelope.head.text();
  envelope.kind = peer_kind::compressed;
  envelope.head = shared_bytes::from(std::move(head));
  envelope.body = std::move(compressed);
}

void body_compressor::forget() {
  known_.clear();
}

shared_bytes body_compressor::compressed_of(const shared_bytes& plain, std::uint64_t now_ns) {
  for (const known_body& one : known_) {
    const bool is_shared = one.plain.data() == plain.data() && one.plain.size() == plain.size();
    if (is_shared || one.plain.text() == plain.text()) return one.compressed;
  }
  if (known_.size() == k_known_bodies_max) known_.pop_front();
  known_.push_back({plain, try_zstd(plain, now_ns)});
  return known_.back().compressed;
}

shared_bytes body_compressor::try_zstd(const shared_bytes& plain, std::uint64_t now_ns) {
  if (paid_ns_ > now_ns + k_burst_ns) return {};
  if (skips_left_ > 0) {
    --skips_left_;
    return {};
  }
  if (!context_) {
    context_.reset(ZSTD_createCCtx());
    if (!context_) return {};
    ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_compressionLevel, 1);
    ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_checksumFlag, 1);
  }
  const std::uint64_t begun_ns = cpu_ns_();
  // zstd fails if the result does not fit, and then the gain is too small.
  const std::size_t room_bytes = plain.size() - plain.size() / 8;
  auto room = std::make_shared_for_overwrite<std::byte[]>(room_bytes);
  const std::size_t size =
      ZSTD_compress2(context_.get(), room.get(), room_bytes, plain.data(), plain.size());
  paid_ns_ = std::max(paid_ns_, now_ns) + k_core_share * (cpu_ns_() - begun_ns);
  if (ZSTD_isError(size) != 0) {
    skips_left_ = std::min(misses_++, k_skipped_bodies_max);
    return {};
  }
  misses_ = 0;
  const byte_span bytes(room.get(), size);
  return {std::move(room), bytes};
}

status expand(actors::peer_envelope& envelope, std::size_t bytes_max) {
  CAIRN_CHECK(envelope.kind == peer_kind::compressed, "this envelope is plain");
  varint_reader head(envelope.head.text());
  const auto kind = static_cast<peer_kind>(head.fixed<std::uint8_t>());
  const std::size_t size = head.fixed<std::uint32_t>();
  if (!head.ok() || !has_records(kind)) return invalid("a compressed envelope of an invalid kind");
  if (size > bytes_max)
    return invalid("a compressed envelope of {} bytes; the limit is {}", size, bytes_max);
  thread_local const std::unique_ptr<ZSTD_DCtx, std::size_t (*)(ZSTD_DCtx*)> context(
      ZSTD_createDCtx(), ZSTD_freeDCtx);
  CAIRN_CHECK(context != nullptr, "out of memory");
  // In one call, zstd needs no window besides its output, whatever the frame asks for.
  auto body = std::make_shared_for_overwrite<std::byte[]>(size);
  if (size != ZSTD_decompressDCtx(context.get(), body.get(), size, envelope.body.data(),
                                  envelope.body.size()))
    return invalid("a damaged compressed envelope");
  const byte_span bytes(body.get(), size);
  envelope.kind = kind;
  envelope.head = shared_bytes::copy_of(as_byte_span(head.rest()));
  envelope.body = {std::move(body), bytes};
  return {};
}

}  // namespace cairn::wire
