// The k_restore_mark of a stream that an undo writes. It tells the cluster which rows to hold.
#pragma once

#include "proto/backup_page.hpp"

#include <charconv>
#include <fmt/format.h>
#include <optional>

namespace cairn::proto {

struct undo_mark {
  static constexpr std::string_view k_prefix = "_restore/undo-";
  static constexpr std::string_view k_merge_prefix = "_restore/merge-";
  static_assert(k_prefix.starts_with(k_restore_mark) && k_merge_prefix.starts_with(k_restore_mark));

  std::uint64_t position = 0;  ///< of the removal
  std::uint64_t source = 0;    ///< the id of the stream that is copied; 0: only the holder is
  /// Only in a merge: the id of the stream that had the name, whose records follow. It is `source`
  /// after a trim, and 0 for a partition that the later topic has lacked.
  std::optional<std::uint64_t> holder{};

  [[nodiscard]] std::string text() const {
    return holder ? fmt::format("{}{}-{}-{}", k_merge_prefix, position, source, *holder)
                  : fmt::format("{}{}-{}", k_prefix, position, source);
  }
  /// Nothing, unless text() gives exactly `name`.
  [[nodiscard]] static std::optional<undo_mark> parse(std::string_view name) {
    const bool merges = name.starts_with(k_merge_prefix);
    if (!merges && !name.starts_with(k_prefix)) return std::nullopt;
    std::string_view rest = name;
    const auto next = [&rest] {
      rest.remove_prefix(std::min(rest.find('-'), rest.size() - 1) + 1);
      std::uint64_t number = 0;
      std::from_chars(rest.begin(), rest.end(), number);
      return number;
    };
    undo_mark mark{next()};
    if (!rest.empty()) mark.source = next();
    if (!rest.empty() && merges) mark.holder = next();
    return mark.text() == name ? std::optional(mark) : std::nullopt;
  }
  /// Of a stream as a page has it. Nothing: it has no mark, or not that of a merge.
  [[nodiscard]] static std::optional<undo_mark> of_merge(const saved_stream& s) {
    const auto mark = std::ranges::find_if(
        s.cursors, [](const cursor_info& one) { return one.name.starts_with(k_merge_prefix); });
    return mark == s.cursors.end() ? std::nullopt : parse(mark->name);
  }
};

/// True if this page of a restore must be sent as an op::merge.
[[nodiscard]] inline bool begins_merge(const backup_page& page) {
  return page.step == restore_step::open && !page.streams.empty() &&
         undo_mark::of_merge(page.streams[0]);
}

}  // namespace cairn::proto
