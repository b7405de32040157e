cairn_library(net_records
  SRCS append_body.cpp body_text.cpp content_type.cpp durable_body.cpp json_text.cpp message_json.cpp
    proglog_json.cpp record_batch_body.cpp record_cache.cpp record_format.cpp split_body.cpp
  COLD stream_bodies.cpp
  DEPS cairn::base cairn::net_compression cairn::net_text cairn::proto fmt::fmt simdjson::simdjson
    cairn::json)
