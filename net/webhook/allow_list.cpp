#include "net/webhook/allow_list.hpp"

#include "net/text/host_port.hpp"
#include "net/text/scan.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"

#include <algorithm>

namespace cairn::net::webhook {
namespace {

std::string_view without_root(std::string_view name) {
  return name.ends_with('.') ? name.substr(0, name.size() - 1) : name;
}

/// A last label of digits is a mistyped address. @pre `name` is in lower case.
bool is_host_name(std::string_view name) {
  constexpr auto k_none = std::string_view::npos;
  return !name.starts_with('.') && name.find("..") == k_none &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") == k_none &&
         name.substr(name.rfind('.') + 1).find_first_not_of("0123456789") != k_none;
}

}  // namespace

std::optional<allow_list::entry> allow_list::parse_entry(std::string_view text) {
  if (const auto network = ip_network::parse(text)) return entry{.network = network};
  const host_and_port parts(text);
  entry made;
  if (parts.host.size() != text.size()) {
    const std::uint64_t port = parse_exact_u64(parts.port).value_or(0);
    if (port == 0 || port > UINT16_MAX) return std::nullopt;
    made.port = static_cast<std::uint16_t>(port);
  }
  if (const auto address = ip_address::parse(parts.host)) {
    made.network = ip_network{*address};
    return made;
  }
  for (const char c : without_root(parts.host))
    made.name += c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  const std::string_view name = made.name;
  if (name == "*" || is_host_name(name.substr(name.starts_with("*.") ? 2 : 0))) return made;
  return std::nullopt;
}

result<allow_list> allow_list::parse(std::string_view text) {
  allow_list list;
  while (!text.empty()) {
    const std::string_view word = trimmed(take_until(text, ","));
    if (word.empty()) continue;
    auto one = parse_entry(word);
    if (!one) {
      return invalid(
          "'{}': expected a host without a scheme or path, such as hooks.example.com, "
          "*.example.com, 127.0.0.1:9000 or 10.0.0.0/8",
          clean_text(word, 300));
    }
    list.entries_.push_back(*std::move(one));
    list.words_.emplace(word);
  }
  return list;
}

bool allow_list::lists(const ip_address& address, std::uint16_t port) const {
  return std::ranges::any_of(entries_, [&](const entry& one) {
    return one.network && one.network->contains(address) && (one.port == 0 || one.port == port);
  });
}

bool allow_list::lists(const outbound::url& where, bool by_star) const {
  const std::string_view host = without_root(where.host);
  return std::ranges::any_of(entries_, [&](const entry& one) {
    if (one.network || (one.port != 0 && one.port != where.port)) return false;
    if (one.name == "*") return by_star;
    return one.name.starts_with('*') ? host.ends_with(std::string_view(one.name).substr(1))
                                     : host == one.name;
  });
}

result<outbound::url> allow_list::check_url(std::string_view text) const {
  if (text.size() > k_url_bytes_max) return invalid("is longer than {} bytes", k_url_bytes_max);
  auto where = outbound::parse_url(text);
  if (!where) return where;
  const std::string_view rest = text.substr(text.find("://") + 3);
  if (rest.find('@') < rest.find_first_of("/?#")) {
    return invalid(
        "must not have a user name or password, because readers of the subscription would see it; "
        "let the receiver check the signature instead");
  }
  const auto address = ip_address::parse(where->host);
  if (const status good = address ? check_address(*where, where->host) : status(); !good)
    return good.error();
  if (lists(*where, true) || (address && lists(*address, where->port))) return where;
  return invalid("{} is not listed in --webhook-allow", clean_text(where->authority(), 300));
}

status allow_list::check_address(const outbound::url& where, std::string_view address) const {
  const auto parsed = ip_address::parse(address);  // fails for a zone, which means link-local
  const address_scope scope = parsed ? scope_of(*parsed) : address_scope::forbidden;
  if (!parsed || scope == address_scope::forbidden) {
    return invalid("webhooks never go to {}, which is a link-local or reserved address",
                   clean_text(address, 80));
  }
  if (scope == address_scope::global || lists(*parsed, where.port)) return {};
  // To list localhost is to list its addresses.
  if (scope == address_scope::loopback && where.is_loopback() && lists(where, false)) return {};
  return invalid("the {} address {} is not listed in --webhook-allow for port {}",
                 scope == address_scope::loopback ? "loopback" : "private", address, where.port);
}

}  // namespace cairn::net::webhook
