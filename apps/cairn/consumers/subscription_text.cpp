#include "apps/cairn/consumers/subscription_text.hpp"

#include "apps/session/context.hpp"
#include "apps/session/visible_text.hpp"
#include "storage/base/topic.hpp"

#include <fmt/format.h>

namespace cairn::cli {

namespace {

constexpr std::string_view k_subscription_row =
    "{:<24} {:<24} {:<8} {:>10} {:>10} {:>7} {:>7} {:>7}\n";
constexpr std::string_view k_pending_row = "{:<24} {:>10} {:>8} {:<8} {:>7}  {:<24} {:<20} {}\n";

std::string one_line(std::string_view text) {
  std::string line;
  for (const char c : visible_text(text))
    line += c == '\n' ? "\\n" : c == '\t' ? "\\t" : std::string(1, c);
  return line.empty() ? "-" : line;
}

std::string selection_text(const net::subscription_settings& settings) {
  return settings.stream.value_or(prefix_text(settings.prefix.value_or("")));
}

std::string_view state_text(const net::subscription_summary& about) {
  if (about.settings.paused == true) return "paused";
  if (about.blocked) return "blocked";
  return about.settings.webhook.url ? "webhook" : "active";
}

}  // namespace

std::string prefix_text(const std::string& prefix) {
  return topic_of_prefix(prefix).empty() ? prefix + '*' : prefix;
}

std::string start_text(const net::subscription_settings& settings) {
  if (settings.from_position) return fmt::format("position {}", *settings.from_position);
  return settings.from_time.value_or(settings.from_latest == true ? "latest" : "earliest");
}

std::string subscription_heading() {
  return fmt::format(k_subscription_row, "SUBSCRIPTION", "STREAMS", "STATE", "UNFINISHED", "LAG",
                     "LEASED", "DELAYED", "PARKED");
}

std::string subscription_line(const net::subscription_summary& about) {
  return fmt::format(k_subscription_row, about.name, selection_text(about.settings),
                     state_text(about),
                     about.lag_records ? std::to_string(*about.lag_records) : "-",
                     duration_text(about.lag_ms), about.leased, about.delayed, about.parked);
}

std::string pending_heading() {
  return fmt::format(k_pending_row, "STREAM", "OFFSET", "RECORDS", "STATE", "ATTEMPT", "DUE",
                     "WORKER", "LAST ERROR");
}

std::string pending_line(const net::pending_row& row) {
  return fmt::format(k_pending_row, row.stream, row.offset, row.end_offset - row.offset, row.state,
                     row.attempt, one_line(row.due), one_line(row.worker),
                     one_line(row.last_error));
}

std::string subscription_page(const net::subscription_summary& about) {
  std::string page;
  const auto line = [&](std::string_view name, const auto& value) {
    page += fmt::format("{:<24}{}\n", name, value);
  };
  const net::subscription_settings& settings = about.settings;
  line("subscription", about.name);
  line("streams", selection_text(settings));
  if (!about.warning.empty()) line("warning", one_line(about.warning));
  line("state", state_text(about));
  line("position", about.position);
  line("unfinished",
       about.lag_records ? count_of(*about.lag_records, "record") : "not counted yet");
  line("lag", duration_text(about.lag_ms));
  if (!about.oldest_stream.empty())
    line("oldest", fmt::format("{}, offset {}", about.oldest_stream, about.oldest_offset));
  line("leased", about.leased);
  line("delayed", about.delayed);
  line("parked", about.parked);
  line("done", about.done);
  line("dead", about.dead);
  line("skipped", about.skipped);
  line("expired", about.expired);
  line("last error", one_line(about.last_error));
  page += "settings\n";
  line("  from", start_text(settings));
  line("  order", settings.ordered == false ? "none" : "stream");
  line("  span_gaps", settings.span_gaps.value_or(false));
  if (settings.due_header) line("  due_header", one_line(*settings.due_header));
  line("  lease_ms", settings.lease_ms.value_or(0));
  line("  max_attempts", settings.max_attempts.value_or(0));
  line("  retry_ms", settings.retry_ms.value_or(0));
  line("  retry_max_ms", settings.retry_max_ms.value_or(0));
  line("  dead_letter", settings.dead_letter.value_or("-"));
  if (!settings.webhook.url) return page;
  line("  webhook", one_line(*settings.webhook.url));
  line("  webhook_concurrency", settings.webhook.concurrency.value_or(0));
  line("  webhook_timeout_ms", settings.webhook.timeout_ms.value_or(0));
  for (const std::string& name : settings.webhook.header_names)
    line("  webhook_header", one_line(name));
  return page;
}

}  // namespace cairn::cli
