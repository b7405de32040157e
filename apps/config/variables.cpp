#include "apps/config/variables.hpp"

#include "net/text/scan.hpp"
#include "net/text/spelling.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <unistd.h>

namespace cairn::apps {
namespace {

constexpr std::string_view k_variable_prefix = "CAIRN_";
constexpr auto k_client_variables =
    std::to_array<std::string_view>({"SERVER", "STREAM", "CA", "CERT", "KEY", "TOKEN", "TOKEN_FILE",
                                     "CERTS_DIR", "AUTH_POLICY", "NODE"});

bool starts_with_quote(std::string_view value) {
  return value.starts_with('"') || value.starts_with('\'');
}

/// By `cairn work` for its jobs, or by Kubernetes for a Service whose name starts with "cairn".
bool is_set_by_a_program(std::string_view name, std::string_view value) {
  const auto has = [name](std::string_view part) { return name.contains(part); };
  return name.starts_with("CAIRN_WORK_") || has("_SERVICE_") || has("_PORT_") ||
         (name.ends_with("_PORT") && value.starts_with("tcp://"));
}

}  // namespace

std::vector<std::string> unknown_variables(std::vector<std::string> own, bool only_near) {
  for (std::string& name : own)
    name.erase(0, k_variable_prefix.size());
  own.insert(own.end(), k_client_variables.begin(), k_client_variables.end());
  std::vector<std::string> warnings;
  for (char* const* entry = environ; *entry != nullptr; ++entry) {
    std::string_view value = *entry;
    const std::string_view name = net::take_until(value, "=");
    if (!name.starts_with(k_variable_prefix) || is_set_by_a_program(name, value)) continue;
    const std::string_view word = name.substr(k_variable_prefix.size());
    const std::string meant = net::nearest_name(word, own);
    if (meant == word || (meant.empty() && only_near)) continue;
    warnings.push_back(
        fmt::format("ignoring the unknown variable {}: {}", clean_text(name, 80),
                    meant.empty() ? "see --help"
                                  : fmt::format("did you mean {}{}?", k_variable_prefix, meant)));
  }
  return warnings;
}

std::string_view shell_syntax_in(std::string_view value) {
  if (starts_with_quote(value)) return "has quotes";
  if (value.ends_with('\r')) return "ends with a carriage return (a Windows line end)";
  if (value.ends_with('\n')) return "ends with a line feed";
  if (trimmed(value) != value) return "starts or ends with a space";
  if (value.contains(" # ")) return "ends with a comment";
  if (value.starts_with("~/")) return "has an unexpanded ~";
  if (value.starts_with('$') || value.contains("${")) return "has an unexpanded variable";
  return {};
}

std::vector<std::string> variables_with_shell_syntax(bool of_client) {
  std::vector<std::string> warnings;
  for (char* const* entry = environ; *entry != nullptr; ++entry) {
    std::string_view value = *entry;
    const std::string_view name = net::take_until(value, "=");
    // A token is read without its quotes and white space, and the others' variables without the
    // latter.
    const bool is_checked =
        name.starts_with(k_variable_prefix)
            ? of_client && name != "CAIRN_TOKEN" &&
                  std::ranges::count(k_client_variables, name.substr(k_variable_prefix.size())) > 0
            : (name.starts_with("AWS_") || name.starts_with("OTEL_")) && starts_with_quote(value);
    if (const std::string_view syntax = shell_syntax_in(value); is_checked && !syntax.empty())
      warnings.push_back(
          fmt::format("the value of {} {}, and is taken literally", clean_text(name, 80), syntax));
  }
  return warnings;
}

}  // namespace cairn::apps
