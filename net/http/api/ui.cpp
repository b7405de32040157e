// The files of the browser console (docs/operate/consoles.md). They hold no data, so they need no
// permission.
#include "net/http/accept.hpp"
#include "net/http/api/handlers.hpp"
#include "net/http/web_access.hpp"
#include "net/ui/ui_files.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <array>
#include <fmt/format.h>

namespace cairn::net {

namespace {

constexpr std::string_view k_ui_page = "index.html";
/// Behind a proxy, the page cannot tell from its own URL whether the nodes use TLS.
constexpr std::string_view k_ui_page_with_tls = "index-tls.html";

/// Browsers send no q-values. Clients that do get the uncompressed file.
bool accepts_gzip(const request_head& head) {
  return std::ranges::any_of(head.fields, [](const header_field& field) {
    return iequals(field.name, "accept-encoding") &&
           field.value.find("gzip") != std::string_view::npos &&
           field.value.find(';') == std::string_view::npos;
  });
}

/// The page may run only its own files, and talk only to members.
std::string policy_line(const web_access& access, const request_head& head) {
  std::string line =
      "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; "
      "font-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; "
      "frame-ancestors 'none'; require-trusted-types-for 'script'; connect-src 'self'";
  if (access.decide(head).is_stranger) return line + "\r\n";
  for (const std::string& address : access.members()) {
    // Addresses come from other nodes. A policy cannot name an IPv6 address.
    const bool plain = std::ranges::all_of(address, [](unsigned char c) {
      return std::isalnum(c) != 0 || c == '.' || c == '-' || c == ':';
    });
    if (plain) line += ' ' + address;
  }
  return line + "\r\n";
}

}  // namespace

bool wants_front_page(check_input& in) {
  constexpr std::array<std::string_view, 2> offers{k_json_type, "text/html"};
  if (in.head.has_body() || in.query.take("offset")) return false;
  return negotiate(in.head.accept, offers) == 1;
}

void answer_front_page(exchange& x) {
  x.answer(200, "text/html; charset=utf-8", R"(<a href="ui/">Open the Cairn console</a>)",
           "Refresh: 0; url=ui/\r\n");
}

std::optional<problem> check_ui(exchange& x, check_input& in) {
  x.parameters.item = in.item.empty() ? k_ui_page : in.item;
  return std::nullopt;
}

void run_ui(exchange& x, const request_head& head, std::string_view) {
  std::string_view name = x.parameters.item;
  if (name == k_ui_page && x.context().config.tls) name = k_ui_page_with_tls;
  const auto files = ui_files();
  const auto file = std::ranges::find(files, name, &ui_file::name);
  if (file == files.end()) {
    return x.fail(make_problem(404, to_string(errc::not_found),
                               fmt::format("the console has no file '{}'", name)));
  }
  std::string lines = "X-Content-Type-Options: nosniff\r\nVary: Accept-Encoding\r\n";
  // The names of the other files change with their content.
  lines += name.ends_with(".html")
               ? "Cache-Control: no-store\r\n" + policy_line(x.context().access, head)
               : "Cache-Control: max-age=31536000, immutable\r\n";
  const bool packed = !file->gzipped.empty() && accepts_gzip(head);
  if (packed) lines += "Content-Encoding: gzip\r\n";
  x.answer(200, file->content_type, packed ? file->gzipped : file->bytes, lines);
}

void run_ui_without_slash(exchange& x, const request_head&, std::string_view) {
  x.answer(200, "text/plain", "The console is at /ui/\n", "Refresh: 0; url=ui/\r\n");
}

}  // namespace cairn::net
