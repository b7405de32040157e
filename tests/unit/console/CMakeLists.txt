cairn_test(console_tests PROGRAM tool_suite
  SRCS explain_election_test.cpp explain_test.cpp fake_inspector.cpp print_test.cpp shell_test.cpp
    text_test.cpp
  DEPS cairn::console LABELS unit)
