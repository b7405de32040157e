#include "net/kafka/codecs.hpp"

#include "net/compression/decompressor.hpp"
#include "net/kafka/wire.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/units.hpp"

#include <boost/crc.hpp>
#include <lz4frame.h>
#include <snappy.h>
#include <zlib.h>
#include <zstd.h>

namespace cairn::net::kafka {
namespace {

/// Java's and Python's framing of snappy blocks. Two version numbers follow.
constexpr std::string_view k_xerial_magic{"\x82SNAPPY\0", 8};
constexpr std::size_t k_xerial_header_bytes = 16;

#if defined(__x86_64__)
[[gnu::target("sse4.2")]] std::uint32_t crc32c_by_instruction(std::string_view bytes) {
  unsigned long long crc = 0xffff'ffffU;
  for (; bytes.size() >= sizeof crc; bytes.remove_prefix(sizeof crc))
    crc = __builtin_ia32_crc32di(crc, load_le<std::uint64_t>(as_byte_span(bytes).data()));
  auto low = static_cast<std::uint32_t>(crc);
  for (const char c : bytes)
    low = __builtin_ia32_crc32qi(low, static_cast<unsigned char>(c));
  return ~low;
}
#endif

error too_much_output(std::size_t bytes_max) {
  return {errc::too_large, fmt::format("the batch decompresses to more than {} bytes", bytes_max)};
}

/// Calls `step(room)`, which returns how much it wrote, until that is nothing.
template <class Step>
status collect(std::size_t bytes_max, std::string& to, Step step) {
  for (std::size_t size = 0;;) {
    if (size > bytes_max) return too_much_output(bytes_max);
    if (size == to.size()) to.resize(std::min(std::max(2 * size, 16 * k_kib_bytes), bytes_max + 1));
    const result<std::size_t> written = step(std::span(to).subspan(size));
    if (!written) return written.error();
    size += *written;
    if (*written > 0) continue;
    to.resize(size);
    return {};
  }
}

status inflate_stream(compression format, std::string_view input, std::size_t bytes_max,
                      std::string& to) {
  decompressor from(format);
  const status read =
      collect(bytes_max, to, [&](std::span<char> room) { return from.read(input, room); });
  return read ? from.finish() : read;
}

status inflate_lz4(std::string_view input, std::size_t bytes_max, std::string& to) {
  LZ4F_dctx* made = nullptr;
  if (LZ4F_isError(LZ4F_createDecompressionContext(&made, LZ4F_VERSION)) != 0)
    return error{errc::overloaded, "out of memory"};
  const std::unique_ptr<LZ4F_dctx, decltype(&LZ4F_freeDecompressionContext)> context(
      made, LZ4F_freeDecompressionContext);
  std::size_t expected = 1;  // 0 between two frames
  return collect(bytes_max, to, [&](std::span<char> room) -> result<std::size_t> {
    std::size_t written = 0;
    while (written == 0 && (expected != 0 || !input.empty())) {
      std::size_t taken = input.size();
      written = room.size();
      expected = LZ4F_decompress(made, room.data(), &written, input.data(), &taken, nullptr);
      if (LZ4F_isError(expected) != 0)
        return invalid("the lz4 data is damaged ({})", LZ4F_getErrorName(expected));
      if (taken == 0 && written == 0) return invalid("the lz4 data is truncated");
      input.remove_prefix(taken);
    }
    return written;
  });
}

status add_snappy_block(std::string_view block, std::size_t bytes_max, std::string& to) {
  std::size_t size = 0;
  if (!snappy::GetUncompressedLength(block.data(), block.size(), &size))
    return invalid("the snappy data is damaged");
  if (size > bytes_max - to.size()) return too_much_output(bytes_max);
  // Three bytes yield at most 64, so a higher claim is a lie, and gets no memory.
  if (size / 22 > block.size()) return invalid("the snappy data is truncated");
  to.resize(to.size() + size);
  if (snappy::RawUncompress(block.data(), block.size(), to.data() + to.size() - size)) return {};
  return invalid("the snappy data is damaged");
}

status inflate_snappy(std::string_view input, std::size_t bytes_max, std::string& to) {
  if (!input.starts_with(k_xerial_magic) || input.size() < k_xerial_header_bytes)
    return add_snappy_block(input, bytes_max, to);
  message_reader blocks(input.substr(k_xerial_header_bytes), 0, false, 0);
  while (!blocks.rest().empty()) {
    blob_view block;
    if (!blocks(block).ok()) return invalid("the snappy data is truncated");
    if (auto added = add_snappy_block(block.bytes, bytes_max, to); !added) return added;
  }
  return {};
}

/// Calls `write(room, room_bytes)`, which returns how much it wrote, or more after a failure.
template <class Write>
bool append_within(std::size_t room_bytes, std::string& to, Write write) {
  const std::size_t start = to.size();
  to.resize(start + room_bytes);
  const std::size_t size = write(to.data() + start, room_bytes);
  if (size <= room_bytes) to.resize(start + size);
  return size <= room_bytes;
}

bool deflate_gzip(std::string_view input, std::string& to) {
  constexpr int k_gzip_window_bits = 15 + 16;
  z_stream z{};
  if (deflateInit2(&z, Z_BEST_SPEED, Z_DEFLATED, k_gzip_window_bits, 8, Z_DEFAULT_STRATEGY) != Z_OK)
    return false;
  const std::unique_ptr<z_stream, decltype(&deflateEnd)> ends(&z, deflateEnd);
  return append_within(deflateBound(&z, input.size()), to, [&](char* room, std::size_t room_bytes) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): zlib only reads it
    z.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(input.data()));
    z.avail_in = static_cast<uInt>(input.size());
    z.next_out = reinterpret_cast<Bytef*>(room);
    z.avail_out = static_cast<uInt>(room_bytes);
    return deflate(&z, Z_FINISH) == Z_STREAM_END ? z.total_out : SIZE_MAX;
  });
}

