#pragma once
// What a change does, for the audit log: a verb and the new values, such as "trim before_offset=5".
// Never records or secrets. Thread-safe.

#include "net/backend.hpp"

#include <string>

namespace cairn::net {

struct change_text {
  std::string text;
  std::string stream{};  ///< empty: the one whose permission was checked
};

[[nodiscard]] change_text describe_change(const proto::command& c);
[[nodiscard]] change_text describe_change(const cluster_change& change);
[[nodiscard]] change_text describe_change(const v1::InspectRequest& question);

}  // namespace cairn::net
