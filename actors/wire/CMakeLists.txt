# Peer envelopes: structs of the actors and cores <-> Protobuf heads and payload bodies.
cairn_library(wire
  SRCS
    append_codec.cpp
    body_compressor.cpp
    entry_codec.cpp
    envelope_parts.cpp
    raft_codec.cpp
  COLD
    copy_codec.cpp
    repair_codec.cpp
    swim_codec.cpp
  DEPS cairn::raft cairn::swim cairn::proto_generated PkgConfig::zstd)
