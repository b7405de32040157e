# Tests and their tiers (docs/internals/testing.md). A test is in the tier `quick`, `default`, `ci` or `long`,
# and has that label. The target TIER_tier builds what the tier and those before it need.
add_custom_target(quick_tier)
add_custom_target(default_tier)
add_custom_target(ci_tier)
add_custom_target(long_tier)
add_dependencies(quick_tier cairnd cairn)
add_dependencies(default_tier quick_tier)
add_dependencies(ci_tier default_tier)
add_dependencies(long_tier ci_tier)

# Tests that need Debian's modules would start again with Debian's Python, so use it from the start.
execute_process(COMMAND /usr/bin/python3 -c "import sys; sys.exit(sys.version_info < (3, 11))"
  RESULT_VARIABLE system_python_status)
if(system_python_status EQUAL 0)
  set(Python3_EXECUTABLE /usr/bin/python3)
endif()

# Tests write no bytecode. Without this target, each of them would compile the harness again.
add_custom_target(harness_bytecode
  COMMAND ${Python3_EXECUTABLE} -m compileall -q ${PROJECT_SOURCE_DIR}/tests/harness VERBATIM)
add_dependencies(default_tier harness_bytecode)

# cairn_add_test(name COMMAND ... [TIER tier] [LABELS ...] [TIMEOUT s] [COST s] [ENVIRONMENT NAME=VALUE ...]
#   [WORKING_DIRECTORY dir] [SANITIZE])
#
# Exit code 77 means that the test cannot run on this machine. A slow test gives its usual time as COST. It
# then starts early, and does not run alone at the end. Sanitizer builds have only the tests with SANITIZE.
function(cairn_add_test name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "SANITIZE" "TIER;TIMEOUT;COST;WORKING_DIRECTORY"
    "COMMAND;LABELS;ENVIRONMENT")
  if(NOT arg_TIER)
    set(arg_TIER default)
  elseif(NOT TARGET ${arg_TIER}_tier)
    message(FATAL_ERROR "${name}: there is no tier ${arg_TIER}")
  endif()
  if(CAIRN_SANITIZE AND NOT arg_SANITIZE)
    return()
  endif()
  add_test(NAME ${name} COMMAND ${arg_COMMAND})
  set_property(TEST ${name} PROPERTY SKIP_RETURN_CODE 77)
  # A filter that matches no case is a mistake.
  set_property(TEST ${name} PROPERTY FAIL_REGULAR_EXPRESSION "Ran 0 tests[^(]*$" "test cases: +0 ")
  set_property(TEST ${name} PROPERTY LABELS ${arg_TIER} ${arg_LABELS})
  set_property(TEST ${name} PROPERTY ENVIRONMENT CAIRN_BIN_DIR=${PROJECT_BINARY_DIR}/bin
    CAIRN_E2E_DIR=${PROJECT_BINARY_DIR}/e2e PYTHONDONTWRITEBYTECODE=1 ${arg_ENVIRONMENT})
  foreach(property TIMEOUT COST WORKING_DIRECTORY)
    if(arg_${property})
      set_property(TEST ${name} PROPERTY ${property} ${arg_${property}})
    endif()
  endforeach()
endfunction()

