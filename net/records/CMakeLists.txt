cairn_library(net_records
  SRCS append_body.cpp base64.cpp content_type.cpp json_text.cpp proglog_json.cpp
    record_batch_body.cpp record_cache.cpp record_format.cpp string_fields.cpp
  DEPS cairn::base cairn::proto fmt::fmt simdjson::simdjson Boost::headers Boost::json)

# Its files use the same names for different things, and include little: each is compiled by itself.
set_target_properties(cairn_net_records PROPERTIES UNITY_BUILD OFF)
