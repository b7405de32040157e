# Unity builds (all presets but dev) compile a target as one unit, so that its headers are parsed and its
# templates are instantiated once. Most of the time that is left goes to the standard headers, which all units
# take precompiled. Precompiled headers depend on the compiler options, so tests have their own.
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)
set(cairn_test_options -Og)  # optimising a test takes longer than it saves
if(CMAKE_UNITY_BUILD)
  foreach(kind product test)
    add_library(cairn_${kind}_headers OBJECT ${PROJECT_SOURCE_DIR}/cmake/link_test.cpp)
    target_link_libraries(cairn_${kind}_headers PRIVATE fmt::fmt cairn_warnings)
    target_precompile_headers(cairn_${kind}_headers PRIVATE
      <algorithm> <array> <atomic> <charconv> <chrono> <deque> <functional> <map> <memory> <mutex>
      <optional> <set> <span> <string> <thread> <unordered_map> <variant> <vector> <fmt/format.h>)
  endforeach()
  target_compile_options(cairn_test_headers PRIVATE ${cairn_test_options})
endif()

# Sets the options that all our targets share. KIND is `product` or `test`. The other arguments are headers to
# precompile in builds that compile file by file.
function(cairn_target_options target kind)
  target_link_libraries(${target} PRIVATE fmt::fmt cairn_warnings)
  if(kind STREQUAL "test")
    target_compile_options(${target} PRIVATE ${cairn_test_options})
  endif()
  if(CMAKE_UNITY_BUILD)
    target_precompile_headers(${target} REUSE_FROM cairn_${kind}_headers)
  elseif(ARGN)
    target_precompile_headers(${target} PRIVATE ${ARGN})
  endif()
endfunction()

# cairn_library(name SRCS a.cpp ... [PLANTED b.cpp ...] DEPS x ... [PCH <header> ...])
#
# A static library cairn_<name> (alias cairn::<name>). DEPS must be complete: the link test links every object
# with the declared dependencies alone. PLANTED are further sources, which contain planted bugs
# (storage/base/planted_bug.hpp). They form a unit of their own, so that tests/sim can replace them.
function(cairn_library name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "SRCS;PLANTED;DEPS;PCH")
  add_library(cairn_${name} STATIC ${arg_SRCS} ${arg_PLANTED})
  add_library(cairn::${name} ALIAS cairn_${name})
  target_include_directories(cairn_${name} PUBLIC ${PROJECT_SOURCE_DIR})
  target_link_libraries(cairn_${name} PUBLIC ${arg_DEPS})
  cairn_target_options(cairn_${name} product ${arg_PCH})
  if(arg_PLANTED)
    set_target_properties(cairn_${name} PROPERTIES UNITY_BUILD_MODE GROUP)
    set_source_files_properties(${arg_SRCS} PROPERTIES UNITY_GROUP main)
    set_source_files_properties(${arg_PLANTED} PROPERTIES UNITY_GROUP planted)
    list(TRANSFORM arg_PLANTED PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
    set_property(GLOBAL APPEND PROPERTY cairn_planted_sources ${arg_PLANTED})
  endif()
  add_executable(cairn_${name}_link_test ${PROJECT_SOURCE_DIR}/cmake/link_test.cpp)
  target_link_libraries(cairn_${name}_link_test
    PRIVATE "$<LINK_LIBRARY:WHOLE_ARCHIVE,cairn_${name}>")
  set_target_properties(cairn_${name}_link_test PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/link_tests)
endfunction()

# cairn_executable(name SRCS ... DEPS ... [PCH ...]): a program in bin/.
function(cairn_executable name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "SRCS;DEPS;PCH")
  add_executable(${name} ${arg_SRCS})
  target_link_libraries(${name} PRIVATE ${arg_DEPS})
  cairn_target_options(${name} product ${arg_PCH})
endfunction()

# cairn_test(name SRCS ... DEPS ... [SANITIZE ...] [PCH ...] [LABELS ...] [ARGS ...] [TIMEOUT s]):
# one doctest program and one ctest entry. SANITIZE names the presets that also run it: `address` for code
# that handles untrusted bytes or shares buffers, `thread` for code that several threads use.
function(cairn_test name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "TIMEOUT" "SRCS;DEPS;SANITIZE;PCH;LABELS;ARGS")
  add_executable(${name} ${arg_SRCS})
  target_link_libraries(${name} PRIVATE ${arg_DEPS} doctest_main)
  cairn_target_options(${name} test ${arg_PCH})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
  string(REGEX MATCH "address|thread" sanitizer "${CAIRN_SANITIZE}")
  if(sanitizer AND NOT sanitizer IN_LIST arg_SANITIZE)
    set_target_properties(${name} PROPERTIES EXCLUDE_FROM_ALL ON)
    return()
  endif()
  add_test(NAME ${name} COMMAND ${name} ${arg_ARGS})
  if(arg_LABELS)
    set_tests_properties(${name} PROPERTIES LABELS "${arg_LABELS}")
  endif()
  if(arg_TIMEOUT)
    set_tests_properties(${name} PROPERTIES TIMEOUT ${arg_TIMEOUT})
  endif()
endfunction()

# cairn_script_test(script TIMEOUT s [ARGS ...]): a Python test with real processes. Its folder gives it
# a label and the first part of its name. Exit code 77 means that it cannot run on this machine.
function(cairn_script_test script)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "TIMEOUT" "ARGS")
  if(CAIRN_SANITIZE)
    return()
  endif()
  cmake_path(GET CMAKE_CURRENT_SOURCE_DIR FILENAME folder)
  cmake_path(GET script STEM stem)
  add_test(NAME ${folder}_${stem}
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${arg_ARGS})
  set_tests_properties(${folder}_${stem} PROPERTIES
    LABELS ${folder} TIMEOUT ${arg_TIMEOUT} SKIP_RETURN_CODE 77
    ENVIRONMENT "CAIRN_BIN_DIR=${PROJECT_BINARY_DIR}/bin;CAIRN_E2E_DIR=${PROJECT_BINARY_DIR}/e2e")
endfunction()
