cairn_test(console_tests
  SRCS explain_election_test.cpp explain_test.cpp fake_inspector.cpp print_test.cpp shell_test.cpp
    text_test.cpp
  DEPS cairn::console LABELS unit)

cairn_require_all_tests_registered()

set_source_files_properties(explain_election_test.cpp explain_test.cpp print_test.cpp PROPERTIES
  COMPILE_DEFINITIONS CAIRN_EXPECTED_DIR="${CMAKE_CURRENT_SOURCE_DIR}/expected")
