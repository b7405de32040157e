cairn_test(cluster_tests
  SRCS
    cluster_codec_test.cpp
    roster_test.cpp
  DEPS cairn::cluster cairn::replica rapidcheck LABELS unit)
