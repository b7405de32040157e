# Clusters of real processes on real disks and real (and broken) networks. Each test runs alone, too:
# see README.md here.

set(nfqdelay_path "")
find_library(netfilter_queue_library netfilter_queue)
find_path(netfilter_queue_headers libnetfilter_queue/libnetfilter_queue.h)
if(netfilter_queue_library AND netfilter_queue_headers)
  add_executable(nfqdelay nfqdelay.c)
  target_compile_options(nfqdelay PRIVATE -Wall -Wextra -Werror)
  target_link_libraries(nfqdelay PRIVATE ${netfilter_queue_library})
  set_target_properties(nfqdelay PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
  set(nfqdelay_path $<TARGET_FILE:nfqdelay>)
else()
  message(STATUS "no libnetfilter_queue: cluster tests with delay and loss will be skipped")
endif()

add_library(clock_shim MODULE clock_shim.c)
target_compile_options(clock_shim PRIVATE -Wall -Wextra -Werror)
target_link_libraries(clock_shim PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(clock_shim PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)

# cairn_cluster_test(SCRIPT TIMEOUT s [ARGUMENTS ...]): one ctest entry. It takes the whole machine.
function(cairn_cluster_test script)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "TIMEOUT" "ARGUMENTS")
  cmake_path(GET script STEM name)
  add_test(NAME cluster_${name}
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${arg_ARGUMENTS})
  set_tests_properties(cluster_${name} PROPERTIES
    LABELS cluster TIMEOUT ${arg_TIMEOUT} SKIP_RETURN_CODE 77 RUN_SERIAL ON
    ENVIRONMENT "CAIRN_BIN_DIR=${PROJECT_BINARY_DIR}/bin;CAIRN_E2E_DIR=${PROJECT_BINARY_DIR}/e2e;CAIRN_SYNC_SHIM=$<TARGET_FILE:sync_shim>;CAIRN_CLOCK_SHIM=$<TARGET_FILE:clock_shim>;CAIRN_NFQDELAY=${nfqdelay_path}")
endfunction()

find_package(Python3 3.11 REQUIRED COMPONENTS Interpreter)

cairn_cluster_test(rig_test.py TIMEOUT 120)
cairn_cluster_test(crash_test.py TIMEOUT 600)
cairn_cluster_test(partition_test.py TIMEOUT 900)
cairn_cluster_test(disk_test.py TIMEOUT 900)
cairn_cluster_test(rot_test.py TIMEOUT 300)
cairn_cluster_test(older_copy_test.py TIMEOUT 300)
cairn_cluster_test(clock_test.py TIMEOUT 300)
cairn_cluster_test(membership_test.py TIMEOUT 600)
cairn_cluster_test(upgrade_test.py TIMEOUT 400)
cairn_cluster_test(backup_traps_test.py TIMEOUT 400)
cairn_cluster_test(golden_test.py TIMEOUT 120)
cairn_cluster_test(lost_majority_test.py TIMEOUT 400)
cairn_cluster_test(metrics_test.py TIMEOUT 240)
cairn_cluster_test(failover_cli_test.py TIMEOUT 400)
if(NOT CAIRN_SANITIZE)  # the example and the pods run without one
  cairn_cluster_test(helm_test.py TIMEOUT 600)
  cairn_cluster_test(client_package_test.py TIMEOUT 400)
endif()
cairn_cluster_test(console_test.py TIMEOUT 400)
cairn_cluster_test(doctor_test.py TIMEOUT 400)
cairn_cluster_test(durable_test.py TIMEOUT 900)
cairn_cluster_test(events_test.py TIMEOUT 300)
cairn_cluster_test(grpc_test.py TIMEOUT 180)
cairn_cluster_test(identity_test.py TIMEOUT 600)
cairn_cluster_test(inspect_test.py TIMEOUT 300)
cairn_cluster_test(console_link_test.py TIMEOUT 300)
cairn_cluster_test(recorder_test.py TIMEOUT 300)
cairn_cluster_test(lagging_test.py TIMEOUT 400)
cairn_cluster_test(tracing_test.py TIMEOUT 180)
cairn_cluster_test(streams_test.py TIMEOUT 400)
cairn_cluster_test(transfer_test.py TIMEOUT 400)
cairn_cluster_test(soak_test.py TIMEOUT 600 ARGUMENTS --minutes 1)

cairn_require_all_tests_registered()
