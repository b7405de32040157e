# The helpers of these tests, of the next and of the scale tests have equal names, so they share no program.
cairn_test(storage_env_tests
  SRCS
    posix_env_test.cpp
    segmented_log_test.cpp
    verify_test.cpp
    sim_env_test.cpp
  DEPS cairn::storage cairn::sim_env SANITIZE address LABELS unit)

# The log beside a naive model, under crashes, faults and damage.
# ThreadSanitizer finds nothing in the other files, whose tests have one thread and take minutes under it.
if(CAIRN_SANITIZE MATCHES thread)
  set(only_with_threads --source-file=*log_faults_test.cpp,*log_room_test.cpp)  # the last filter counts
endif()
cairn_test(storage_log_tests PROGRAM storage_suite
  SRCS
    frame_test.cpp
    hard_state_test.cpp
    log_crash_test.cpp
    log_cut_test.cpp
    log_damage_test.cpp
    log_faults_test.cpp
    log_harness.cpp
    log_harness_compare.cpp
    log_index_test.cpp
    log_model_test.cpp
    log_room_test.cpp
    log_shown_test.cpp
    segment_check_test.cpp
    log_start_test.cpp
    log_time_test.cpp
  DEPS cairn::storage cairn::sim_env rapidcheck SANITIZE address thread LABELS unit TIMEOUT 600
  ARGS ${only_with_threads})

cairn_test(object_reader_tests PROGRAM storage_suite
  SRCS object_reader_test.cpp
  DEPS cairn::objects SANITIZE address thread LABELS unit)

# Large logs: seconds, not milliseconds.
cairn_test(storage_scale_tests
  SRCS log_scale_test.cpp
  DEPS cairn::storage cairn::sim_env TIER ci LABELS unit TIMEOUT 600 ARGS "--test-case-exclude=*4 GiB*")
cairn_add_test(storage_scale_tests_long COMMAND storage_scale_tests "--test-case=*4 GiB*"
  TIER long LABELS unit TIMEOUT 600 COST 50)
