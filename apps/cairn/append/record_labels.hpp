#pragma once
// The key and the headers that `cairn append` gives to each record. Pure.

#include "storage/base/result.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace cairn::cli {

struct record_label {
  std::string text;       ///< valid UTF-8
  bool is_field = false;  ///< `text` names a member of the record, or else a path
};

struct record_labels {
  std::optional<record_label> key{};
  std::vector<std::pair<std::string, record_label>> headers{};

  [[nodiscard]] bool empty() const { return !key && headers.empty(); }
  /// `"key":"k","headers":{"a":"b"},` for the record with this valid JSON. A header is left out
  /// if its field is null or empty. invalid_argument: a field is missing, or is no single value.
  [[nodiscard]] result<std::string> members_for(std::string_view json) const;
};

/// The first member of this name, as it is written; empty if there is none. @pre `json` is valid
[[nodiscard]] std::string_view member_json(std::string_view json, std::string_view name);

}  // namespace cairn::cli
