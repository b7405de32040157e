cairn_test(stream_tests PROGRAM state_suite
  SRCS command_test.cpp durable_test.cpp import_test.cpp shares_test.cpp state_test.cpp store_test.cpp
    first_release_test.cpp dispatcher_test.cpp kafka_test.cpp lease_test.cpp subscription_test.cpp
    lease_gap_test.cpp removals_test.cpp removal_order_test.cpp ways_back_test.cpp usage_test.cpp
    replace_test.cpp late_checkpoint_test.cpp state_memory_test.cpp
    slow_lease_test.cpp index_test.cpp slices_test.cpp compression_test.cpp erasure_test.cpp bucket_test.cpp
    bucket_tenure_test.cpp bucket_loss_test.cpp last_test.cpp lost_reads_test.cpp idle_test.cpp
    access_test.cpp bucket_settle_test.cpp
    redelivery_test.cpp retention_test.cpp error_text_test.cpp settings_test.cpp request_rules_test.cpp
    planner_test.cpp file_set_test.cpp live_scan_test.cpp gap_test.cpp compactor_test.cpp takeover_test.cpp
    transaction_test.cpp rounds_test.cpp cut_test.cpp table_cache_test.cpp packed_runs_test.cpp
    standby_test.cpp member_gaps_test.cpp age_test.cpp jumps_test.cpp
    missed_rounds_test.cpp row_table_test.cpp conditions_test.cpp
    retention_count_test.cpp
    gap_reads_test.cpp prefix_test.cpp page_cost_test.cpp ../raft/script_file.cpp
  DEPS cairn::first_release_data cairn::replica cairn::sim_env
  SANITIZE address LABELS unit)
