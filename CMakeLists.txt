cmake_minimum_required(VERSION 4.4)
# C++ comes first, or CMake would prefer the compiler beside the system's cc to the first in PATH.
project(cairn VERSION 0.20.0 LANGUAGES CXX C)

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF) # there are none, and the scan would read every source once more
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)

list(APPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/cmake)
include(compiler)       # its version and its runtime libraries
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
