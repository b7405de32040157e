// Parses the JSON bodies of requests that manage streams and the cluster.
#pragma once

#include "proto/command.hpp"
#include "storage/base/cluster_settings.hpp"
#include "storage/base/result.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace cairn::v1 {
class PolicyPatch;
class TokenIssue;
}  // namespace cairn::v1

namespace cairn::net {

/// Fills in `c` from the body, according to its kind. For set_defaults, `c.stream` points into
/// `prefix`. invalid_argument names the field.
[[nodiscard]] status parse_command_body(std::string_view body, proto::command& c,
                                        std::string& prefix);

struct quota_change {
  std::string prefix;
  std::optional<std::uint64_t> bytes_max{};  ///< nothing: remove the quota
};
/// Does not check the prefix. invalid_argument names the field.
[[nodiscard]] result<quota_change> parse_quota_change(std::string_view body);

struct group_reset {
  std::string to;
  std::optional<std::string> topic{};
};
/// Checks only the types. invalid_argument names the field.
[[nodiscard]] result<group_reset> parse_group_reset(std::string_view body);

/// Both check only the types of the fields. invalid_argument names the field.
[[nodiscard]] status parse_policy_patch(std::string_view body, v1::PolicyPatch& to);
[[nodiscard]] status parse_token_issue(std::string_view body, v1::TokenIssue& to);

/// Parses an object of strings, and returns the values of `names` in order. Each field must occur
/// exactly once, and no others are allowed. invalid_argument names the field.
[[nodiscard]] result<std::vector<std::string>> parse_string_fields(
    std::string_view body, const std::vector<std::string_view>& names);

/// Likewise for an object with one whole number.
[[nodiscard]] result<std::uint64_t> parse_number_field(std::string_view body,
                                                       std::string_view name);
/// Likewise for an object with one boolean, which is false if it is absent.
[[nodiscard]] result<bool> parse_flag_field(std::string_view body, std::string_view name);
/// Checks the names, but not the ranges. invalid_argument names the field.
[[nodiscard]] result<settings_patch> parse_settings_patch(std::string_view body);

}  // namespace cairn::net
