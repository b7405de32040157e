#pragma once
// Describes inputs, messages and outputs of a core in words.

#include "actors/raft/core.hpp"

#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::actors {

/// Returns the id of a node: "n1".
using node_namer = std::function<std::string(raft::node_id)>;

[[nodiscard]] std::string_view name_of(raft::role role);
/// Stable lower-case name of an input, such as "tick" or "append-request".
[[nodiscard]] std::string_view name_of(const raft::input& in);

/// "append-request from n1, term 3: entries 18 to 19 (term 3), 210 bytes after 17 (term 3), ...".
[[nodiscard]] std::string describe_input(const raft::input& in, const node_namer& name);
[[nodiscard]] std::string describe_message(const raft::message& m, const node_namer& name);
/// Describes the result of take_ready(), one line per output.
[[nodiscard]] std::vector<std::string> describe_output(const raft::ready& out,
                                                       const node_namer& name);

/// Says why an election began. Events, the console and replays all use this text. `previous` names
/// the previous leader, and `silence` is how long it was silent, with a unit. Both may be empty.
[[nodiscard]] std::string explain_cause(raft::election_cause cause, std::string_view previous,
                                        std::string_view silence);

}  // namespace cairn::actors
