// Reads and merges the steps of the journal. Pure and thread-safe. See
// docs/internals/adr/0096-the-journal.md.
#pragma once

#include "proto/cairn/v1/journal.pb.h"
#include "storage/base/result.hpp"

#include <functional>

namespace cairn::proto {

/// In the place of a list's consumers: asks for a page with a v1::SavedJournal and the aborted
/// ranges. Earlier releases answer invalid_argument.
inline constexpr std::string_view k_consumers_journal = "journal";

/// The past below a position, or up to and with a millisecond.
struct journal_point {
  std::uint64_t position = UINT64_MAX;
  std::uint64_t time_ms = UINT64_MAX;

  /// True if at least the end of the step comes after it.
  [[nodiscard]] bool precedes(const v1::JournalStep& step) const {
    return step.position() + step.span() >= position || step.time_ms() + step.span_ms() > time_ms;
  }
  [[nodiscard]] bool splits(const v1::JournalStep& step) const {
    return precedes(step) && step.position() < position && step.time_ms() <= time_ms;
  }
  /// True if the journal has every step after it.
  [[nodiscard]] bool is_within(const v1::SavedJournal& journal) const {
    return journal.has_head() && position >= journal.head().lost_position() &&
           time_ms >= journal.head().lost_ms();
  }
};

/// corruption. Else no range is empty, and the sum of any two numbers of a step is safe.
[[nodiscard]] result<v1::JournalChunk> parse_chunk(const std::string& bytes);
[[nodiscard]] bool is_sound(const v1::JournalRange& range);

/// Passes on the steps that the point precedes, the newest first. `take` may lower the point.
/// Parses one chunk at a time. corruption.
[[nodiscard]] status visit_steps(const v1::SavedJournal& journal, const journal_point& after,
                                 const std::function<void(const v1::JournalStep&)>& take);

/// One step that tells the same about every point outside it. @pre the chunk has a step.
[[nodiscard]] v1::JournalStep merge_steps(const v1::JournalChunk& chunk);

/// Where the step's append with this position starts; else `position`.
[[nodiscard]] std::uint64_t start_of_append(const v1::JournalStep& step, std::uint64_t position);

/// The inverse of cursor_of_group().
[[nodiscard]] std::string group_of_cursor(std::string_view name);

}  // namespace cairn::proto
