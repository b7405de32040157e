cairn_test(groups_tests PROGRAM replica_suite
  SRCS coordinator_test.cpp property_test.cpp rebalance_test.cpp
  DEPS cairn::groups SANITIZE address LABELS unit)
