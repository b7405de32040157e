cairn_test(recorder_tests
  SRCS dump_test.cpp explain_test.cpp recorder_test.cpp
  DEPS cairn::recorder LABELS unit)
cairn_test(recorder_threads_tests
  SRCS threads_test.cpp
  DEPS cairn::recorder SANITIZE thread LABELS unit)

set_source_files_properties(explain_test.cpp PROPERTIES
  COMPILE_DEFINITIONS CAIRN_EXPECTED_DIR="${CMAKE_CURRENT_SOURCE_DIR}/expected")
