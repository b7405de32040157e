// A map for work that must know a little about each of millions of streams. A standard map takes
// 40 bytes or more for each row besides its value; this one takes about six.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace cairn {

/// From ids to short texts. An empty text is the same as no row. A change invalidates all views.
class packed_map {
public:
  struct row {
    std::uint64_t id = 0;
    std::string_view text;
  };

  [[nodiscard]] std::string_view find(std::uint64_t id) const;
  /// @pre `text` does not point into the map.
  void set(std::uint64_t id, std::string_view text);
  /// The first row, and the one with the next higher id. The map may change between two calls.
  [[nodiscard]] std::optional<row> first() const { return first_from(0); }
  [[nodiscard]] std::optional<row> after(std::uint64_t id) const {
    return id == UINT64_MAX ? std::nullopt : first_from(id + 1);
  }

private:
  [[nodiscard]] std::optional<row> first_from(std::uint64_t id) const;

  // A block has the rows from its key up to the next key, in order: the id less the key, and the
  // text. The block with the key 0 always exists.
  std::map<std::uint64_t, std::string> blocks_{{0, {}}};
};

using packed_numbers = std::array<std::uint64_t, 8>;
/// Never empty. Small numbers take one byte, and zeros at the end none.
[[nodiscard]] std::string pack_numbers(const packed_numbers& numbers);
/// All are 0 if the text is empty.
[[nodiscard]] packed_numbers unpack_numbers(std::string_view text);

}  // namespace cairn
