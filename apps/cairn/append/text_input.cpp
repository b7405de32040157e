#include "apps/cairn/append/text_input.hpp"

#include "apps/session/context.hpp"
#include "storage/base/units.hpp"

#include <algorithm>
#include <cerrno>
#include <poll.h>
#include <sys/stat.h>
#include <system_error>
#include <unistd.h>

namespace cairn::cli {

namespace {

constexpr std::size_t k_read_bytes = 256 * k_kib_bytes;
constexpr int k_poll_ms = 100;

}  // namespace

text_input::text_input(int descriptor) : descriptor_(descriptor) {
  struct stat facts {};
  is_regular_file_ = ::fstat(descriptor, &facts) == 0 && S_ISREG(facts.st_mode);
}

result<input_state> text_input::read(std::string& out, bool wait) {
  if (interrupted().load()) return error{errc::unavailable, "interrupted"};
  if (!decompressor_ && decoder_.copies()) return read_bytes(out, wait);
  if (decompressor_) {
    const auto any = unpack(out);
    if (!any) return any.error();
    if (*any) return input_state::more;
  }
  auto state = read_bytes(raw_, wait);
  if (!state || *state == input_state::nothing_yet) return state;
  if (!start_seen_) {
    // No magic number has a newline, so a short line need not wait.
    start_seen_ = raw_.size() >= net::k_compression_magic_bytes || at_end_ || raw_.contains('\n');
    if (!start_seen_) return input_state::more;
    compression_ = net::compression_of(raw_);
    if (compression_) {
      decompressor_.emplace(*compression_);
      if (auto checked = check_ahead(*compression_); !checked) return checked.error();
    }
  }
  if (decompressor_) {
    if (!at_end_ || !raw_.empty()) return input_state::more;
    is_checked_ = true;
    if (const auto whole = decompressor_->finish(); !whole)
      return error{errc::invalid_argument, whole.error().detail};
  }
  decoder_.add(raw_, out);
  raw_.clear();
  if (!at_end_) return input_state::more;
  if (const auto whole = decoder_.finish(out); !whole) return whole.error();
  return input_state::end;
}

// Checksums come after the data, and a stored record cannot be taken back. So a file is unpacked
// twice. Other faults than damage are left to the second pass, which keeps the lines before them.
status text_input::check_ahead(net::compression format) {
  off_t at = ::lseek(descriptor_, 0, SEEK_CUR);
  if (at < 0 || !is_regular_file_) return {};
  net::decompressor trial(format);
  std::string piece = raw_;
  unpacked_.resize(k_read_bytes);
  while (!piece.empty()) {
    std::string_view rest = piece;
    for (result<std::size_t> size = 1; *size > 0;) {
      if (interrupted().load()) return error{errc::unavailable, "interrupted"};
      size = trial.read(rest, unpacked_);
      is_checked_ = !size;
      if (trial.is_damaged() && !size) return error{errc::invalid_argument, size.error().detail};
      if (!size) return {};
    }
    piece.resize(k_read_bytes);
    const ssize_t got = ::pread(descriptor_, piece.data(), piece.size(), at);
    if (got < 0) return error{errc::io_error, std::generic_category().message(errno)};
    piece.resize(static_cast<std::size_t>(got));
    at += got;
  }
  is_checked_ = true;
  return {};
}

// False: it needs more input, and raw_ is empty.
result<bool> text_input::unpack(std::string& out) {
  CAIRN_CHECK(decompressor_.has_value(), "the input is not compressed");
  unpacked_.resize(k_read_bytes);
  std::string_view rest = std::string_view(raw_).substr(raw_taken_);
  const auto size = decompressor_->read(rest, unpacked_);
  if (!size) {
    is_checked_ = is_checked_ || !decompressor_->is_damaged();
    return error{errc::invalid_argument, size.error().detail};
  }
  decoder_.add(std::string_view(unpacked_).substr(0, *size), out);
  if (rest.empty()) raw_.clear();
  raw_taken_ = raw_.size() - rest.size();
  return *size > 0;
}

result<input_state> text_input::read_bytes(std::string& out, bool wait) {
  if (at_end_) return input_state::end;
  pollfd input{descriptor_, POLLIN, 0};
  while (true) {
    const int ready = ::poll(&input, 1, wait ? k_poll_ms : 0);
    if (ready > 0) break;
    if (ready < 0 && errno != EINTR)
      return error{errc::io_error, std::generic_category().message(errno)};
    if (interrupted().load()) return error{errc::unavailable, "interrupted"};
    if (!wait) return input_state::nothing_yet;
  }
  // Growing `out` instead would fill all this room with zeros for every short line.
  thread_local std::string piece(k_read_bytes, 0);
  const auto got = ::read(descriptor_, piece.data(), piece.size());
  if (got > 0) out.append(piece, 0, static_cast<std::size_t>(got));
  if (got < 0 && errno != EINTR && errno != EAGAIN)
    return error{errc::io_error, std::generic_category().message(errno)};
  at_end_ = got == 0;
  return at_end_ ? input_state::end : input_state::more;
}

}  // namespace cairn::cli
