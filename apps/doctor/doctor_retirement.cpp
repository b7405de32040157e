#include "apps/doctor/doctor_retirement.hpp"

#include "apps/cairn/context.hpp"
#include "net/explain/retirement_text.hpp"

#include <fmt/format.h>

namespace cairn::console {

// /readyz needs no permission, and a retired node knows only those of its policy file.
bool check_retirement(net::log_client& node, std::string_view who, std::vector<finding>& into) {
  const auto ready = node.get("/readyz");
  const std::string why = ready ? "" : ready.error().detail;
  const auto start = why.find("this node is retired");
  const auto facts = start == std::string::npos ? std::nullopt : retirement_in(why.substr(start));
  if (facts) into.push_back(retirement_finding(who, *facts));
  return facts.has_value();
}

bool check_silent_member(const std::string& id, const std::string& address,
                         const net::log_client& known, net::client_options options,
                         std::vector<finding>& into) {
  options.failover_for = {};
  const auto node = cli::open_member(std::move(options), known, address, std::chrono::seconds(3));
  if (!node || !check_retirement(**node, fmt::format("{} at {}", id, address), into)) return false;
  std::erase_if(into, [start = id + " is unreachable"](const finding& one) {
    return one.text.starts_with(start);
  });
  return true;
}

bool is_from_retired_node(const std::vector<finding>& explained) {
  return explained.size() == 1 &&
         explained.front().text.find(" is retired, because ") != std::string::npos;
}

}  // namespace cairn::console
