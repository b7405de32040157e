#include "apps/cairn/read/read_start.hpp"

#include "apps/session/context.hpp"
#include "net/client/record_json.hpp"
#include "net/client/server_address.hpp"
#include "net/text/rfc3339.hpp"
#include "net/text/scan.hpp"
#include "storage/base/amount.hpp"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <ctime>
#include <fmt/format.h>

namespace cairn::cli {

namespace {

constexpr std::string_view k_times_expected =
    "a date such as 2026-11-22, or a time such as '2026-11-22 21:00' or 2026-11-22T21:00:00+01:00";

class time_scanner {
public:
  explicit time_scanner(std::string_view text) : rest_(text) {}

  std::string_view digits(std::size_t count_max) {
    return take(std::min(rest_.find_first_not_of("0123456789"), count_max));
  }
  /// One character, or none.
  std::string_view one_of(std::string_view characters) {
    return take(rest_.find_first_of(characters) == 0 ? 1 : 0);
  }
  [[nodiscard]] std::string_view rest() const { return rest_; }

private:
  std::string_view take(std::size_t size) {
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(taken.size());
    return taken;
  }

  std::string_view rest_;
};

// These two only rearrange. net::parse_time() then checks the result.
std::string time_of_day_at(time_scanner& in) {
  if (in.one_of("Tt _").empty()) return "00:00:00";
  const auto hour = in.digits(2);
  if (hour.empty()) return "00:00:00";
  const auto minute = in.one_of(":").empty() ? "" : in.digits(2);
  const auto second = in.one_of(":").empty() ? "00" : in.digits(2);
  const auto fraction = in.one_of(".,").empty() ? "0" : in.digits(9);
  return fmt::format("{:0>2}:{}:{}.{}", hour, minute, second, fraction);
}

std::string zone_at(time_scanner& in) {
  in.one_of(" ");
  for (const std::string_view utc : {"", "Z", "z", "UTC", "utc", "GMT"}) {
    if (in.rest() == utc) return "Z";
  }
  const auto sign = in.one_of("+-");
  const auto hours = in.digits(2);
  in.one_of(":");
  return fmt::format("{}{}:{}", sign, hours, in.rest().empty() ? "00" : in.rest());
}

/// How many minutes this machine's zone is ahead of UTC when its clocks show `shown_ms`. If they
/// show it twice, at the end of summer time, the first counts.
long zone_minutes_at(unix_ms shown_ms) {
  const std::time_t shown_s = shown_ms / 1000;
  std::tm fields{};
  for (const int is_summer : {1, -1}) {
    ::gmtime_r(&shown_s, &fields);
    fields.tm_isdst = is_summer;
    if (std::mktime(&fields) != -1 && fields.tm_isdst > 0) break;
  }
  return fields.tm_gmtoff / 60;
}

}  // namespace

std::optional<std::string> http_time_of(std::string_view text) {
  if (net::parse_time(text)) return std::string(text);
  time_scanner in(text);
  const auto year = in.digits(4);
  const auto separator = in.one_of("-/.");
  const auto month = in.digits(2);
  if (year.size() != 4 || in.one_of(separator).empty()) return std::nullopt;
  std::string time = fmt::format("{}-{:0>2}-{:0>2}T", year, month, in.digits(2));
  time += time_of_day_at(in);
  time += zone_at(in);
  return net::parse_time(time) ? std::optional(time) : std::nullopt;
}

std::optional<unix_ms> moment_of(std::string_view text) {
  if (const auto exact = http_time_of(text)) return net::parse_time(*exact);
  const auto since_epoch = std::chrono::system_clock::now().time_since_epoch();
  auto left = static_cast<std::uint64_t>(since_epoch / std::chrono::milliseconds(1));
  if (text == "now") return static_cast<unix_ms>(left);
  if (text.ends_with(" ago")) text.remove_suffix(4);
  if (text.starts_with('-')) text.remove_prefix(1);  // as for journalctl
  do {
    const std::size_t unit = text.find_first_not_of("0123456789");
    const std::string_view part = text.substr(0, text.find_first_of("0123456789", unit));
    const auto age_ms = milliseconds_from_text(part);
    if (unit == std::string_view::npos || !age_ms) return std::nullopt;
    left -= std::min(left, *age_ms);
    text.remove_prefix(part.size());
  } while (!text.empty());
  return static_cast<unix_ms>(left);
}

std::string check_typed_time(const std::string& text, time_use use) {
  const auto time_ms = net::parse_time(http_time_of(text).value_or(""));
  if (!time_ms) return {};
  constexpr unix_ms k_rounding_ms = 1000;
  const unix_ms now_ms = moment_of("now").value_or(0);
  const bool lacks_zone = http_time_of(text + 'Z').has_value();
  const bool has_hour = text.contains(':');
  const long minutes = lacks_zone ? zone_minutes_at(*time_ms) : 0;
  const std::string advice =
      fmt::format("For local time write '{0}{1}{2}{3:02}:{4:02}', and for UTC '{0}{1}Z'", text,
                  has_hour ? "" : " 00:00", minutes < 0 ? '-' : '+', std::abs(minutes) / 60,
                  std::abs(minutes) % 60);
  if (*time_ms <= now_ms + k_rounding_ms) {
    if (use == time_use::change && minutes != 0 && has_hour)
      print_error(fmt::format("note: '{}' is read as UTC. {}", text, advice));
    return {};
  }
  std::string message = fmt::format("'{}' is {} in the future", text,
                                    duration_text(static_cast<std::uint64_t>(*time_ms - now_ms)));
  if (use != time_use::read_until) message += ", after all records so far";
  if (lacks_zone) message += ". A time without a zone is UTC";
  if (minutes != 0) message += ". " + advice;
  const bool is_past_locally = *time_ms - minutes * 60'000 <= now_ms;
  if (is_past_locally && use == time_use::change) return message;
  if (is_past_locally || use != time_use::read_until) print_error("warning: " + message);
  return {};
}

result<start_option> parse_start_option(std::string_view from, std::string_view time) {
  constexpr std::string_view k_cursor = "cursor:";
  const auto time_of = [](std::string_view text) {
    auto exact = http_time_of(text);
    const auto aged = exact ? std::nullopt : moment_of(text);
    return aged ? std::to_string(*aged) : exact;
  };
  if (!time.empty()) {
    if (auto exact = time_of(time)) return start_option{{.time = std::move(exact)}};
    return error{
        errc::invalid_argument,
        fmt::format("--from-time {}: expected epoch milliseconds, {}", time, k_times_expected)};
  }
  if (from == "earliest") return start_option{};
  if (from == "latest") return start_option{{.latest = true}};
  if (from.starts_with(k_cursor) && from != k_cursor)
    return start_option{.cursor = std::string(from.substr(k_cursor.size()))};
  if (const auto offset = net::parse_exact_u64(from)) return start_option{{.offset = offset}};
  if (from.starts_with('-')) {
    if (const auto count = net::parse_exact_u64(from.substr(1)))
      return start_option{.before_end = count};
  }
  if (auto exact = time_of(from)) return start_option{{.time = std::move(exact)}};
  return error{errc::invalid_argument,
               fmt::format("--from {}: expected an offset, -N, earliest, latest, cursor:NAME, {}",
                           from, k_times_expected)};
}

result<net::read_from> start_in_stream(net::log_client& client, const std::string& stream,
                                       const start_option& start) {
  if (!start.before_end && start.cursor.empty()) return start.from;
  return offset_in_stream(client, stream, start);
}

result<net::read_from> offset_in_stream(net::log_client& client, const std::string& stream,
                                        const start_option& start) {
  if (!start.cursor.empty()) return client.cursor_place(stream, start.cursor);
  if (start.from.time) {
    std::optional<std::uint64_t> first;
    const auto page =
        client.read({.stream = stream, .from = start.from, .limit = 1, .linearizable = true},
                    [&](const net::stored_record& record) {
                      first = record.offset;
                      return true;
                    });
    if (!page) return page.error();
    if (!first) first = page->end_offset;
    if (first) return net::read_from{.offset = first, .stream_id = page->next.stream_id};
  }
  const auto now = client.describe(stream);
  if (!now) return now.error();
  const std::uint64_t end = std::max(now->stable_offset, now->lowest_offset);
  const std::uint64_t kept = end - now->lowest_offset;
  const std::uint64_t count =
      start.from.latest || start.from.time ? 0 : std::min(start.before_end.value_or(kept), kept);
  return net::read_from{.offset = start.from.offset.value_or(end - count),
                        .stream_id = now->stream_id};
}

result<net::read_from> start_in_log(net::log_client& client, const start_option& start) {
  if (!start.cursor.empty()) {
    const auto cursor = client.log_cursor(start.cursor);
    if (!cursor) return cursor.error();
    return net::read_from{cursor->position};
  }
  if (!start.before_end) return start.from;
  const auto page = client.get(
      fmt::format("/v1/log/records?limit=1&consistency=linearizable&from=-{}", *start.before_end));
  if (!page) return page.error();
  net::stored_record record;
  status parsed;
  std::optional<std::uint64_t> end;
  const auto take_first = [&](std::string_view object) {
    parsed = net::parse_record_object(object, record);
    return false;
  };
  // Without a record, the page's next position is left in `record`.
  if (!net::parse_log_page(*page, take_first, record.position, end) || !parsed)
    return error{errc::corruption, "invalid response from the node: " + page->substr(0, 200)};
  return net::read_from{record.position};
}

result<std::uint64_t> position_in_log(net::log_client& client, std::string_view prefix,
                                      const start_option& start) {
  const auto from = start_in_log(client, start);
  if (!from) return from.error();
  if (from->offset) return *from->offset;
  std::optional<std::uint64_t> first;
  const auto page = client.read_log(prefix, {.from = *from, .limit = 1, .linearizable = true},
                                    [&](const net::stored_record& record) {
                                      first = record.position;
                                      return true;
                                    });
  if (!page) return page.error();
  return first.value_or(page->next_position);
}

}  // namespace cairn::cli
