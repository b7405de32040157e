#include "apps/copy/runs.hpp"

#include "proto/record_codec.hpp"
#include "storage/base/checksum.hpp"

#include <algorithm>
#include <array>

namespace cairn::copying {
namespace {

/// Removes the first `count` offsets from a batch with skips, and returns them.
shared_bytes split_sparse(shared_bytes& bytes, std::uint64_t count) {
  proto::batch_reader reader(bytes.span());
  std::uint64_t passed = 0;
  std::size_t size = 0;
  for (byte_span record; reader.next(record) && reader.position() <= count;) {
    passed = reader.position();
    size = bytes.size() - reader.rest().size();
  }
  std::string front(bytes.text().substr(0, size));
  if (size > 0) proto::put_skip(front, count - passed);
  byte_span record;
  // Malformed bytes stay, so that the restore refuses them.
  if (proto::drop_front(bytes, count)) {
    if (proto::batch_reader rest(bytes.span()); !rest.next(record) && rest.ok()) bytes = {};
  }
  return shared_bytes::from(std::move(front));
}

}  // namespace

proto::saved_run split_off(proto::saved_run& r, std::uint64_t count) {
  CAIRN_CHECK(count <= r.count, "a run of {} records has no {}", r.count, count);
  proto::saved_run front = r;
  front.count = count;
  if (!r.is_gap()) r.position += count;
  if (r.sparse && count < r.count) {
    front.bytes = split_sparse(r.bytes, count);
  } else {
    proto::batch_reader rest(r.bytes.span());
    const std::size_t left = count < r.count && rest.skip(count) ? rest.rest().size() : 0;
    front.bytes = r.bytes.slice(0, r.bytes.size() - left);
    r.bytes = r.bytes.slice(front.bytes.size(), left);
  }
  r.offset += count;
  r.count -= count;
  return front;
}

void range_set::add(proto::saved_range range) {
  auto it = firsts_.lower_bound({range.stream, range.first});
  for (; it != firsts_.end() && it->first.first == range.stream && it->second <= range.end;
       it = firsts_.erase(it)) {
    range.first = std::min(range.first, it->second);
    range.end = std::max(range.end, it->first.second);
  }
  firsts_[{range.stream, range.end}] = range.first;
}

void range_set::add(std::span<const proto::saved_range> ranges) {
  for (const proto::saved_range& range : ranges)
    add(range);
}

std::optional<proto::saved_range> range_set::first_in(const proto::saved_run& r) const {
  const auto it = firsts_.upper_bound({r.stream, r.offset});
  const std::uint64_t end = r.offset + r.count;
  if (r.count == 0 || it == firsts_.end() || it->first.first != r.stream || it->second >= end)
    return std::nullopt;
  return proto::saved_range{r.stream, std::max(it->second, r.offset),
                            std::min(it->first.second, end)};
}

std::vector<proto::saved_range> range_set::all() const {
  std::vector<proto::saved_range> ranges;
  ranges.reserve(firsts_.size());
  for (const auto& [key, first] : firsts_)
    ranges.push_back({key.first, first, key.second});
  return ranges;
}

void position_map::tally::add(const proto::saved_run& r) {
  const std::array facts{r.stream, r.offset, r.count};
  digest = checksum64(byte_span(std::as_bytes(std::span(facts))), digest);
  records += r.count;
}

void position_map::pass_saved(const proto::saved_run& r) {
  const auto reached = records_before_.lower_bound(std::max(passed_, r.position + r.count));
  for (auto wanted = records_before_.lower_bound(passed_); wanted != reached; ++wanted)
    wanted->second = saved_.records + wanted->first - std::min(wanted->first, r.position);
  passed_ = std::max(passed_, r.position + r.count);
  saved_.add(r);
}

void position_map::pass_stored(const proto::saved_run& r) {
  const bool follows =
      !jumps_.empty() && r.position - jumps_.back().second == stored_.records - jumps_.back().first;
  if (!follows && !records_before_.empty()) jumps_.emplace_back(stored_.records, r.position);
  stored_.add(r);
}

void position_map::forget_saved() {
  for (auto& [position, records] : records_before_)
    records = k_all;
  passed_ = 0;
  saved_ = {};
}

std::uint64_t position_map::translate(std::uint64_t position, std::uint64_t end) const {
  CAIRN_CHECK(keeps_order(), "position {} has no equal among records in another order", position);
  const std::uint64_t records = records_before_.at(position);
  if (records == k_all) return end;
  const auto jump = std::prev(std::ranges::upper_bound(jumps_, std::pair(records, k_all)));
  return jump->second + records - jump->first;
}

}  // namespace cairn::copying
