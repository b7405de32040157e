cairn_test(state_digest_tests
  SRCS digest_test.cpp log_player.cpp
  DEPS cairn::streams cairn::net_compression
  LABELS unit)
