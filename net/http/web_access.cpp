#include "net/http/web_access.hpp"

#include "net/text/host_port.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <cctype>
#include <fmt/format.h>

namespace cairn::net {

/// The source of a request as reported by the browser. Views point into the request.
struct web_access::request_source {
  std::optional<std::string_view> host;
  std::optional<std::string_view> origin;
  /// X-Cairn-Page: the console's origin, as the console reports it. Over plain HTTP, browsers send
  /// Sec-Fetch-Site only to localhost. But no browser sends this header to another origin without
  /// a preflight request, which a foreign page fails.
  std::optional<std::string_view> console;
  std::string_view site;  ///< Sec-Fetch-Site
  std::string_view mode;
  std::string_view destination;
  bool two_origins = false;
  bool reads;

  explicit request_source(const request_head& head)
      : reads(head.method == http_method::get || head.method == http_method::head) {
    for (const header_field& field : head.fields) {
      if (iequals(field.name, "host")) {
        host = field.value;
      } else if (iequals(field.name, "origin")) {
        two_origins = origin.has_value();
        origin = field.value;
      } else if (iequals(field.name, "x-cairn-page")) {
        console = field.value;
      } else if (iequals(field.name, "sec-fetch-site")) {
        site = field.value;
      } else if (iequals(field.name, "sec-fetch-mode")) {
        mode = field.value;
      } else if (iequals(field.name, "sec-fetch-dest")) {
        destination = field.value;
      }
    }
  }

