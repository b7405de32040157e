# Every package from outside, in one place. scripts/setup installs them.
find_package(Python3 3.11 REQUIRED COMPONENTS Interpreter)
find_package(Threads REQUIRED)
find_package(fmt REQUIRED)
find_package(spdlog REQUIRED)
find_package(Protobuf REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(CLI11 REQUIRED)
find_package(tomlplusplus REQUIRED)
find_package(doctest REQUIRED)
find_package(rapidcheck REQUIRED)
find_package(benchmark REQUIRED)
find_package(simdjson REQUIRED)
find_package(prometheus-cpp REQUIRED COMPONENTS core)
find_package(CURL REQUIRED)
find_package(pugixml REQUIRED)
find_package(ZLIB REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(zstd REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(lz4 REQUIRED IMPORTED_TARGET liblz4)
pkg_check_modules(snappy REQUIRED IMPORTED_TARGET snappy)
pkg_check_modules(xxhash REQUIRED IMPORTED_TARGET libxxhash)
pkg_check_modules(nghttp2 REQUIRED IMPORTED_TARGET libnghttp2)
pkg_check_modules(libedit REQUIRED IMPORTED_TARGET libedit)
pkg_check_modules(rdkafka REQUIRED IMPORTED_TARGET rdkafka>=2.0)

# gRPC's own .proto files: the system's, or else those that scripts/setup keeps per user.
find_path(GRPC_PROTO_DIR grpc/health/v1/health.proto PATH_SUFFIXES share/grpc-proto)
if(NOT GRPC_PROTO_DIR)
  execute_process(COMMAND ${PROJECT_SOURCE_DIR}/scripts/setup --print-grpc
    OUTPUT_VARIABLE GRPC_PROTO_DIR OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
endif()

# CAF 0.18.7: CAF_ROOT (cache variable or environment) names the installation; without it, the one that
# scripts/setup keeps per user, which is built when it is not there. ThreadSanitizer needs one that is
# instrumented too: it cannot see the order that an uninstrumented CAF's locks and atomics give.
if(NOT CAF_ROOT AND NOT DEFINED ENV{CAF_ROOT})
  set(variant release)
  if(CAIRN_SANITIZE MATCHES "thread")
    set(variant tsan)
  endif()
  message(STATUS "CAF: asking scripts/setup for the variant ${variant}")
  execute_process(COMMAND ${PROJECT_SOURCE_DIR}/scripts/setup --print-caf --caf ${variant}
    OUTPUT_VARIABLE caf_root OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  set(CAF_ROOT ${caf_root} CACHE PATH "installation of CAF 0.18.7")
endif()
find_package(CAF 0.18.7 REQUIRED COMPONENTS core io)
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  # CAF's type ids use __COUNTER__, which clang reports as an extension.
  target_compile_options(CAF::core INTERFACE
    -Wno-c2y-extensions "SHELL:-include \"${CMAKE_CURRENT_LIST_DIR}/caf_with_clang.hpp\"")
  add_library(caf_with_clang OBJECT EXCLUDE_FROM_ALL ${CMAKE_CURRENT_LIST_DIR}/caf_with_clang.cpp)
  target_include_directories(caf_with_clang PRIVATE ${PROJECT_SOURCE_DIR})
endif()

# Boost 1.88, headers only: BOOST_ROOT (cache variable or environment) names the installation; without it, the
# one that scripts/setup keeps per user. All targets find it before the system's, so two versions never mix.
if(NOT BOOST_ROOT)
  execute_process(COMMAND ${PROJECT_SOURCE_DIR}/scripts/setup --print-boost
    OUTPUT_VARIABLE BOOST_ROOT OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
endif()
set(boost_version_file ${BOOST_ROOT}/include/boost/version.hpp)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${boost_version_file})
file(STRINGS ${boost_version_file} boost_version REGEX "^#define BOOST_VERSION ")
string(REGEX MATCH "[0-9]+" boost_version "${boost_version}")
if(boost_version LESS 108800)
  message(FATAL_ERROR "${BOOST_ROOT} has Boost ${boost_version}; Cairn needs 1.88 (108800) or later")
endif()
include_directories(SYSTEM ${BOOST_ROOT}/include)
