// The k_restore_mark of a stream that an undo writes. It tells the cluster which rows to hold.
#pragma once

#include "proto/backup_page.hpp"

#include <charconv>
#include <fmt/format.h>
#include <optional>

namespace cairn::proto {

struct undo_mark {
  static constexpr std::string_view k_prefix = "_restore/undo-";
  static_assert(k_prefix.starts_with(k_restore_mark));

  std::uint64_t position = 0;  ///< of the removal
  std::uint64_t source = 0;    ///< the id of the stream that is copied

  [[nodiscard]] std::string text() const {
    return fmt::format("{}{}-{}", k_prefix, position, source);
  }
  /// Nothing, unless text() gives exactly `name`.
  [[nodiscard]] static std::optional<undo_mark> parse(std::string_view name) {
    if (!name.starts_with(k_prefix)) return std::nullopt;
    undo_mark mark;
    std::from_chars(name.begin() + k_prefix.size(), name.end(), mark.position);
    std::from_chars(name.begin() + name.rfind('-') + 1, name.end(), mark.source);
    return mark.text() == name ? std::optional(mark) : std::nullopt;
  }
};

}  // namespace cairn::proto
