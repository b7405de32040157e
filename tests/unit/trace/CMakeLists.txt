cairn_test(otlp_tests PROGRAM net_suite
  SRCS otlp_test.cpp
  DEPS cairn::net_trace SANITIZE address thread LABELS unit)
