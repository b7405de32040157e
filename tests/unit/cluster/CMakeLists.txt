cairn_test(cluster_tests PROGRAM raft_suite
  SRCS
    cluster_codec_test.cpp
    roster_test.cpp
  DEPS cairn::cluster cairn::replica rapidcheck LABELS unit)
