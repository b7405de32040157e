#include "apps/sim/model/stream_fates.hpp"

#include "proto/record_codec.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <utility>

namespace cairn::sim {

std::string record_fate::text() const {
  const auto from = [](std::uint64_t position) {
    return position == k_never ? std::string("not yet") : fmt::format("at {}", position);
  };
  return fmt::format("{} '{}', {} {}, dead {}, hidden {}", tombstone ? "deletes" : "sets",
                     key.value_or("(no key)"), aborted ? "aborted" : "committed", from(decided),
                     from(dead), from(hidden));
}

void stream_fates::add(std::uint64_t first, byte_span records, bool is_open) {
  proto::batch_reader reader(records);
  for (proto::record_view record; reader.next(record); ++first) {
    if (!record.key && !is_open) continue;
    fates_.resize(first + 1);
    fates_.back() = {.tombstone = record.tombstone, .decided = is_open ? k_never : 0};
    if (record.key) fates_.back().key = as_text(*record.key);
  }
}

void stream_fates::decide(std::uint64_t offset, bool commits, std::uint64_t position) {
  record_fate& fate = fates_.at(offset);
  fate.decided = position;
  fate.aborted = !commits;
  if (fate.aborted) fate.dead = fate.hidden = position;
}

void stream_fates::advance(const offsets& to, std::uint64_t position) {
  reached_ = to;
  std::map<std::string, std::uint64_t> successors;
  for (std::uint64_t offset = fates_.size(); offset-- > 0;) {
    record_fate& fate = fates_[offset];
    if (!fate.key || !fate.is_committed()) continue;
    const std::uint64_t next =
        std::exchange(successors.try_emplace(*fate.key, k_never).first->second, offset);
    const bool is_purged = fate.tombstone && offset < to.purged;
    if (is_purged || next < to.compact_to) fate.dead = std::min(fate.dead, position);
    if (is_purged || next < to.compacted) fate.hidden = std::min(fate.hidden, position);
  }
}

const record_fate& stream_fates::of(std::uint64_t offset) const {
  static const record_fate k_plain;
  return offset < fates_.size() ? fates_[offset] : k_plain;
}

std::uint64_t stream_fates::first_open(std::uint64_t position) const {
  const auto open = std::ranges::find_if(
      fates_, [position](const record_fate& fate) { return fate.decided > position; });
  return open == fates_.end() ? k_never : static_cast<std::uint64_t>(open - fates_.begin());
}

}  // namespace cairn::sim
