// Collects the bytes of a connection into frames: a size of 32 bits, and that many bytes.
#pragma once

#include "net/kafka/wire.hpp"
#include "storage/base/units.hpp"

#include <cstring>

namespace cairn::net::kafka {

/// Grows with the bytes that have arrived, never by the size that a frame claims. It reads little
/// beyond the first frame, so there is little to move. Pure.
class frame_buffer {
public:
  static constexpr std::size_t k_small_bytes = 16 * k_kib_bytes;
  static constexpr std::size_t k_size_bytes = 4;

  [[nodiscard]] std::string_view held() const { return {bytes_.get() + begin_, end_ - begin_}; }
  /// What the first frame claims, once that has arrived.
  [[nodiscard]] std::optional<std::size_t> claimed() const {
    if (held().size() < k_size_bytes) return std::nullopt;
    return load_be<std::uint32_t>(held().data());
  }
  /// The first frame without its size, if it is complete. Valid until the next resize() or room().
  [[nodiscard]] std::optional<std::string_view> frame() const {
    const auto size = claimed();
    if (!size || held().size() - k_size_bytes < *size) return std::nullopt;
    return held().substr(k_size_bytes, *size);
  }
  void drop(std::string_view first_frame) { begin_ += k_size_bytes + first_frame.size(); }

  [[nodiscard]] std::size_t capacity() const { return capacity_; }
  /// The capacity that room() needs to make progress.
  [[nodiscard]] std::size_t wanted_capacity() const {
    if (held().size() < capacity_ || frame()) return capacity_;
    // Counted down from the whole frame, so that the last step copies only a quarter of it.
    std::size_t next = k_size_bytes + claimed().value_or(0);
    while (next > std::max(k_small_bytes, 4 * capacity_))
      next = (next + 3) / 4;
    return std::max(k_small_bytes, next);
  }
  /// @pre it holds no more than `capacity`.
  void resize(std::size_t capacity) {
    auto next = capacity == 0 ? nullptr : std::make_unique_for_overwrite<char[]>(capacity);
    std::ranges::copy(held(), next.get());
    end_ -= std::exchange(begin_, 0);
    bytes_ = std::move(next);
    capacity_ = capacity;
  }

  /// Where the next bytes go. Empty: it has enough for now, or needs wanted_capacity().
  [[nodiscard]] std::span<char> room() {
    if (begin_ > 0) std::memmove(bytes_.get(), bytes_.get() + begin_, end_ - begin_);
    end_ -= std::exchange(begin_, 0);
    const std::size_t wanted = std::max(k_small_bytes, k_size_bytes + claimed().value_or(0));
    const std::size_t limit = std::max(std::min(wanted, capacity_), end_);
    return {bytes_.get() + end_, limit - end_};
  }
  /// @pre so much of room() was filled.
  void received(std::size_t size) { end_ += size; }

private:
  std::unique_ptr<char[]> bytes_;
  std::size_t capacity_ = 0;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
};

}  // namespace cairn::net::kafka
