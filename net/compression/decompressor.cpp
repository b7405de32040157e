#include "net/compression/decompressor.hpp"

#include "storage/base/invalid.hpp"

#include <algorithm>
#include <bit>
#include <fmt/format.h>
#include <limits>

#define ZLIB_CONST
#include <zlib.h>
#include <zstd.h>
#include <zstd_errors.h>

namespace cairn::net {

namespace {

constexpr std::string_view k_gzip_magic = "\x1f\x8b\x08";
constexpr std::string_view k_zstd_magic = "\x28\xb5\x2f\xfd";
constexpr std::string_view k_skippable_magic_end = "\x2a\x4d\x18";

constexpr std::size_t k_zlib_memory_bytes = std::size_t{48} * 1024;   // window and tables
constexpr std::size_t k_zstd_memory_bytes = std::size_t{512} * 1024;  // tables and three blocks

bool begins_skippable_frame(char first) {
  return (static_cast<unsigned char>(first) & 0xf0U) == 0x50U;
}

/// Without the wrapper, this would be a stored block with padding that is not zero.
bool begins_zlib_wrapper(char first) {
  return (static_cast<unsigned char>(first) & 0x0fU) == Z_DEFLATED;
}

uInt zlib_size(std::size_t size) {
  return static_cast<uInt>(std::min<std::size_t>(size, std::numeric_limits<uInt>::max()));
}

error no_memory() {
  return {errc::overloaded, "out of memory"};
}

}  // namespace

std::string_view to_string(compression format) {
  if (format == compression::gzip) return "gzip";
  return format == compression::deflate ? "deflate" : "zstd";
}

std::optional<compression> compression_of(std::string_view start) {
  if (start.starts_with(k_gzip_magic)) return compression::gzip;
  const bool skippable = !start.empty() && begins_skippable_frame(start.front()) &&
                         start.substr(1).starts_with(k_skippable_magic_end);
  if (skippable || start.starts_with(k_zstd_magic)) return compression::zstd;
  return std::nullopt;
}

// A frame is a gzip member, a zstd frame, or all of the deflate data.
class decompressor::state {
public:
  explicit state(compression format) : format_(format) {}
  ~state() {
    if (has_zlib_) inflateEnd(&zlib_);
    ZSTD_freeDCtx(zstd_);
  }
  state(const state&) = delete;
  state& operator=(const state&) = delete;
  state(state&&) = delete;  // zlib points to `zlib_`
  state& operator=(state&&) = delete;

  result<std::size_t> read(std::string_view& input, std::span<char> room) {
    std::span<char> free = room;
    while (health_ && !free.empty() && (!input.empty() || may_have_output_)) {
      if (!in_frame_) {
        health_ = begin_frame(input);
        continue;
      }
      health_ = format_ == compression::zstd ? step_zstd(input, free) : step_zlib(input, free);
      may_have_output_ = in_frame_ && free.empty();
    }
    const std::size_t size = room.size() - free.size();
    output_bytes_ += size;
    if (size == 0 && !health_) return health_.error();
    return size;
  }

  [[nodiscard]] status finish() const {
    if (!health_) return health_;
    CAIRN_CHECK(!may_have_output_, "the output was not read to its end");
    if (in_frame_ || !has_begun_) return invalid("the {} data is truncated", to_string(format_));
    return {};
  }

  [[nodiscard]] bool is_damaged() const { return in_frame_ && !health_; }

  [[nodiscard]] std::size_t memory_bytes(bool with_reserved) const {
    if (format_ != compression::zstd) return k_zlib_memory_bytes;
    if (with_reserved) return ZSTD_sizeof_DCtx(zstd_);
    return std::min(ZSTD_sizeof_DCtx(zstd_), k_zstd_memory_bytes + output_bytes_);
  }

private:
  /// Judges by one byte, so that no input has to be kept. This also keeps data away from the
  /// decoders that libzstd has for its formats before 1.0, which ignore the limit of the window.
  status begin_frame(std::string_view& input) {
    const char first = input.front();
    if (format_ == compression::gzip && has_begun_ && first == '\0') {
      input.remove_prefix(std::min(input.find_first_not_of('\0'), input.size()));
      return {};
    }
    bool fits = !has_begun_;
    if (format_ == compression::gzip) fits = first == k_gzip_magic.front();
    if (format_ == compression::zstd)
      fits = first == k_zstd_magic.front() || begins_skippable_frame(first);
    if (!fits && has_begun_) return invalid("other data follows the {} data", to_string(format_));
    if (!fits) return invalid("the data is not in {} format", to_string(format_));
    in_frame_ = has_begun_ = true;
    return format_ == compression::zstd ? prepare_zstd() : prepare_zlib(first);
  }

