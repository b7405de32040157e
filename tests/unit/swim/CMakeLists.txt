cairn_test(swim_tests PROGRAM raft_suite
  SRCS core_test.cpp formulas_test.cpp queues_test.cpp DEPS cairn::swim LABELS unit)
