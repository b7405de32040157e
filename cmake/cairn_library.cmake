add_library(cairn_empty_main OBJECT ${PROJECT_SOURCE_DIR}/cmake/link_test.cpp)

# cairn_library(name [KIND kind] SRCS a.cpp ... [PLANTED b.cpp ...] DEPS x ... [PCH <header> ...])
#
# A static library cairn_<name> (alias cairn::<name>). DEPS must be complete: the link test links every object
# with the declared dependencies alone. PLANTED are further sources, which contain planted bugs
# (storage/base/planted_bug.hpp). They form a unit of their own, so that tests/sim can replace them.
# KIND is `hot` unless given (target_options.cmake).
function(cairn_library name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "KIND" "SRCS;PLANTED;DEPS;PCH")
  add_library(cairn_${name} STATIC ${arg_SRCS} ${arg_PLANTED})
  add_library(cairn::${name} ALIAS cairn_${name})
  target_include_directories(cairn_${name} PUBLIC ${PROJECT_SOURCE_DIR})
  target_link_libraries(cairn_${name} PUBLIC ${arg_DEPS})
  cairn_target_options(cairn_${name} "${arg_KIND}" ${arg_PCH})
  if(arg_PLANTED)
    set_target_properties(cairn_${name} PROPERTIES UNITY_BUILD_MODE GROUP)
    set_source_files_properties(${arg_SRCS} PROPERTIES UNITY_GROUP main)
    set_source_files_properties(${arg_PLANTED} PROPERTIES UNITY_GROUP planted)
    list(TRANSFORM arg_PLANTED PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
    set_property(GLOBAL APPEND PROPERTY cairn_planted_sources ${arg_PLANTED})
  endif()
  add_executable(cairn_${name}_link_test $<TARGET_OBJECTS:cairn_empty_main>)
  target_link_libraries(cairn_${name}_link_test
    PRIVATE "$<LINK_LIBRARY:WHOLE_ARCHIVE,cairn_${name}>")
  set_target_properties(cairn_${name}_link_test PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/link_tests)
  if(NOT CMAKE_CURRENT_SOURCE_DIR STREQUAL "${PROJECT_SOURCE_DIR}/bench")
    add_dependencies(ci_tier cairn_${name}_link_test)
  endif()
endfunction()

# cairn_executable(name [KIND kind] SRCS ... DEPS ... [PCH ...]): a program in bin/.
function(cairn_executable name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "KIND" "SRCS;DEPS;PCH")
  add_executable(${name} ${arg_SRCS})
  target_link_libraries(${name} PRIVATE ${arg_DEPS})
  cairn_target_options(${name} "${arg_KIND}" ${arg_PCH})
endfunction()
