#include "net/http/target.hpp"

#include "net/http/request.hpp"
#include "net/text/scan.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <cstdint>
#include <fmt/format.h>

namespace cairn::net {

namespace {

std::optional<problem> bad_segment(std::string_view why) {
  return bad_argument(fmt::format("the path {}", why));
}

/// Decodes a segment; those without escapes need no copy.
std::optional<problem> take_segment(std::string_view text, request_target& out) {
  std::string_view segment = text;
  if (text.find('%') != std::string_view::npos) {
    const std::size_t first = out.decoded.size();
    if (!percent_decode(text, out.decoded)) return bad_segment("has a malformed percent-escape");
    segment = std::string_view(out.decoded).substr(first);
  }
  if (segment == "." || segment == "..") return bad_segment("has a dot segment");
  for (const char c : segment) {
    if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) {
      return bad_segment("has an escaped control character");
    }
  }
  if (!is_utf8(segment)) return bad_segment("is not UTF-8");
  out.segments[out.segment_count++] = segment;
  return std::nullopt;
}

/// Returns "/a/b" for "http://host/a/b"; targets in origin form are unchanged.
std::optional<std::string_view> origin_form(std::string_view target) {
  if (target.starts_with('/')) return target;
  const auto scheme_end = target.find("://");
  if (scheme_end == std::string_view::npos) return std::nullopt;
  const std::string_view scheme = target.substr(0, scheme_end);
  if (!iequals(scheme, "http") && !iequals(scheme, "https")) return std::nullopt;
  const std::string_view rest = target.substr(scheme_end + 3);
  const auto path = rest.find_first_of("/?");
  if (path == 0 || rest.empty()) return std::nullopt;
  if (path == std::string_view::npos) return std::string_view("/");
  if (rest[path] == '?') return std::nullopt;
  return rest.substr(path);
}

}  // namespace

std::optional<problem> parse_target(std::string_view target, request_target& out) {
  out.segment_count = 0;
  out.trailing_slash = out.too_deep = out.asterisk = false;
  out.path = out.query = {};
  out.decoded.clear();
  if (target == "*") {
    out.asterisk = true;
    return std::nullopt;
  }
  const auto origin = origin_form(target);
  if (!origin) return bad_argument("the request target must be a path or an http URL");
  const auto query_at = origin->find('?');
  std::string_view path =
      origin->substr(1, query_at == std::string_view::npos ? query_at : query_at - 1);
  out.path = path;
  if (query_at != std::string_view::npos) out.query = origin->substr(query_at + 1);
  // Views point into `decoded`, so it must not reallocate. It never gets longer than the path.
  if (path.find('%') != std::string_view::npos) out.decoded.reserve(path.size());
  while (!path.empty()) {
    const auto end = static_cast<std::size_t>(std::ranges::find(path, '/') - path.begin());
    if (end == 0) return bad_segment("has an empty segment");
    if (out.segment_count == k_segments_max) {
      out.too_deep = true;
      return std::nullopt;
    }
    if (auto wrong = take_segment(path.substr(0, end), out)) return wrong;
    out.trailing_slash = end + 1 == path.size();
    path.remove_prefix(std::min(end + 1, path.size()));
  }
  return std::nullopt;
}

}  // namespace cairn::net
