cairn_test(recorder_tests PROGRAM raft_suite
  SRCS dump_test.cpp explain_test.cpp recorder_test.cpp
  DEPS cairn::recorder LABELS unit)
cairn_test(recorder_threads_tests PROGRAM raft_suite
  SRCS threads_test.cpp
  DEPS cairn::recorder SANITIZE thread LABELS unit)
