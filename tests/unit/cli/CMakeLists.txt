cairn_test(cli_tests PROGRAM tool_suite
  SRCS append_session_test.cpp archive_test.cpp client_test.cpp command_test.cpp consumers_test.cpp
    fake_node.cpp line_source_test.cpp print_test.cpp producer_test.cpp read_start_test.cpp
    report_test.cpp request_schedule_test.cpp saved_text_test.cpp command_session_test.cpp
  DEPS cairn::backup cairn::cli cairn::net_client cairn::recorder LABELS unit)
# command_test.cpp runs the program.
if(NOT CAIRN_SANITIZE)
  add_dependencies(tool_suite cairn)
endif()

cairn_test(move_tests PROGRAM tool_suite
  SRCS move_test.cpp DEPS cairn::move LABELS unit)
