#pragma once
// Record objects of the HTTP API, as a client writes and reads them.

#include "net/client/client_record.hpp"
#include "storage/base/result.hpp"

#include <functional>
#include <string_view>

namespace cairn::net {

/// The object for a batch. invalid_argument: the value is not JSON, or a text is not UTF-8.
[[nodiscard]] result<std::string> to_record_object(const client_record& record);

/// Fills `into` and reuses its memory. corruption: `line` is not a record object.
[[nodiscard]] status parse_record_object(std::string_view line, stored_record& into);

/// Passes on the record objects of a JSON page of the log, until `take` returns false. Sets the
/// positions only if it gets to the end, and the other two if the page has them. False: the page
/// is invalid.
[[nodiscard]] bool parse_log_page(std::string_view page,
                                  const std::function<bool(std::string_view)>& take,
                                  std::uint64_t& next_position,
                                  std::optional<std::uint64_t>& end_position,
                                  std::uint64_t* expired_before = nullptr,
                                  std::string* warning = nullptr);

/// The same for a page of last records, but it sets `next_position` in any case. `next` is empty
/// after the last page, and if `take` has returned false.
[[nodiscard]] bool parse_last_page(std::string_view page,
                                   const std::function<bool(std::string_view)>& take,
                                   std::uint64_t& next_position, std::string& next);

}  // namespace cairn::net
