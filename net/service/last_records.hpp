#pragma once
// What the protocols share of the list of last records. A page's `next` is POSITION.STREAM, so any
// node can continue the list, and none keeps anything for it.

#include "net/service/failure.hpp"
#include "net/service/names.hpp"
#include "net/text/scan.hpp"
#include "storage/base/read.hpp"

#include <fmt/format.h>

namespace cairn::net {

/// The `next` of a page that ends with this stream.
[[nodiscard]] inline std::string next_of_last(record_offset position, std::string_view stream) {
  return fmt::format("{}.{}", position.value(), stream);
}

[[nodiscard]] inline failure bad_last_place() {
  return bad_argument("after: expected the value of `next` in the previous page of this prefix");
}

/// Checks the query's prefix, and moves it to `after`, which is empty for the first page.
[[nodiscard]] inline std::optional<failure> place_last(last_query& query, std::string_view after) {
  if (auto wrong = check_selection(query.prefix); wrong || after.empty()) return wrong;
  const std::size_t dot = after.find('.');
  const auto position = parse_exact_u64(after.substr(0, dot));
  if (!position || dot == std::string_view::npos) return bad_last_place();
  query.position = record_offset(*position);
  query.after = after.substr(dot + 1);
  if (query.after.empty() || !prefix_selects(query.prefix, query.after)) return bad_last_place();
  return std::nullopt;
}

/// What to tell the client if a last_query has failed. Only `after` can name a position.
[[nodiscard]] inline failure failure_of_last(const failure& what) {
  return what.code == errc::offset_not_written ? bad_last_place() : what;
}

}  // namespace cairn::net
