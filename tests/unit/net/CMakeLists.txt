cairn_test(gateway_tests PROGRAM net_suite
  SRCS
    ../../support/fake_backend.cpp ../../support/fake_backend_port.cpp ../../support/fake_backend_state.cpp
    ../../support/raw_http.cpp
    gateway_bad_input_test.cpp gateway_basic_test.cpp gateway_change_test.cpp gateway_crowd_test.cpp
    client_table_test.cpp gateway_clients_test.cpp gateway_compressed_test.cpp
    gateway_events_test.cpp gateway_flow_test.cpp gateway_identity_test.cpp
    gateway_inspect_test.cpp gateway_levels_test.cpp gateway_log_test.cpp gateway_packets_test.cpp
    gateway_memory_test.cpp gateway_stream_test.cpp gateway_web_test.cpp openapi_test.cpp
    filter_scan_test.cpp service_test.cpp
  DEPS cairn::net cairn::streams simdjson::simdjson SANITIZE address thread LABELS unit TIMEOUT 120)

# What needs no socket.
cairn_test(http_tests PROGRAM net_suite
  SRCS first_release_words_test.cpp http_packets_test.cpp http_parts_test.cpp
  DEPS cairn::net_client cairn::net_http SANITIZE address LABELS unit)

cairn_test(compression_tests PROGRAM net_suite
  SRCS body_decoder_test.cpp decompressor_test.cpp
  DEPS cairn::net_compression cairn::net_http SANITIZE address LABELS unit)

cairn_test(policy_tests PROGRAM net_suite
  SRCS policy_test.cpp DEPS cairn::net_auth SANITIZE address LABELS unit)

add_subdirectory(peer)
