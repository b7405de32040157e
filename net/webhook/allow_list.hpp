// Where webhooks may go: the value of --webhook-allow. Pure; it looks no name up.
//
// There are two checks. The host of the URL must be listed. And each address that it leads to must
// be global or listed, because whoever controls a name can point it into our own network.
#pragma once

#include "net/outbound/url.hpp"
#include "net/webhook/address.hpp"

#include <set>
#include <vector>

namespace cairn::net::webhook {

inline constexpr std::size_t k_url_bytes_max = 2048;

class allow_list {
public:
  /// Entries, separated by commas: NAME, *.DOMAIN, * or ADDRESS, each with an optional :PORT, or
  /// ADDRESS/BITS. invalid_argument names the entry.
  [[nodiscard]] static result<allow_list> parse(std::string_view text);

  [[nodiscard]] bool empty() const { return entries_.empty(); }
  /// The entries as they were given.
  [[nodiscard]] const std::set<std::string>& words() const { return words_; }

  /// invalid_argument says what to change. It does not repeat the URL's path or password.
  [[nodiscard]] result<outbound::url> check_url(std::string_view text) const;
  /// invalid_argument unless a request for `where` may connect to `address`.
  [[nodiscard]] status check_address(const outbound::url& where, std::string_view address) const;

private:
  struct entry {
    std::string name{};  // in lower case, and may start with '*'; empty for a network
    std::optional<ip_network> network{};
    std::uint16_t port = 0;  // 0: any
  };

  [[nodiscard]] static std::optional<entry> parse_entry(std::string_view text);
  [[nodiscard]] bool lists(const ip_address& address, std::uint16_t port) const;
  [[nodiscard]] bool lists(const outbound::url& where, bool by_star) const;

  std::vector<entry> entries_;
  std::set<std::string> words_;
};

}  // namespace cairn::net::webhook
