cmake_minimum_required(VERSION 3.25)
project(cairn VERSION 0.19.0 LANGUAGES C CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)

list(APPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/cmake)
include(toolchain)      # ccache, linker, optimisation levels
include(sanitizers)     # CAIRN_SANITIZE
include(warnings)       # target cairn_warnings
include(dependencies)   # every find_package, in one place
include(target_options) # hot, cold and test code; precompiled headers
include(cairn_library)  # cairn_library(), cairn_executable()
include(cairn_test)     # cairn_test(), cairn_script_test(), tiers
include(units)          # which libraries are compiled together

enable_testing()

# Dependency order: base <- storage <- actors <- apps; net sees neither storage nor actors.
# scripts/check_layers.py enforces it on the includes, the link tests on the symbols.
# ninja starts units in the order of these lines. The largest come early, so no core works alone at the end.
add_subdirectory(proto)
add_subdirectory(apps)
add_subdirectory(actors)
add_subdirectory(net)
add_subdirectory(storage)
include(install)
add_subdirectory(deploy/debian)
add_subdirectory(tests)
add_subdirectory(bench)
add_subdirectory(scripts)
