# Only cairnd links with this.
set(generated_dir ${PROJECT_BINARY_DIR}/generated)
cairn_protos(consumers_api_generated proto/cairn/v1/consumers_api)
target_link_libraries(cairn_consumers_api_generated PUBLIC cairn::api_generated)

cairn_library(net_grpc
  SRCS appends.cpp call.cpp connection.cpp consumers.cpp log_reads.cpp manage.cpp methods.cpp
    reads.cpp server.cpp streams.cpp wire.cpp
  DEPS cairn::net cairn::api_generated cairn::consumers_api_generated PkgConfig::nghttp2)
