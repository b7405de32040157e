#pragma once
// A parsed request head. Views point into the connection's buffer and are valid until the handler
// returns.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::net {

/// Standard HTTP methods; `other` is any other token.
enum class http_method : std::uint8_t {
  get,
  head,
  post,
  put,
  patch,
  del,
  options,
  connect,
  trace,
  other
};
inline constexpr std::size_t k_method_count = 10;

/// "GET" and so on; "other" for unknown methods, to limit metric labels.
[[nodiscard]] std::string_view to_string(http_method method);
/// Methods are case-sensitive.
[[nodiscard]] http_method parse_method(std::string_view token);

struct header_field {
  std::string_view name;
  std::string_view value;
};

struct request_head {
  http_method method = http_method::other;
  std::string_view method_text;
  std::string_view target;
  unsigned minor_version = 1;  ///< HTTP/1.x
  bool keep_alive = true;
  bool chunked = false;
  bool expects_continue = false;
  std::optional<std::uint64_t> content_length;
  std::string_view accept;  ///< all Accept fields, joined by commas
  std::optional<std::string_view> content_type;
  std::string_view coding;  ///< the first Content-Encoding but `identity`; empty: none
  bool has_more_codings = false;
  std::vector<header_field> conditions;  ///< the If-... fields that could apply to a write
  std::optional<std::string_view> authorization;
  std::optional<std::string_view> traceparent;
  std::optional<std::string_view> last_event_id;
  std::optional<std::string_view> cluster_id;
  std::vector<header_field> fields;        ///< all, as sent
  std::vector<header_field> cairn_fields;  ///< Cairn-* and Idempotency-Key, without any X-

  [[nodiscard]] bool has_body() const {
    return chunked || (content_length.has_value() && *content_length > 0);
  }
  /// True if one of `fields` has this name.
  [[nodiscard]] bool has_field(std::string_view name) const;
  /// Clears the head for the next request; vectors keep their memory.
  void clear();
};

}  // namespace cairn::net
