#include "apps/doctor/doctor_retirement.hpp"

#include "apps/session/context.hpp"
#include "net/client/server_address.hpp"
#include "net/explain/retirement_text.hpp"

#include <fmt/format.h>

namespace cairn::console {
namespace {

constexpr std::chrono::milliseconds k_retired_patience{3'000};

// /readyz needs no permission, and a retired node knows only those of its policy file.
std::optional<retirement_facts> ask_for_retirement(net::log_client& node) {
  const auto ready = node.get("/readyz");
  const std::string why = ready ? "" : ready.error().detail;
  const auto start = why.find("this node is retired");
  return start == std::string::npos ? std::nullopt : retirement_in(why.substr(start));
}

}  // namespace

std::string leave_out_retired(net::client_options options, std::vector<finding>& into) {
  std::string given = options.servers;
  const auto servers = net::parse_servers(given);
  if (!servers || servers->size() < 2) return given;
  options.retry_for = options.failover_for = {};
  options.request_timeout = std::min(options.request_timeout, k_retired_patience);
  std::vector<std::string> others;
  for (const net::server_address& server : *servers) {
    options.servers = (server.tls ? "https://" : "") + server.authority();
    const auto node = net::log_client::open(options);
    if (const auto facts = node ? ask_for_retirement(**node) : std::nullopt) {
      into.push_back(retirement_finding("The server at " + server.authority(), *facts));
    } else {
      others.push_back(options.servers);
    }
  }
  if (others.size() == servers->size()) return given;
  return fmt::format("{}", fmt::join(others, ","));
}

bool check_silent_member(const std::string& id, const std::string& address,
                         const net::log_client& known, net::client_options options,
                         std::vector<finding>& into) {
  options.failover_for = {};
  const auto node = cli::open_member(std::move(options), known, address, k_retired_patience);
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
  return !findings.empty() &&
         findings.back().text.find(" is retired, because ") != std::string::npos;
}

}  // namespace cairn::console
