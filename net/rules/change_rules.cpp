#include "net/rules/change_rules.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::net {

namespace {

constexpr std::size_t k_peer_bytes_max = 128;

bool is_node_id(std::string_view text) {
  const auto letter_or_digit = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
  };
  return !text.empty() && text.size() <= 64 && letter_or_digit(text.front()) &&
         std::all_of(text.begin(), text.end(), [&](char c) {
           return letter_or_digit(c) || c == '.' || c == '_' || c == '-';
         });
}

}  // namespace

status check_node_id(std::string_view field, std::string_view text) {
  if (is_node_id(text)) return {};
  return error{
      errc::invalid_argument,
      fmt::format("{}: invalid node id '{}': expected 1-64 letters, digits, '.', '_' or '-', "
                  "starting with a letter or digit",
                  field, text.substr(0, 80))};
}

status check_cluster_change(const cluster_change& change) {
  const bool moves = change.what == cluster_change::action::move_leader;
  if (auto good = check_node_id(moves ? "node" : "id", change.node); !good) return good;
  const bool adds = change.what == cluster_change::action::add_member;
  if (adds && (change.peer.empty() || change.peer.size() > k_peer_bytes_max)) {
    return error{errc::invalid_argument, "peer: expected ADDRESS:PORT"};
  }
  return {};
}

}  // namespace cairn::net