# cairn_test(name SRCS ... DEPS ... [PROGRAM program] [KIND kind] [SANITIZE ...] [PCH ...] [ARGS ...]
#   and as for cairn_add_test)
#
# The doctest cases in SRCS, by default of the kind `test` and in the tier `quick`. SANITIZE names the
# sanitizers that also run them: `address` for code that handles untrusted bytes or shares buffers, `thread`
# for code that several threads use.
#
# Tests with the same PROGRAM are compiled as one unit, so that they pay for their headers once. The first of
# them chooses KIND and PCH. Without PROGRAM, the test gets its own program, which has its name.
function(cairn_test name)
  cmake_parse_arguments(arg "" "PROGRAM;KIND;TIER;TIMEOUT;COST"
    "SRCS;DEPS;SANITIZE;PCH;LABELS;ARGS;ENVIRONMENT" PROGRAM ${name} KIND test TIER quick ${ARGN})
  set(program ${arg_PROGRAM})
  set(excluded "")
  if(cairn_sanitizer AND NOT cairn_sanitizer IN_LIST arg_SANITIZE)
    set(program ${name})
    set(excluded EXCLUDE_FROM_ALL)
  endif()
  if(NOT TARGET ${program})
    add_executable(${program} ${excluded})
    target_link_libraries(${program} PRIVATE doctest_main)
    cairn_target_options(${program} ${arg_KIND} ${arg_PCH})
    set_target_properties(${program} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
  endif()
  target_sources(${program} PRIVATE ${arg_SRCS})
  target_link_libraries(${program} PRIVATE ${arg_DEPS})
  if(excluded)
    return()
  endif()
  set(filter "")
  if(NOT program STREQUAL name)
    cairn_select_cases(filter ${program} ${arg_TIER} ${arg_SRCS})
  endif()
  add_dependencies(${arg_TIER}_tier ${program})
  cairn_add_test(${name} COMMAND ${program} ${filter} ${arg_ARGS} TIER ${arg_TIER} LABELS ${arg_LABELS}
    TIMEOUT ${arg_TIMEOUT} COST ${arg_COST} ENVIRONMENT ${arg_ENVIRONMENT} SANITIZE)
endfunction()

# cairn_select_cases(result program tier SOURCE...): the option of doctest that runs the cases in the sources.
#
# The test PROGRAM_unselected fails if no test selects some case, for example because it is in a header.
function(cairn_select_cases result program tier)
  get_target_property(selected ${program} CAIRN_SELECTED)
  if(NOT selected)
    cairn_add_test(${program}_unselected TIER ${tier} LABELS unit SANITIZE COMMAND ${program}
      --list-test-cases "--source-file-exclude=$<JOIN:$<TARGET_PROPERTY:${program},CAIRN_SELECTED>,$<COMMA>>")
    set_property(TEST ${program}_unselected PROPERTY PASS_REGULAR_EXPRESSION "current filters: 0\n")
  endif()
  file(RELATIVE_PATH folder ${PROJECT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  list(TRANSFORM ARGN PREPEND "*${folder}/" OUTPUT_VARIABLE patterns)
  set_property(TARGET ${program} APPEND PROPERTY CAIRN_SELECTED ${patterns})
  list(JOIN patterns "," patterns)
  set(${result} --source-file=${patterns} PARENT_SCOPE)
endfunction()

# cairn_script_test(script TIMEOUT s [SANITIZE] [ARGS ...] [TIER tier] [COST s] [GROUP group])
#
# A Python test with real processes. Its folder gives it a label and the first part of its name. Its cases
# that are marked @long form a second test, NAME_long. With SANITIZE, it also runs with nodes under the
# sanitizers. GROUP adds a second label, and takes the place of the folder in the name.
function(cairn_script_test script)
  cmake_parse_arguments(PARSE_ARGV 1 arg "SANITIZE" "TIER;TIMEOUT;COST;GROUP" "ARGS")
  cmake_path(GET CMAKE_CURRENT_SOURCE_DIR FILENAME folder)
  cmake_path(GET script STEM stem)
  set(name ${folder}_${stem})
  if(arg_GROUP)
    string(REGEX REPLACE "^${arg_GROUP}_" "" stem ${stem})
    set(name ${arg_GROUP}_${stem})
  endif()
  set(common COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${arg_ARGS}
    TIMEOUT ${arg_TIMEOUT} COST ${arg_COST})
  if(CAIRN_SANITIZE)
    if(arg_SANITIZE)
      cairn_sanitized_nodes_test(${name} ${common} ENVIRONMENT CAIRN_TIER=default)
    endif()
    return()
  endif()
  list(APPEND common LABELS ${folder} ${arg_GROUP})
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${script})
  file(STRINGS ${script} long_cases REGEX "^ *@long( |$)")
  if(long_cases AND NOT arg_TIER STREQUAL "long")
    cairn_add_test(${name}_long ${common} TIER long ENVIRONMENT CAIRN_TIER=long)
    list(APPEND common ENVIRONMENT CAIRN_TIER=default)
  endif()
  cairn_add_test(${name} ${common} TIER ${arg_TIER})
endfunction()
