#include "apps/doctor/doctor_retirement.hpp"

#include "apps/session/error_causes.hpp"
#include "net/client/server_address.hpp"
#include "net/explain/retirement_text.hpp"

#include <fmt/format.h>

namespace cairn::console {
namespace {

constexpr std::chrono::milliseconds k_retired_patience{3'000};

// /readyz needs no permission, and a retired node knows only those of its policy file.
std::optional<retirement_facts> ask_for_retirement(net::log_client& node) {
  const auto ready = cli::cluster_api(node).readiness();
  const std::string notice = ready ? "" : cli::retirement_notice(ready.error());
  return notice.empty() ? std::nullopt : retirement_in(notice);
}

}  // namespace

std::string leave_out_retired(const cli::command_session& session, std::vector<finding>& into) {
  std::string given = session.options.servers;
  const auto servers = net::parse_servers(given);
  if (!servers || servers->size() < 2) return given;
  std::vector<std::string> others;
  for (const net::server_address& server : *servers) {
    const std::string url = (server.tls ? "https://" : "") + server.authority();
    const auto node = session.open_server(url, k_retired_patience);
    if (const auto facts = node ? ask_for_retirement(**node) : std::nullopt) {
      into.push_back(retirement_finding("The server at " + server.authority(), *facts));
    } else {
      others.push_back(url);
    }
  }
  if (others.size() == servers->size()) return given;
  return fmt::format("{}", fmt::join(others, ","));
}

bool check_silent_member(const std::string& id, const std::string& address,
                         cli::command_session& session, std::vector<finding>& into) {
  const auto node = session.open_member(address, k_retired_patience);
  const auto facts = node ? ask_for_retirement(**node) : std::nullopt;
  if (!facts) return false;
  std::erase_if(into, [&](const finding& one) {
    return one.text.starts_with(id + " is unreachable") ||
           one.text.starts_with(id + " is still unreachable") ||
           one.text.starts_with("The server at " + address + " is retired");
  });
  into.push_back(retirement_finding(fmt::format("{} at {}", id, address), *facts));
  return true;
}

bool is_from_retired_node(const std::vector<finding>& findings) {
  return !findings.empty() && findings.back().text.contains(" is retired, because ");
}

}  // namespace cairn::console
