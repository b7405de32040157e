#include "proto/json_path.hpp"

#include "proto/json_tokens.hpp"

namespace cairn::proto {
namespace {

/// Empty: `json` is no object, or has no such member.
std::string_view last_member(std::string_view json, std::string_view wanted) {
  json_tokens tokens(json);
  std::string_view found;
  if (!tokens.enter_object()) return found;
  for (std::string_view name; tokens.next_member(name);) {
    const std::string_view value = tokens.take_value();
    if (unescaped_json(name, wanted.size() + 1) == wanted) found = value;
  }
  return found;
}

}  // namespace

std::optional<std::string_view> find_json_path(std::string_view json, std::string_view path) {
  for (auto dot = path.find('.'); dot != std::string_view::npos; dot = path.find('.', dot + 1)) {
    const std::string_view inner = last_member(json, path.substr(0, dot));
    if (inner.empty()) continue;
    if (const auto found = find_json_path(inner, path.substr(dot + 1))) return found;
  }
  const std::string_view value = last_member(json, path);
  if (value.empty() || value.starts_with('{') || value.starts_with('[')) return std::nullopt;
  return value;
}

}  // namespace cairn::proto
