cairn_test(raft_tests PROGRAM raft_suite
  SRCS
    append_test.cpp
    commit_stall_test.cpp
    configuration_test.cpp
    election_cause_test.cpp
    election_test.cpp
    membership_test.cpp
    persist_test.cpp
    quorum_test.cpp
    read_test.cpp
    replication_test.cpp
  DEPS cairn::recorder rapidcheck LABELS unit)

# Commands in, expected trace out: tests/data/raft.
cairn_test(raft_script_tests PROGRAM raft_suite
  SRCS
    script_commands.cpp
    script_disk.cpp
    script_file.cpp
    script_print.cpp
    script_test.cpp
    script_world.cpp
  DEPS cairn::raft LABELS unit)
