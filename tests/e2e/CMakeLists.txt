# Tests with real processes on a real disk. Each runs alone, too: see README.md here.

add_library(sync_shim MODULE sync_shim.c)
target_compile_options(sync_shim PRIVATE -Wall -Wextra -Werror)
target_link_libraries(sync_shim PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(sync_shim PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)

cairn_executable(check_history SRCS check_history.cpp DEPS cairn::history_checker)

find_package(Python3 3.11 REQUIRED COMPONENTS Interpreter)

# cairn_e2e_test(SCRIPT TIMEOUT s): one ctest entry. A test that cannot run here (no root, no loop devices)
# says why and counts as skipped.
function(cairn_e2e_test script)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "TIMEOUT" "")
  cmake_path(GET script STEM name)
  add_test(NAME e2e_${name} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${script})
  set_tests_properties(e2e_${name} PROPERTIES
    LABELS e2e TIMEOUT ${arg_TIMEOUT} SKIP_RETURN_CODE 77
    ENVIRONMENT "CAIRN_BIN_DIR=${PROJECT_BINARY_DIR}/bin;CAIRN_E2E_DIR=${PROJECT_BINARY_DIR}/e2e;CAIRN_SYNC_SHIM=$<TARGET_FILE:sync_shim>")
endfunction()

cairn_e2e_test(history_test.py TIMEOUT 60)
cairn_e2e_test(kill_under_load_test.py TIMEOUT 300)
cairn_e2e_test(real_input_test.py TIMEOUT 300)
cairn_e2e_test(graceful_stop_test.py TIMEOUT 120)
cairn_e2e_test(grpc_test.py TIMEOUT 180)
cairn_e2e_test(grpc_hostile_test.py TIMEOUT 180)
cairn_e2e_test(grpc_secure_test.py TIMEOUT 180)
cairn_e2e_test(refusals_test.py TIMEOUT 120)
cairn_e2e_test(auth_test.py TIMEOUT 120)
cairn_e2e_test(auth_abuse_test.py TIMEOUT 180)
cairn_e2e_test(client_moves_test.py TIMEOUT 180)
cairn_e2e_test(tls_test.py TIMEOUT 120)
cairn_e2e_test(secure_cluster_test.py TIMEOUT 180)
cairn_e2e_test(identity_test.py TIMEOUT 180)
cairn_e2e_test(disk_full_test.py TIMEOUT 180)
cairn_e2e_test(sync_faults_test.py TIMEOUT 180)
cairn_e2e_test(damage_test.py TIMEOUT 180)
cairn_e2e_test(power_cut_test.py TIMEOUT 180)
cairn_e2e_test(many_segments_test.py TIMEOUT 400)
cairn_e2e_test(hostile_clients_test.py TIMEOUT 180)
cairn_e2e_test(idle_readers_test.py TIMEOUT 180)
cairn_e2e_test(durable_test.py TIMEOUT 180)
cairn_e2e_test(streams_test.py TIMEOUT 180)
cairn_e2e_test(streams_cli_test.py TIMEOUT 180)
cairn_e2e_test(cli_test.py TIMEOUT 180)
cairn_e2e_test(cli_https_test.py TIMEOUT 120)
cairn_e2e_test(up_test.py TIMEOUT 180)
cairn_e2e_test(node_log_test.py TIMEOUT 180)
cairn_e2e_test(web_pages_test.py TIMEOUT 60)

cairn_require_all_tests_registered()
