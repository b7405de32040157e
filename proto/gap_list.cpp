#include "proto/gap_list.hpp"

#include <algorithm>

namespace cairn::proto {
namespace {

std::vector<gap_list::gap> decode_gaps(const gap_list::steps& from) {
  std::vector<gap_list::gap> gaps;
  std::uint64_t end = 0;
  for (int i = 0; i + 1 < from.size(); i += 2) {
    const gap_list::gap one{end + from[i], end + from[i] + from[i + 1]};
    if (one.first < end || one.end <= one.first) break;
    end = gaps.emplace_back(one).end;
  }
  return gaps;
}

}  // namespace

gap_list::gap_list(std::vector<gap> gaps) {
  std::erase_if(gaps, [](const gap& one) { return one.first >= one.end; });
  if (gaps.empty()) return;
  std::ranges::sort(gaps, {}, &gap::first);
  auto last = gaps.begin();
  for (const gap one : gaps) {
    if (one.first > last->end) *++last = one;
    last->end = std::max(last->end, one.end);
  }
  memory_ = std::make_shared<const std::vector<gap>>(gaps.begin(), last + 1);
  gaps_ = *memory_;
}

gap_list::gap_list(const steps& from) : gap_list(decode_gaps(from)) {}

void gap_list::encode(steps& to) const {
  std::uint64_t end = 0;
  for (const gap& one : gaps_) {
    to.Add(one.first - end);
    to.Add(one.end - one.first);
    end = one.end;
  }
}

std::uint64_t gap_list::offsets() const {
  std::uint64_t sum = 0;
  for (const gap& one : gaps_)
    sum += one.end - one.first;
  return sum;
}

std::span<const gap_list::gap> gap_list::after(std::uint64_t offset) const {
  return {std::ranges::upper_bound(gaps_, offset, {}, &gap::end), gaps_.end()};
}

gap_list gap_list::within(std::uint64_t first, std::uint64_t end) const {
  std::span<const gap> part = after(first);
  part = {part.begin(), std::ranges::lower_bound(part, end, {}, &gap::first)};
  if (part.empty()) return {};
  if (part.front().first >= first && part.back().end <= end && 2 * part.size() >= memory_->size()) {
    gap_list shared = *this;
    shared.gaps_ = part;
    return shared;
  }
  std::vector<gap> cut(part.begin(), part.end());
  for (gap& one : cut)
    one = {std::max(one.first, first), std::min(one.end, end)};
  return gap_list(std::move(cut));
}

std::uint64_t gap_list::skip(std::uint64_t offset) const {
  const std::span<const gap> rest = after(offset);
  return rest.empty() || rest.front().first > offset ? offset : rest.front().end;
}

std::uint64_t gap_list::end_of(std::uint64_t count, std::uint64_t first, std::uint64_t end) const {
  for (const gap& one : after(first)) {
    const std::uint64_t before = std::clamp(one.first, first, end) - first;
    if (before >= count || one.end >= end) return first + std::min(before, count);
    count -= before;
    first = one.end;
  }
  return first + std::min(count, end - first);
}

}  // namespace cairn::proto
