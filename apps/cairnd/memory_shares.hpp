// Finds how much memory the process may use, and lowers the node's own budgets to fit. What
// applying an entry does never depends on it. See docs/internals/memory.md.
#pragma once

#include "apps/config/node_config.hpp"

namespace cairn::actors {
class applied_streams;
}  // namespace cairn::actors

namespace cairn::apps {

/// With less, a node warns that clients may make it run out.
inline constexpr std::uint64_t k_memory_bytes_min = 512 * k_mib_bytes;

struct memory_limit {
  std::uint64_t bytes = UINT64_MAX;
  std::string_view source{};     ///< a literal
  bool counts_reserved = false;  ///< see gateway_limits
};

/// The lowest limit of this process's cgroup (v1 or v2) and its ancestors; UINT64_MAX if there is
/// none. `read` returns the text of a file, which is empty if it cannot be read.
[[nodiscard]] std::uint64_t cgroup_memory_bytes(
    const std::function<std::string(const std::string&)>& read);
/// The lowest of that, RLIMIT_DATA and the machine's memory.
[[nodiscard]] memory_limit process_memory_limit();

/// Lowers the budgets that no option has set, and logs them.
void fit_to_memory(node_config& config, const memory_limit& limit);
/// The budget of the replicated state; see actors/streams/memory_guard.hpp.
[[nodiscard]] std::uint64_t state_budget_bytes(const memory_limit& limit);
/// Gives the guard that budget, and tells it whether the process is near its limit. Call it about
/// once a second.
void guard_memory(actors::applied_streams& streams);
/// RLIMIT_DATA also counts memory that is only reserved: whole stacks, usually 8 MiB each, and what
/// is free in each of malloc's arenas. Call this before the first thread starts.
void fit_to_data_limit();

}  // namespace cairn::apps