  status prepare_zlib(char first) {
    constexpr int k_gzip_wrapper = 16;
    int window = begins_zlib_wrapper(first) ? MAX_WBITS : -MAX_WBITS;
    if (format_ == compression::gzip) window = MAX_WBITS + k_gzip_wrapper;
    has_zlib_ = (has_zlib_ ? inflateReset(&zlib_) : inflateInit2(&zlib_, window)) == Z_OK;
    return has_zlib_ ? status() : no_memory();
  }

  status prepare_zstd() {
    if (zstd_ != nullptr) return {};
    zstd_ = ZSTD_createDCtx();
    if (zstd_ == nullptr) return no_memory();
    const std::size_t code = ZSTD_DCtx_setParameter(zstd_, ZSTD_d_windowLogMax,
                                                    std::countr_zero(k_zstd_window_bytes_max));
    CAIRN_CHECK(ZSTD_isError(code) == 0, "zstd refuses the window: {}", ZSTD_getErrorName(code));
    return {};
  }

  status step_zlib(std::string_view& input, std::span<char>& room) {
    zlib_.next_in = reinterpret_cast<const Bytef*>(input.data());
    zlib_.avail_in = zlib_size(input.size());
    zlib_.next_out = reinterpret_cast<Bytef*>(room.data());
    zlib_.avail_out = zlib_size(room.size());
    const int code = inflate(&zlib_, Z_NO_FLUSH);
    input.remove_prefix(zlib_size(input.size()) - zlib_.avail_in);
    room = room.subspan(zlib_size(room.size()) - zlib_.avail_out);
    in_frame_ = code != Z_STREAM_END;
    if (code == Z_OK || code == Z_STREAM_END || code == Z_BUF_ERROR) return {};
    if (code == Z_MEM_ERROR) return no_memory();
    return damaged(zlib_.msg != nullptr ? zlib_.msg : zError(code));
  }

  status step_zstd(std::string_view& input, std::span<char>& room) {
    ZSTD_inBuffer in{input.data(), input.size(), 0};
    ZSTD_outBuffer out{room.data(), room.size(), 0};
    const std::size_t code = ZSTD_decompressStream(zstd_, &out, &in);
    input.remove_prefix(in.pos);
    room = room.subspan(out.pos);
    in_frame_ = code != 0;
    if (ZSTD_isError(code) == 0) return {};
    if (ZSTD_getErrorCode(code) == ZSTD_error_memory_allocation) return no_memory();
    if (ZSTD_getErrorCode(code) != ZSTD_error_frameParameter_windowTooLarge)
      return damaged(ZSTD_getErrorName(code));
    return error{errc::too_large,
                 fmt::format("the zstd data has a window of more than {} bytes; compress it "
                             "without --long",
                             k_zstd_window_bytes_max)};
  }

  [[nodiscard]] error damaged(std::string_view why) const {
    return invalid("the {} data is damaged ({})", to_string(format_), why);
  }

  compression format_;
  status health_;
  bool has_begun_ = false;
  bool in_frame_ = false;
  bool may_have_output_ = false;  // implies `in_frame_`: the library stopped for lack of room
  std::size_t output_bytes_ = 0;

  z_stream zlib_{};
  bool has_zlib_ = false;
  ZSTD_DCtx* zstd_ = nullptr;
};

decompressor::decompressor(compression format) : state_(std::make_unique<state>(format)) {}
decompressor::~decompressor() = default;
decompressor::decompressor(decompressor&&) noexcept = default;
decompressor& decompressor::operator=(decompressor&&) noexcept = default;

result<std::size_t> decompressor::read(std::string_view& input, std::span<char> room) {
  CAIRN_CHECK(!room.empty(), "no room for output");
  return state_->read(input, room);
}

status decompressor::finish() const {
  return state_->finish();
}

bool decompressor::is_damaged() const {
  return state_->is_damaged();
}

std::size_t decompressor::memory_bytes(bool with_reserved) const {
  return state_->memory_bytes(with_reserved);
}

}  // namespace cairn::net
