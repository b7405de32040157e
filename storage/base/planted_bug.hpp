#pragma once
// Deliberate bugs for a test build, to prove that the simulator and the checkers detect them. The
// numbers refer to the list of known bugs in docs/internals/protocol/raft.md. In production builds,
// every use of planted() is compiled away.

namespace cairn {

#ifdef CAIRN_PLANTED_BUGS

/// The bug planted in this process; 0: none. Set it at startup.
inline int planted_bug_number = 0;

[[nodiscard]] inline bool planted(int bug) {
  return planted_bug_number == bug;
}

#else

[[nodiscard]] constexpr bool planted(int /*bug*/) {
  return false;
}

#endif

}  // namespace cairn