void deflate_snappy(std::string_view input, std::string& to) {
  constexpr std::size_t k_block_bytes = 32 * k_kib_bytes;
  to.append(k_xerial_magic).append("\0\0\0\1\0\0\0\1", 8);
  std::string block;
  for (std::size_t at = 0; at < input.size(); at += k_block_bytes) {
    snappy::Compress(input.data() + at, std::min(k_block_bytes, input.size() - at), &block);
    to.resize(to.size() + sizeof(std::uint32_t));
    store_be(to.data() + to.size() - sizeof(std::uint32_t),
             static_cast<std::uint32_t>(block.size()));
    to += block;
  }
}

}  // namespace

bool compress(codec format, std::string_view input, std::string& to) {
  CAIRN_CHECK(format != codec::none, "there is no codec");
  if (format == codec::gzip) return deflate_gzip(input, to);
  if (format == codec::snappy) {
    deflate_snappy(input, to);
    return true;
  }
  if (format == codec::lz4) {
    LZ4F_preferences_t how{};
    how.frameInfo.blockMode = LZ4F_blockIndependent;  // Java's client reads no other
    return append_within(
        LZ4F_compressFrameBound(input.size(), &how), to, [&](char* room, std::size_t room_bytes) {
          return LZ4F_compressFrame(room, room_bytes, input.data(), input.size(), &how);
        });
  }
  thread_local const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(ZSTD_createCCtx(),
                                                                                  ZSTD_freeCCtx);
  return context && append_within(ZSTD_compressBound(input.size()), to,
                                  [&](char* room, std::size_t room_bytes) {
                                    return ZSTD_compressCCtx(context.get(), room, room_bytes,
                                                             input.data(), input.size(), 1);
                                  });
}

std::uint32_t crc32c(std::string_view bytes) {
#if defined(__x86_64__)
  if (__builtin_cpu_supports("sse4.2")) return crc32c_by_instruction(bytes);
#endif
  boost::crc_optimal<32, 0x1edc'6f41, 0xffff'ffff, 0xffff'ffff, true, true> crc;
  crc.process_bytes(bytes.data(), bytes.size());
  return static_cast<std::uint32_t>(crc.checksum());
}

status decompress(codec format, std::string_view input, std::size_t bytes_max, std::string& to) {
  CAIRN_CHECK(format != codec::none, "the records are not compressed");
  to.clear();
  if (format == codec::snappy) return inflate_snappy(input, bytes_max, to);
  if (format == codec::lz4) return inflate_lz4(input, bytes_max, to);
  return inflate_stream(format == codec::gzip ? compression::gzip : compression::zstd, input,
                        bytes_max, to);
}

}  // namespace cairn::net::kafka
