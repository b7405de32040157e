cairn_test(replica_tests PROGRAM replica_suite
  SRCS
    append_test.cpp
    append_times_test.cpp
    commit_notices_test.cpp
    disk_pace_test.cpp
    entry_times_test.cpp
    forward_test.cpp
    standby_test.cpp
    lease_expiry_test.cpp
    link_pace_test.cpp
    log_clock_test.cpp
    memory_test.cpp
    quota_test.cpp
    read_test.cpp
    access_test.cpp
    settings_test.cpp
    time_test.cpp
    turns_test.cpp
    write_window_test.cpp
  DEPS cairn::actors cairn::cluster LABELS unit)

cairn_test(log_store_tests PROGRAM replica_suite
  SRCS log_store_test.cpp repair_test.cpp
  DEPS cairn::replica cairn::sim_env LABELS unit)
