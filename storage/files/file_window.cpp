#include "storage/files/file_window.hpp"

#include <algorithm>

namespace cairn::storage {

namespace {

constexpr std::uint64_t k_page_bytes = 4096;
/// Linux caches files in pieces of up to this size, and drops only whole ones.
constexpr std::uint64_t k_folio_bytes = 2 * k_mib_bytes;
/// A real payload is unlikely to have a whole page of this byte at the same place.
constexpr std::byte k_junk{0xdb};

}  // namespace

result<byte_span> file_window::at(std::uint64_t position, std::uint64_t size) {
  if (position < start_ || position + size > start_ + filled_) {
    if (auto s = load(position, size); !s) return s.error();
  }
  const std::uint64_t skip = std::min(position - start_, filled_);
  return byte_span(buffer_).subspan(skip, std::min(size, filled_ - skip));
}

status file_window::load(std::uint64_t position, std::uint64_t size) {
  if (ended_ && position >= start_ && position + size > start_ + filled_) return {};
  // Limit the buffer to the file's size: most files of a small log are far smaller than a window,
  // and the size in a frame header may be corrupt.
  const std::uint64_t left = file_bytes_ - std::min(position, file_bytes_);
  const std::uint64_t step_bytes = dropped_to_ ? k_background_step_bytes : k_window_bytes;
  buffer_.resize(std::min(std::max(size, step_bytes), left));
  if (dropped_to_ && position + buffer_.size() > *dropped_to_) {
    const std::uint64_t end = ((position + buffer_.size()) / k_folio_bytes + 1) * k_folio_bytes;
    source_.drop_cache(*dropped_to_, end - *dropped_to_);
    dropped_to_ = end;
  }
  auto count = source_.pread(buffer_, position);
  if (!count && policy_ == unreadable::fails) return count.error();
  start_ = position;
  filled_ = count ? *count : read_pages(position);
  ended_ = filled_ < buffer_.size() || filled_ == left;
  return {};
}

std::size_t file_window::read_pages(std::uint64_t position) {
  std::size_t done = 0;
  while (done < buffer_.size()) {
    const std::uint64_t page_left = k_page_bytes - (position + done) % k_page_bytes;
    const auto piece = mutable_byte_span(buffer_).subspan(
        done, std::min<std::uint64_t>(page_left, buffer_.size() - done));
    auto count = source_.pread(piece, position + done);
    if (!count) std::ranges::fill(piece, k_junk);
    if (count && *count < piece.size()) return done + *count;
    done += piece.size();
  }
  return done;
}

}  // namespace cairn::storage
