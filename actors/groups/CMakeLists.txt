# The pure coordinator of Kafka's consumer groups.
cairn_library(groups KIND cold
  SRCS coordinator.cpp group.cpp group_calls.cpp
  DEPS cairn::streams)
