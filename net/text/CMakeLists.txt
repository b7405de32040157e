cairn_library(net_text
  SRCS base64.cpp file_kind.cpp header_lines.cpp json_out.cpp rfc3339.cpp saved_text.cpp scan.cpp
    spelling.cpp trace_context.cpp wrong_port.cpp
  DEPS cairn::base fmt::fmt simdjson::simdjson)
