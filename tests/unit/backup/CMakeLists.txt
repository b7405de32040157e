cairn_test(backup_tests PROGRAM tool_suite
  SRCS broken_bucket_test.cpp object_store_test.cpp s3_requests_test.cpp s3_settings_test.cpp
    history_target_test.cpp keep_rule_test.cpp name_history_test.cpp waste_test.cpp
  DEPS cairn::backup cairn::sim_env SANITIZE address LABELS unit TIMEOUT 180)
cairn_test(backup_consumer_tests PROGRAM state_suite
  SRCS consumers_test.cpp copy_test.cpp doubts_test.cpp gaps_test.cpp history_test.cpp
    journal_test.cpp kafka_test.cpp long_lists_test.cpp tombstones_test.cpp verdict_test.cpp
  DEPS cairn::history_plan cairn::sim_env SANITIZE address LABELS unit)
