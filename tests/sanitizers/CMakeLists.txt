cairn_test(early_statics_test SRCS early_statics_test.cpp
  DEPS cairn::proto_generated SANITIZE thread TIER long LABELS statics)

# Real nodes under a sanitizer. The tests get this build's cairnd, and the release build's other programs.
if(NOT CAIRN_SANITIZE)
  return()
endif()

file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/nodes)
foreach(program ../bin/cairnd ../../release/bin/cairn ../../release/bin/check_history)
  cmake_path(GET program FILENAME name)
  file(CREATE_LINK ${program} ${PROJECT_BINARY_DIR}/nodes/${name} SYMBOLIC)
endforeach()

# cairn_sanitized_nodes_test(name and as for cairn_add_test)
function(cairn_sanitized_nodes_test name)
  cairn_add_test(${name}
    COMMAND ${PROJECT_SOURCE_DIR}/tests/sanitizers/fail_on_report.sh ${PROJECT_BINARY_DIR}/reports/${name}
    ${ARGN} SANITIZE LABELS nodes ENVIRONMENT CAIRN_BIN_DIR=${PROJECT_BINARY_DIR}/nodes)
endfunction()
