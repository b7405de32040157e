cairn_library(net_trace
  SRCS exporter.cpp spans.cpp tracer.cpp
  DEPS cairn::net_client cairn::net_text cairn::proto prometheus-cpp::core Threads::Threads)
