cairn_test(node_tests PROGRAM actor_suite
  SRCS
    data_directory_test.cpp
    file_shares_test.cpp
    memory_shares_test.cpp
    metric_families_test.cpp
    node_config_test.cpp
    node_log_test.cpp
    node_lifecycle_test.cpp
    recorder_dumps_test.cpp
  DEPS cairn::node cairn::console cairn::sim_env LABELS unit)

cairn_test(large_block_tests
  SRCS large_block_cache_test.cpp
  DEPS cairn::large_blocks LABELS unit)
