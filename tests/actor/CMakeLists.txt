# State machines of the actors on CAF's test coordinator: one thread, virtual time, simulated disk.
set(actor_test_pch <caf/all.hpp> <caf/scheduler/test_coordinator.hpp>
  <fmt/format.h> <functional> <map> <string> <unordered_map> <vector>)

cairn_test(actor_tests PROGRAM actor_suite
  SRCS
    append_test.cpp
    cluster_actor_test.cpp
    cluster_limits_test.cpp
    coordinator_test.cpp
    inspect_test.cpp
    log_actor_test.cpp
    membership_test.cpp
    node_test.cpp
    raft_actor_test.cpp
    read_test.cpp
    segment_test.cpp
    stage_times_test.cpp
    trace_test.cpp
    ../support/fake_hub.cpp
  DEPS cairn::node cairn::control_actors cairn::sim_env
  PCH ${actor_test_pch} LABELS actor)

# What operators are told; no actor runs.
cairn_test(event_tests PROGRAM actor_suite
  SRCS node_events_test.cpp raft_chronicle_test.cpp
  DEPS cairn::actors cairn::sim_env LABELS actor)

# Actors with real threads and files.
cairn_test(actor_thread_tests PROGRAM thread_suite
  SRCS raft_threads_test.cpp strand_test.cpp threads_test.cpp ../support/fake_hub.cpp
  DEPS cairn::node cairn::control_actors cairn::sim_env
  PCH ${actor_test_pch} SANITIZE thread TIER ci LABELS actor TIMEOUT 120)

# Links between hubs over real sockets.
cairn_test(peer_hub_tests PROGRAM thread_suite
  SRCS peer_frame_test.cpp peer_hostile_test.cpp peer_hub_test.cpp peer_observer_test.cpp
  DEPS cairn::node cairn::raw_peer
  SANITIZE thread TIER ci LABELS actor TIMEOUT 300)

cairn_test(observer_tests PROGRAM thread_suite
  SRCS observer_test.cpp
  DEPS cairn::console_link cairn::node cairn::raw_peer
  TIER ci LABELS actor TIMEOUT 120)
