cairn_test(peer_endpoint_tests PROGRAM net_suite
  SRCS endpoint_test.cpp hello_test.cpp identity_guard_test.cpp link_table_test.cpp
    newcomer_table_test.cpp
  DEPS cairn::net_peer cairn::raw_peer SANITIZE thread LABELS unit TIMEOUT 120)
