#include "apps/config/variables.hpp"

#include "net/text/scan.hpp"
#include "net/text/spelling.hpp"
#include "storage/base/text.hpp"

#include <fmt/format.h>
#include <unistd.h>

namespace cairn::apps {
namespace {

constexpr std::string_view k_variable_prefix = "CAIRN_";

/// By `cairn work` for its jobs, or by Kubernetes for a Service whose name starts with "cairn".
bool is_set_by_a_program(std::string_view name, std::string_view value) {
  const auto has = [name](std::string_view part) {
    return name.find(part) != std::string_view::npos;
  };
  return name.starts_with("CAIRN_WORK_") || has("_SERVICE_") || has("_PORT_") ||
         (name.ends_with("_PORT") && value.starts_with("tcp://"));
}

}  // namespace

std::vector<std::string> unknown_variables(std::vector<std::string> own, bool only_near) {
  for (std::string& name : own)
    name.erase(0, k_variable_prefix.size());
  own.insert(own.end(), {"SERVER", "STREAM", "CA", "CERT", "KEY", "TOKEN", "TOKEN_FILE",
                         "CERTS_DIR", "AUTH_POLICY", "NODE"});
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

}  // namespace cairn::apps