  /// The origin of the page. Browsers send no Origin when a page reads from its own origin.
  [[nodiscard]] std::optional<std::string_view> page() const { return origin ? origin : console; }
  [[nodiscard]] bool is_from_elsewhere() const {
    return site == "cross-site" || site == "same-site";
  }
  /// True if the user followed a link. The page with the link cannot read the response.
  [[nodiscard]] bool is_followed_link() const {
    return reads && mode == "navigate" && destination == "document";
  }
};

namespace {

bool is_loopback_name(std::string_view host) {
  return iequals(host, "localhost") || host == "127.0.0.1" || host == "[::1]";
}

bool is_ip_address(std::string_view name) {
  const bool v6 = host_and_port(name).in_brackets();
  const std::string_view host = v6 ? host_and_port(name).bare_host() : name;
  const std::string text(host.substr(0, host.find('%')));
  in6_addr address{};
  return inet_pton(v6 ? AF_INET6 : AF_INET, text.c_str(), &address) == 1;
}

struct web_origin {
  std::string_view authority;  ///< "app.example:8443"; empty for the origin "null"
  std::string_view default_port;
};

web_origin parse_origin(std::string_view text) {
  if (text.starts_with("http://")) return {text.substr(7), "80"};
  if (text.starts_with("https://")) return {text.substr(8), "443"};
  return {};
}

/// Strict, so that no spelling of another path passes.
bool is_console_file(std::string_view target) {
  target = target.substr(0, target.find('?'));
  if (!target.starts_with("/ui/")) return target == "/ui";
  target.remove_prefix(4);
  return !target.starts_with('.') && std::ranges::all_of(target, [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '-';
  });
}

problem refused_host(std::string_view authority) {
  return make_problem(403, "host-not-allowed",
                      fmt::format("'{}' is not a name of this node; add it with --allowed-hosts",
                                  host_and_port(authority).host))
      .with_fact("host", authority);
}

problem refused_page(std::string_view origin) {
  return make_problem(
             403, "origin-not-allowed",
             fmt::format("web pages of {} may not use this node; allow them with --cors-origin",
                         origin))
      .with_fact("origin", origin);
}

}  // namespace

web_access::web_access(web_access_config config, std::string host_name)
    : config_(std::move(config)),
      any_origin_(std::ranges::find(config_.origins, "*") != config_.origins.end()) {
  config_.hosts.emplace_back("localhost");
  if (!host_name.empty()) config_.hosts.push_back(std::move(host_name));
}

bool web_access::is_own_name(std::string_view host) const {
  // DNS rebinding needs a name, so every IP address is safe.
  return config_.any_host || is_ip_address(host) || is_listed_name(host);
}

bool web_access::is_listed_name(std::string_view host) const {
  if (host.ends_with('.')) host.remove_suffix(1);
  return std::any_of(config_.hosts.begin(), config_.hosts.end(),
                     [&](const std::string& own) { return iequals(own, host); });
}

bool web_access::is_allowed_origin(std::string_view origin) const {
  const bool listed = std::any_of(config_.origins.begin(), config_.origins.end(),
                                  [&](const std::string& one) { return iequals(one, origin); });
  if (listed) return true;
  if (!config_.members) return false;
  const web_origin page = parse_origin(origin);
  if (page.authority.empty()) return false;
  auto [host, port] = host_and_port(page.authority);
  if (port.empty()) port = page.default_port;
  const bool is_here = is_loopback_name(host);
  const auto members = config_.members();
  return std::any_of(members.begin(), members.end(), [&, host = host, port = port](auto& address) {
    const host_and_port member(address);
    return member.port == port && (is_here || iequals(member.host, host));
  });
}

web_access::decision web_access::decide(const request_head& head) const {
  const request_source source(head);
  decision made = decide(source);
  if (made.refused && source.reads && is_console_file(head.target) &&
      (!source.is_from_elsewhere() || source.is_followed_link())) {
    return {.refused = std::nullopt, .is_stranger = true};
  }
  return made;
}

web_access::decision web_access::decide(const request_source& source) const {
  // HTTP/1.0 allows requests without Host, but browsers always send it.
  if (source.host && !is_own_name(host_and_port(*source.host).host))
    return {refused_host(*source.host)};
  const auto page = source.page();
  if (!page) {
    if (!source.is_from_elsewhere() || source.is_followed_link() || any_origin_) return {};
    return {refused_page("another origin")};
  }
  if (source.two_origins) return {refused_page("two origins")};
  const std::string_view authority = parse_origin(*page).authority;
  const bool may_be_own = !source.is_from_elsewhere() && !authority.empty();
  if (may_be_own && iequals(authority, source.host.value_or(""))) return {};
  if (any_origin_) return {std::nullopt, "*"};
  if (is_allowed_origin(*page)) return {std::nullopt, *page};
  return may_be_own ? decide_behind_proxy(source) : decision{refused_page(*page)};
}

web_access::decision web_access::decide_behind_proxy(const request_source& source) const {
  const std::string_view page = source.page().value_or("");
  const std::string_view authority = parse_origin(page).authority;
  const std::string_view host = host_and_port(authority).host;
  if (source.console == page) {
    // The same answer as if the proxy had kept Host, so that one flag fits all proxies.
    return is_own_name(host) ? decision{} : decision{refused_host(authority)};
  }
  if (source.site == "same-origin" && (is_loopback_name(host) || is_listed_name(host))) return {};
  return {refused_page(page)};
}

bool is_preflight(const request_head& head) {
  if (head.method != http_method::options) return false;
  return std::any_of(head.fields.begin(), head.fields.end(), [](const header_field& field) {
    return iequals(field.name, "access-control-request-method");
  });
}

void append_cors_lines(std::string& out, std::string_view origin) {
  out += "Access-Control-Allow-Origin: ";
  out += origin;
  out +=
      "\r\nVary: Origin\r\n"
      "Access-Control-Expose-Headers: Location, Retry-After, Allow, WWW-Authenticate, Cairn-Node, "
      "Cairn-Resume-Offset, Cairn-Expired-Before, Cairn-No-Leader, Cairn-Warning, "
      "Cairn-Fields-Found, Cairn-Retired, "
      "Cairn-Next-Offset, Cairn-Next-Position, Cairn-End-Position, Cairn-Replayed, "
      "Cairn-Stream-Id, Cairn-Cluster, Link, traceparent\r\n";
}

void append_durable_lines(std::string& out, bool cross_origin) {
  // A stream may have the type text/html, and must not run as a page of this node.
  out +=
      "X-Content-Type-Options: nosniff\r\nCross-Origin-Resource-Policy: same-origin\r\n"
      "Content-Security-Policy: default-src 'none'; sandbox\r\n";
  if (cross_origin) {
    out +=
        "Access-Control-Expose-Headers: ETag, Stream-Next-Offset, Stream-Up-To-Date, "
        "Stream-Closed, Stream-Cursor, Stream-TTL, Stream-Expires-At, Stream-SSE-Data-Encoding, "
        "Producer-Epoch, Producer-Seq, Producer-Expected-Seq, Producer-Received-Seq\r\n";
  } else {
    out += "Vary: Origin\r\n";  // a cache must not give this response to another origin
  }
}

std::string preflight_lines(const request_head& head) {
  // Allow all methods here. A page can read a 405 response, but not why a preflight request failed.
  std::string lines =
      "Access-Control-Allow-Methods: GET, HEAD, POST, PUT, PATCH, DELETE\r\n"
      "Access-Control-Max-Age: 600\r\n";
  for (const header_field& field : head.fields) {
    if (iequals(field.name, "access-control-request-headers")) {
      lines.append("Access-Control-Allow-Headers: ").append(field.value).append("\r\n");
    } else if (iequals(field.name, "access-control-request-private-network")) {
      lines += "Access-Control-Allow-Private-Network: true\r\n";
    }
  }
  return lines;
}

}  // namespace cairn::net
