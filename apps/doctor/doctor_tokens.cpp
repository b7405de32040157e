// Checks when the issued tokens end. It reads the metrics, because only owners may list tokens.
#include "apps/backup/restore.hpp"
#include "apps/doctor/doctor.hpp"
#include "net/explain/advice.hpp"
#include "net/text/scan.hpp"

#include <charconv>
#include <cmath>
#include <fmt/format.h>

namespace cairn::console {
namespace {

/// The samples of a family whose only label is `subject`. A subject has no quotes.
std::map<std::string, double> samples_by_subject(std::string_view text, std::string_view family) {
  const std::string start = fmt::format("{}{{subject=\"", family);
  std::map<std::string, double> samples;
  while (!text.empty()) {
    std::string_view line = net::take_until(text, "\n");
    if (!line.starts_with(start)) continue;
    line.remove_prefix(start.size());
    std::string subject(net::take_until(line, "\"} "));
    for (std::size_t at = 0; (at = subject.find('\\', at)) != std::string::npos; ++at)
      subject.erase(at, 1);
    double value = 0;
    if (std::from_chars(line.begin(), line.end(), value).ec == std::errc())
      samples[subject] = value;
  }
  return samples;
}

std::string token_end_text(const std::string& subject, double left_s) {
  return fmt::format(
      "token of '{}' {} {}.", subject, left_s < 0 ? "has been expired for" : "expires in",
      duration_text(static_cast<std::uint64_t>(std::fmin(std::abs(left_s), 1e12) * 1000)));
}

}  // namespace

void check_tokens(const cli::cluster_api& api, std::vector<finding>& into) {
  constexpr double k_soon_s = 14 * 86'400;
  constexpr std::size_t k_notes_max = 5;
  const auto text = api.metrics();
  if (!text) {
    into.push_back({"unchecked", weight::bad,
                    fmt::format("Cannot check the tokens: {}.", text.error().detail),
                    k_advice_unchecked});
    return;
  }
  auto warnings_s = samples_by_subject(*text, "cairn_token_warning_seconds");
  std::multimap<double, std::string> by_time_left;
  for (const auto& [subject, at] :
       samples_by_subject(*text, "cairn_token_expiry_timestamp_seconds"))
    by_time_left.emplace(at - static_cast<double>(backup::wall_clock_ms()) / 1000, subject);
  const std::size_t before = into.size();
  std::size_t notes = 0;
  for (const auto& [left_s, subject] : by_time_left) {
    const bool is_due = warnings_s[subject] > 0 && left_s < warnings_s[subject];
    if (!is_due && (left_s >= k_soon_s || ++notes > k_notes_max)) continue;
    into.push_back(
        {"tokens", is_due ? weight::bad : weight::note, "A " + token_end_text(subject, left_s),
         fmt::format("If it is still needed, replace it: cairn tokens issue --subject {}. "
                     "Otherwise revoke it; 'cairn tokens list' has its id.",
                     cli::quoted_for_shell(subject))});
  }
  if (into.size() > before || by_time_left.empty()) return;
  const auto& [left_s, subject] = *by_time_left.begin();
  into.push_back({"tokens", weight::good,
                  "No issued token expires soon. The " + token_end_text(subject, left_s)});
}

}  // namespace cairn::console
