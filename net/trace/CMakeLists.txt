cairn_library(net_trace
  SRCS exporter.cpp spans.cpp tracer.cpp
  COLD otlp_answer.cpp otlp_settings.cpp
  DEPS cairn::net_outbound cairn::net_text cairn::proto prometheus-cpp::core
    simdjson::simdjson Threads::Threads
  DEFINES CAIRN_VERSION="${PROJECT_VERSION}")
