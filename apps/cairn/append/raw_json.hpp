#pragma once
// The members of a JSON object, as they are written, so that no value changes. Pure. All texts must
// be valid JSON.

#include <string>
#include <string_view>

namespace cairn::cli {

struct raw_member {
  std::string name;
  std::string_view value;
};

/// What stands between the braces; empty if `json` is no object.
[[nodiscard]] std::string_view members_of(std::string_view json);
/// Removes the first of the `members`. @pre there is one
[[nodiscard]] raw_member take_raw_member(std::string_view& members);
/// The value of the first member with this name; empty if there is none.
[[nodiscard]] std::string_view member_json(std::string_view json, std::string_view name);
/// The text of a string that has its quotes.
[[nodiscard]] std::string text_of_string(std::string_view json);

}  // namespace cairn::cli
