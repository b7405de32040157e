# cairn_fuzzer(name DEPS ...): name_fuzz.cpp holds LLVMFuzzerTestOneInput. All of them are in one program,
# tests/fuzzers, whose first argument names one. The preset asan makes it with libFuzzer: every test run goes
# through the corpus tests/data/corpus/name/ and then tries new inputs for some seconds. Other builds replay
# the corpus alone.
# To search for longer:
#   build/asan/tests/fuzzers name -max_total_time=600 build/asan/found/name tests/data/corpus/name
if(CAIRN_SANITIZE STREQUAL "thread")
  return()  # parsers run in one thread
endif()
add_executable(fuzzers fuzzers.cpp)
target_link_libraries(fuzzers PRIVATE cairn_warnings)
set_target_properties(fuzzers PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
if(CAIRN_LIBFUZZER)
  target_link_options(fuzzers PRIVATE -fsanitize=fuzzer)
else()
  target_sources(fuzzers PRIVATE replay_main.cpp)
endif()

set(fuzzers "")
function(cairn_fuzzer name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "DEPS")
  set(fuzzers "${fuzzers} F(${name})" PARENT_SCOPE)
  set_property(GLOBAL APPEND PROPERTY cairn_registered_fuzzers ${name}_fuzz.cpp)
  target_sources(fuzzers PRIVATE ${name}_fuzz.cpp)
  target_link_libraries(fuzzers PRIVATE ${arg_DEPS})
  set_source_files_properties(${name}_fuzz.cpp PROPERTIES
    COMPILE_DEFINITIONS LLVMFuzzerTestOneInput=${name}_fuzz)
  set(corpus ${PROJECT_SOURCE_DIR}/tests/data/corpus/${name})
  if(CAIRN_LIBFUZZER)
    set(found ${PROJECT_BINARY_DIR}/found/${name})
    file(MAKE_DIRECTORY ${found})
    list(PREPEND corpus -max_total_time=5 -timeout=20 -rss_limit_mb=2048 -artifact_prefix=${found}- ${found})
  endif()
  add_test(NAME fuzz_${name} COMMAND fuzzers ${name} ${corpus})
  set_tests_properties(fuzz_${name} PROPERTIES LABELS "unit;fuzz" TIMEOUT 300)
endfunction()

cairn_fuzzer(append_body DEPS cairn::net_records)
cairn_fuzzer(frame DEPS cairn::storage)
cairn_fuzzer(grpc_wire DEPS cairn::net_grpc)
cairn_fuzzer(hard_state DEPS cairn::storage cairn::sim_env)
cairn_fuzzer(http_request DEPS cairn::net_http)
cairn_fuzzer(http_response DEPS cairn::net_http)
cairn_fuzzer(index DEPS cairn::storage cairn::sim_env)
cairn_fuzzer(peer_frame DEPS cairn::actors)
cairn_fuzzer(peer_head DEPS cairn::wire)
cairn_fuzzer(peer_hello DEPS cairn::net_peer)
cairn_fuzzer(policy DEPS cairn::net_auth)
cairn_fuzzer(token DEPS cairn::net_auth)
cairn_fuzzer(traceparent DEPS cairn::net_http)
cairn_fuzzer(record_codec DEPS cairn::proto)
cairn_fuzzer(recorder_dump DEPS cairn::recorder)
cairn_fuzzer(recovery DEPS cairn::storage cairn::sim_env)
cairn_fuzzer(stream_state DEPS cairn::streams)

set_source_files_properties(fuzzers.cpp PROPERTIES COMPILE_DEFINITIONS "CAIRN_FUZZERS=${fuzzers}")

get_property(registered GLOBAL PROPERTY cairn_registered_fuzzers)
file(GLOB on_disk CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *_fuzz.cpp)
foreach(file IN LISTS on_disk)
  if(NOT file IN_LIST registered)
    message(FATAL_ERROR "tests/fuzz/${file} is not part of any cairn_fuzzer()")
  endif()
endforeach()
