# How a target is compiled depends on its kind:
#   hot    on the path of appends and reads: as the build type says
#   cold   the rest of the programs: hardly optimised, which takes the compiler a third less time
#   test   not optimised, because that takes longer than it saves
# Under sanitizers, all kinds are the same.
set(cairn_kinds hot)
if(NOT CAIRN_SANITIZE)
  list(APPEND cairn_kinds cold test)
  set(cairn_cold_options $<$<NOT:$<CONFIG:Debug>>:-Og>)
  set(cairn_test_options -O0 $<$<NOT:$<CONFIG:Debug>>:-g0>)
endif()

# Unity builds (all presets but dev) compile a target as one unit, so that its headers are parsed and its
# templates are instantiated once. All units take the common headers precompiled. Precompiled headers depend
# on the compiler options, so each kind has its own.
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)
if(CMAKE_UNITY_BUILD)
  foreach(kind IN LISTS cairn_kinds)
    add_library(cairn_${kind}_headers OBJECT ${PROJECT_SOURCE_DIR}/cmake/link_test.cpp)
    target_link_libraries(cairn_${kind}_headers PRIVATE fmt::fmt cairn_warnings)
    target_compile_options(cairn_${kind}_headers PRIVATE ${cairn_${kind}_options})
    target_precompile_headers(cairn_${kind}_headers PRIVATE
      <algorithm> <array> <atomic> <charconv> <chrono> <condition_variable> <deque> <filesystem> <functional>
      <list> <map> <memory> <mutex> <optional> <random> <ranges> <set> <span> <sstream> <string> <thread>
      <unordered_map> <unordered_set> <variant> <vector> <fmt/format.h>
      <google/protobuf/extension_set.h> <google/protobuf/message.h> <google/protobuf/wire_format.h>)
  endforeach()
endif()

# cairn_compile_as(target kind [HEADER...]): the headers are precompiled in builds that compile file by file.
function(cairn_compile_as target kind)
  if(NOT kind IN_LIST cairn_kinds)
    set(kind hot)
  endif()
  target_link_libraries(${target} PRIVATE fmt::fmt)
  target_compile_options(${target} PRIVATE ${cairn_${kind}_options})
  if(CMAKE_UNITY_BUILD)
    target_precompile_headers(${target} REUSE_FROM cairn_${kind}_headers)
  elseif(ARGN)
    target_precompile_headers(${target} PRIVATE ${ARGN})
  endif()
endfunction()

# The same for our own code, which also gets the warnings.
function(cairn_target_options target kind)
  target_link_libraries(${target} PRIVATE cairn_warnings)
  cairn_compile_as(${target} "${kind}" ${ARGN})
endfunction()
