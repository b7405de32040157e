#include "actors/state/kafka/transaction_ranges.hpp"

#include "proto/cairn/v1/transaction.pb.h"
#include "storage/base/check.hpp"

namespace cairn::actors {

std::optional<offset_span> transaction_ranges::search(std::uint64_t stream_id,
                                                      std::uint64_t offset) const {
  auto found = all().upper_bound({stream_id, offset});
  if (found != all().begin()) {
    const auto before = std::prev(found);
    if (before->first.first == stream_id && before->second.end > offset) found = before;
  }
  if (found == all().end() || found->first.first != stream_id) return std::nullopt;
  return offset_span{found->first.second, found->second.end};
}

std::optional<std::uint64_t> transaction_ranges::first_stream_from(std::uint64_t from) const {
  const auto found = all().lower_bound({from, 0});
  return found == all().end() ? std::nullopt : std::optional(found->first.first);
}

bool transaction_ranges::add(const key& at, const range& what) {
  const auto later = next(at.first, at.second);
  if (what.end <= at.second || (later && later->first < what.end)) return false;
  ranges_.put(at, what);
  return true;
}

void transaction_ranges::extend(const key& at, std::uint64_t end) {
  range& known = ranges_.edit(at);
  CAIRN_CHECK(known.end < end, "no range ends before {}", end);
  known.end = end;
}

transaction_ranges::range transaction_ranges::remove(const key& at) {
  const auto gone = ranges_.erase(at);
  CAIRN_CHECK(gone.has_value(), "stream {} has no range at {}", at.first, at.second);
  return *gone;
}

std::string transaction_ranges::format::save(const key& at, const range& what) {
  v1::TransactionRangeRow row;
  row.set_stream_id(at.first);
  row.set_first(at.second);
  row.set_count(what.end - at.second);
  row.set_holder(what.holder);
  return row.SerializeAsString();
}

bool transaction_ranges::format::load(std::uint64_t number, std::string_view body, key& at,
                                      range& what) {
  v1::TransactionRangeRow row;
  if (!parse_row(body, row)) return false;
  at = {row.stream_id(), row.first()};
  what = {row.first() + row.count(), number, row.holder()};
  return what.end > at.second;
}

status transaction_ranges::finish_restore() {
  key end;
  for (const auto& [at, what] : all()) {
    if (at < end) return error{errc::corruption, "two ranges of transactions overlap"};
    end = {at.first, what.end};
  }
  return {};
}

}  // namespace cairn::actors
