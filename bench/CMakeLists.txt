# Benchmarks. docs/internals/performance.md has their commands and results. The tests here only check that
# they run; none asserts a time.
function(cairn_smoke_test name)
  cairn_add_test(${name}_smoke COMMAND ${ARGN} TIER long LABELS bench TIMEOUT 300)
endfunction()

cairn_library(bench_support
  SRCS support/results.cpp support/scratch_dir.cpp
  DEPS cairn::base)

cairn_executable(storage_bench
  SRCS storage_bench.cpp storage_append.cpp storage_open.cpp storage_read.cpp log_maker.cpp
  DEPS cairn::storage cairn::bench_support CLI11::CLI11 Threads::Threads)
cairn_smoke_test(storage_bench storage_bench --smoke)

cairn_executable(checksum_bench
  SRCS checksum_bench.cpp
  DEPS cairn::storage benchmark::benchmark)
cairn_smoke_test(checksum_bench checksum_bench --benchmark_min_time=0.001)

# Latency and throughput of a link between two nodes.
cairn_executable(peer_link_bench
  SRCS peer_link.cpp
  DEPS cairn::node)
cairn_smoke_test(peer_link_bench peer_link_bench 50 8)

# Latency of console queries on a running cluster.
cairn_executable(inspect_bench
  SRCS inspect_latency.cpp
  DEPS cairn::console_link)

cairn_executable(bare_server
  SRCS bare_server.cpp
  DEPS cairn::net)  # only for the compiled part of Asio

cairn_executable(find_field
  SRCS find_field.cpp
  DEPS fmt::fmt simdjson::simdjson)

foreach(shim slow_disk volume)
  add_library(${shim} MODULE ${shim}.c)
  target_compile_options(${shim} PRIVATE -Wall -Wextra -Werror)
  set_target_properties(${shim} PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
endforeach()

# The load generator of bench/compare/run.py.
cairn_library(bench_wires
  SRCS compare/http_wire.cpp compare/nats_wire.cpp
  DEPS cairn::base cairn::net_client)
cairn_test(bench_wire_tests
  SRCS compare/wire_test.cpp
  DEPS cairn::bench_wires TIER long LABELS bench)
cairn_executable(compare_load
  SRCS compare/load.cpp compare/load_loop.cpp
  DEPS cairn::bench_wires CLI11::CLI11 cairn::json)
cairn_executable(delay_relay
  SRCS compare/delay_relay.cpp
  DEPS CLI11::CLI11)

# cairn_bench_script(name script ARG...): runs a benchmark script briefly.
function(cairn_bench_script name script)
  cairn_smoke_test(${name} ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARGN})
endfunction()

set(bin --bin ${PROJECT_BINARY_DIR}/bin)
cairn_bench_script(node_bench node_bench.py ${bin} --smoke)
cairn_bench_script(compare compare/run.py ${bin} --smoke)
cairn_bench_script(append_file append_file.py ${bin} --smoke)
cairn_bench_script(compression compression.py ${bin} --smoke)
cairn_bench_script(reads_bench reads.py ${bin} --smoke)
cairn_bench_script(filters_bench filters.py ${bin} --smoke)
cairn_bench_script(bucket bucket.py ${bin} --smoke)
cairn_bench_script(streams_bench streams.py ${bin} --smoke)
cairn_bench_script(subscriptions_bench subscriptions.py ${bin} --smoke)
cairn_bench_script(libraries_bench libraries.py ${bin} --smoke --variants tls)
cairn_bench_script(kafka_bench kafka.py ${bin} --smoke)
cairn_bench_script(exactly_once exactly_once.py ${bin} --smoke)
cairn_bench_script(catch_up catch_up.py ${bin} --seconds 1 --connections 4)
cairn_bench_script(steady steady.py ${bin} --writers 4 --seconds 1)
cairn_bench_script(idle idle.py ${bin} --seconds 1 --settle 0)
cairn_bench_script(observed observed.py ${bin} --rounds 1 --seconds 2 --connections 4)
foreach(name access age backup browsers grpc_load move recover standby tls_cost undo)
  cairn_bench_script(${name} ${name}.py --smoke)
endforeach()

get_directory_property(targets BUILDSYSTEM_TARGETS)
add_dependencies(long_tier ${targets})
