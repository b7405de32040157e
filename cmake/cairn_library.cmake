add_library(cairn_empty_main OBJECT ${PROJECT_SOURCE_DIR}/cmake/link_test.cpp)

# A static library without sources yet. Its link test links all of it with its declared dependencies alone.
function(cairn_archive target kind)
  add_library(${target} STATIC)
  set_target_properties(${target} PROPERTIES CAIRN_KIND ${kind})
  target_include_directories(${target} PUBLIC ${PROJECT_SOURCE_DIR})
  cairn_target_options(${target} ${kind} ${ARGN})
  # The object files are linked, because the linker takes from an archive only what is called.
  add_executable(${target}_link_test $<TARGET_OBJECTS:cairn_empty_main> $<TARGET_OBJECTS:${target}>)
  target_link_libraries(${target}_link_test PRIVATE ${target})
  set_target_properties(${target}_link_test PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/link_tests)
  if(NOT CMAKE_CURRENT_SOURCE_DIR STREQUAL "${PROJECT_SOURCE_DIR}/bench")
    add_dependencies(ci_tier ${target}_link_test)
  endif()
endfunction()

# cairn_unit(name kind LIBRARY...)
#
# Unity builds compile the sources of this kind from all these libraries as one unit, cairn_<name>_unit. It
# must be declared before the libraries: see units.cmake.
function(cairn_unit name kind)
  if(CMAKE_UNITY_BUILD)
    cairn_archive(cairn_${name}_unit ${kind})
    foreach(library IN LISTS ARGN)
      set(cairn_${kind}_unit_of_${library} cairn_${name}_unit PARENT_SCOPE)
    endforeach()
  endif()
endfunction()

# Adds sources of the current folder to an archive. Two libraries in one unit need no link to each other.
function(cairn_fill_archive target sources dependencies)
  foreach(source ${sources})
    cmake_path(ABSOLUTE_PATH source)
    target_sources(${target} PRIVATE ${source})
  endforeach()
  foreach(dependency ${dependencies})
    set(is_other "$<NOT:$<STREQUAL:$<TARGET_PROPERTY:${dependency},NAME>,${target}>>")
    target_link_libraries(${target} PUBLIC "$<${is_other}:${dependency}>")
  endforeach()
endfunction()

# cairn_library(name [KIND kind] SRCS a.cpp ... [COLD b.cpp ...] DEPS x ... [DEFINES ...] [PCH <header> ...])
#
# A static library, cairn::<name>. DEPS must be complete, or the link test fails. KIND is `hot` unless given
# (target_options.cmake). COLD are the sources of a hot library that no append or read passes through. They go
# into the cold unit that names the library. DEFINES also apply to the library's users.
function(cairn_library name)
  cmake_parse_arguments(arg "" "KIND" "SRCS;COLD;DEPS;DEFINES;PCH" KIND hot ${ARGN})
  set(target ${cairn_${arg_KIND}_unit_of_${name}})
  if(NOT target)
    set(target cairn_${name})
    cairn_archive(${target} ${arg_KIND} ${arg_PCH})
  endif()
  add_library(cairn::${name} ALIAS ${target})
  target_compile_definitions(${target} PUBLIC ${arg_DEFINES})
  set(cold_unit ${cairn_cold_unit_of_${name}})
  if(cold_unit AND arg_COLD)
    cairn_fill_archive(${target} "${arg_SRCS}" "${arg_DEPS};${cold_unit}")
    cairn_fill_archive(${cold_unit} "${arg_COLD}" ${target})
  elseif(CMAKE_UNITY_BUILD AND arg_COLD)
    message(FATAL_ERROR "${name} has COLD sources, so add it to a cold unit in cmake/units.cmake")
  else()
    cairn_fill_archive(${target} "${arg_SRCS};${arg_COLD}" "${arg_DEPS}")
  endif()
endfunction()

# cairn_executable(name [KIND kind] SRCS ... DEPS ... [PCH ...]): a program in bin/.
#
# Name hot libraries before cold ones, because the linker keeps the first copy of an inline function.
function(cairn_executable name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "KIND" "SRCS;DEPS;PCH")
  add_executable(${name} ${arg_SRCS})
  target_link_libraries(${name} PRIVATE ${arg_DEPS})
  cairn_target_options(${name} "${arg_KIND}" ${arg_PCH})
endfunction()
