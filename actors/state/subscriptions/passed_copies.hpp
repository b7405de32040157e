// The copies of undos that a subscription passes over: it gets only their unfinished records, as
// ranges. Functions on its row. Pure. See docs/internals/adr/0099-undo.md.
#pragma once

#include "proto/cairn/v1/consumer.pb.h"
#include "proto/saved_consumers.hpp"

#include <algorithm>
#include <utility>

namespace cairn::actors {

inline constexpr std::uint64_t k_unfinished_copy = UINT64_MAX;

[[nodiscard]] auto place_of_copy(auto& passed, std::uint64_t stream_id) {
  return std::ranges::lower_bound(passed, stream_id, {}, &v1::PassedCopy::stream_id);
}

/// Scans leave out the stream's offsets below this. 0: none.
[[nodiscard]] inline std::uint64_t passed_end(const v1::SubscriptionRow& row,
                                              std::uint64_t stream_id) {
  const auto found = place_of_copy(row.passed(), stream_id);
  return found != row.passed().end() && found->stream_id() == stream_id ? found->end_offset() : 0;
}

/// Adds or changes a copy, or with an `end` of 0 removes it. Adds none above the limit.
inline void set_passed_end(v1::SubscriptionRow& row, std::uint64_t stream_id, std::uint64_t end) {
  auto& passed = *row.mutable_passed();
  const auto found = place_of_copy(passed, stream_id);
  if (found != passed.end() && found->stream_id() == stream_id) {
    end == 0 ? void(passed.erase(found)) : found->set_end_offset(end);
  } else if (end != 0 && std::cmp_less(passed.size(), proto::k_passed_copies_max)) {
    const auto place = found - passed.begin();
    v1::PassedCopy& added = *passed.Add();
    added.set_stream_id(stream_id);
    added.set_end_offset(end);
    std::rotate(passed.pointer_begin() + place, passed.pointer_end() - 1, passed.pointer_end());
  }
}

/// Call it once the scans are behind all finished copies.
inline void forget_finished_copies(v1::SubscriptionRow& row) {
  auto& passed = *row.mutable_passed();
  const auto is_finished = [](const auto& one) { return one.end_offset() != k_unfinished_copy; };
  passed.erase(std::remove_if(passed.begin(), passed.end(), is_finished), passed.end());
  row.clear_passed_until();
}

}  // namespace cairn::actors
