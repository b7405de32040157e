cairn_test(wire_tests PROGRAM raft_suite
  SRCS append_codec_test.cpp body_compressor_test.cpp raft_codec_test.cpp repair_codec_test.cpp
    swim_codec_test.cpp
  DEPS cairn::wire rapidcheck LABELS unit)
