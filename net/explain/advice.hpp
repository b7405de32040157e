#pragma once
// What to do about findings that have the same cause, for `explain` and `cairn doctor`.

namespace cairn::console {

inline constexpr const char* k_advice_down = "Start it again, or check the network.";
inline constexpr const char* k_advice_majority = "Start the missing nodes, or check the network.";
inline constexpr const char* k_advice_journal =
    "Look for the cause in its journal: 'journalctl -u cairn'.";
inline constexpr const char* k_advice_fenced =
    "Fix the cause, then restart it. If 'journalctl -k' shows I/O errors, replace the disk.";
inline constexpr const char* k_advice_full =
    "Free some space; no restart is needed. 'cairn usage' shows what takes it.";
inline constexpr const char* k_advice_election =
    "If this lasts five seconds, run: cairn console -c raft -c 'events --kind election'";
inline constexpr const char* k_advice_catching_up =
    "Wait, and stop no other node. LAG in 'cairn cluster members' should fall.";
inline constexpr const char* k_advice_join =
    "Check its --join. Its journal says what it waits for.";
inline constexpr const char* k_advice_unchecked =
    "Check that the nodes run and have a leader, and that you have the permission 'observe'.";

}  // namespace cairn::console
