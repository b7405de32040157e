# No sockets, so that tests and fuzzers can use it without an event loop.
cairn_library(kafka_formats
  SRCS batch.cpp broker_watch.cpp codecs.cpp errors.cpp producer_order.cpp wire.cpp
  COLD topic_settings.cpp
  DEPS cairn::net_compression cairn::net_records PkgConfig::lz4 PkgConfig::snappy
    PkgConfig::zstd ZLIB::ZLIB)

# Only cairnd links with this.
cairn_library(net_kafka
  SRCS connection.cpp exchange.cpp server.cpp api/time_search.cpp api/fetch.cpp api/list_offsets.cpp
    api/metadata.cpp api/names.cpp api/offsets.cpp api/produce.cpp api/table.cpp api/transactions.cpp
  COLD api/absent.cpp api/log_dirs.cpp api/cluster.cpp api/configs.cpp api/group_admin.cpp api/login.cpp
    api/membership.cpp api/topics.cpp api/transaction_admin.cpp
  DEPS cairn::net cairn::kafka_formats)
