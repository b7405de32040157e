# Its own program, because it replaces getaddrinfo.
cairn_test(outbound_tests
  SRCS outbound_test.cpp
  DEPS cairn::net_outbound SANITIZE address LABELS unit TIMEOUT 120)

cairn_test(webhook_tests PROGRAM net_suite
  SRCS webhook_test.cpp
  DEPS cairn::net_webhook_core SANITIZE address LABELS unit)
