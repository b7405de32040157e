#include "net/service/names.hpp"

#include "net/text/scan.hpp"
#include "storage/base/topic.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::net {

std::optional<failure> check_stream_name(std::string_view name, std::string_view what) {
  if (is_stream_name(what == "stream" ? first_partition_of(name) : name)) return std::nullopt;
  return bad_argument(
      fmt::format("invalid {} name '{}': expected 1 to {} characters from "
                  "A-Z a-z 0-9 . _ - / : @ + =; it must not start with '_', and no part between "
                  "slashes may be empty, '.' or '..'",
                  what, name.substr(0, 80), k_stream_name_bytes_max));
}

std::optional<failure> check_prefix(std::string_view prefix, std::string_view what) {
  if (is_stream_name(prefix) || is_stream_name(std::string(prefix) + 'a')) return std::nullopt;
  return bad_argument(fmt::format("invalid {} '{}': no valid name starts with it{}", what,
                                  prefix.substr(0, 80),
                                  prefix.ends_with('*') ? "; leave out the *" : ""));
}

std::optional<failure> check_selection(std::string_view prefix) {
  if (is_stream_name(topic_of_prefix(prefix))) return std::nullopt;
  const std::string_view topic = first_partition_of(prefix);
  if (topic == prefix || !is_stream_name(topic)) return check_prefix(prefix);
  return bad_argument(fmt::format(
      "invalid prefix '{}': that is one partition; name it as a stream, or use '{}~' for all",
      prefix, topic));
}

std::optional<failure> check_node_id(std::string_view field, std::string_view text) {
  const auto letter_or_digit = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
  };
  const auto allowed = [&](char c) {
    return letter_or_digit(c) || c == '.' || c == '_' || c == '-';
  };
  if (!text.empty() && text.size() <= 64 && letter_or_digit(text.front()) &&
      std::ranges::all_of(text, allowed))
    return std::nullopt;
  return bad_argument(
      fmt::format("{}: invalid node id '{}': expected 1-64 letters, digits, '.', '_' or '-', "
                  "starting with a letter or digit",
                  field, text.substr(0, 80)));
}

std::optional<failure> check_identity_name(std::string_view kind, std::string_view input,
                                           std::string_view name) {
  if (name.empty()) return bad_argument(fmt::format("the {} {} is empty", kind, input));
  if (name.size() > k_identity_characters_max) {
    return bad_argument(fmt::format("the {} {} has {} characters, at most {} are allowed", kind,
                                    input, name.size(), k_identity_characters_max));
  }
  const auto* const bad = std::ranges::find_if(name, [](char c) { return c <= ' ' || c > '~'; });
  if (bad == name.end()) return std::nullopt;
  return bad_argument(
      fmt::format("character {} of the {} {} is not a visible ASCII character (0x21 to 0x7e)",
                  bad - name.begin() + 1, kind, input));
}

}  // namespace cairn::net
