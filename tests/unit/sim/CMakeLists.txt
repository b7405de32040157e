cairn_test(history_checker_tests PROGRAM storage_suite
  SRCS history_checker_test.cpp
  DEPS cairn::history_checker LABELS unit)
