#pragma once
// A hook that runs before a failed check ends the process.

#include <string_view>

namespace cairn {

/// Called at most once, on the failing thread, after the message is on stderr. If a second thread
/// fails, it ends the process within five seconds. It must not take a lock that the failing thread
/// may hold, and must not fail a check.
using check_hook_fn = void (*)(std::string_view message);

/// Null removes the hook. Thread-safe.
void set_check_hook(check_hook_fn hook);

}  // namespace cairn
