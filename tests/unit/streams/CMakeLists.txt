cairn_test(stream_tests SRCS state_test.cpp store_test.cpp DEPS cairn::replica cairn::sim_env
  SANITIZE address LABELS unit)

cairn_require_all_tests_registered()
