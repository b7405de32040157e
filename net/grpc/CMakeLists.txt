# Only cairnd links with this.
cairn_library(net_grpc
  SRCS appends.cpp call.cpp connection.cpp consumers.cpp log_reads.cpp methods.cpp reads.cpp server.cpp
    wire.cpp
  COLD manage.cpp streams.cpp
  DEPS cairn::net cairn::proto_generated PkgConfig::nghttp2)
