add_library(cairn_net_test_support STATIC
  ${PROJECT_SOURCE_DIR}/tests/support/fake_backend.cpp
  ${PROJECT_SOURCE_DIR}/tests/support/fake_backend_port.cpp
  ${PROJECT_SOURCE_DIR}/tests/support/fake_backend_state.cpp
  ${PROJECT_SOURCE_DIR}/tests/support/raw_http.cpp)
target_link_libraries(cairn_net_test_support PUBLIC cairn::net cairn::streams)
cairn_target_options(cairn_net_test_support test)

cairn_test(gateway_tests
  SRCS gateway_bad_input_test.cpp gateway_basic_test.cpp gateway_change_test.cpp gateway_crowd_test.cpp
    gateway_events_test.cpp gateway_flow_test.cpp gateway_identity_test.cpp
    gateway_inspect_test.cpp gateway_levels_test.cpp gateway_log_test.cpp gateway_packets_test.cpp
    gateway_memory_test.cpp gateway_stream_test.cpp gateway_web_test.cpp openapi_test.cpp
  DEPS cairn::net cairn_net_test_support simdjson::simdjson SANITIZE address thread LABELS unit TIMEOUT 120)

# What needs no socket.
cairn_test(http_tests
  SRCS http_packets_test.cpp http_parts_test.cpp
  DEPS cairn::net_http SANITIZE address LABELS unit)

add_subdirectory(peer)

cairn_require_all_tests_registered()
