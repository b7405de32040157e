# Only cairnd links with this.
cairn_library(net_grpc
  SRCS appends.cpp call.cpp connection.cpp consumers.cpp log_reads.cpp manage.cpp methods.cpp
    reads.cpp server.cpp streams.cpp wire.cpp
  DEPS cairn::net cairn::api_generated PkgConfig::nghttp2)
