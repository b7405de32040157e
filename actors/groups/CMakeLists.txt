# The pure coordinator of Kafka's consumer groups.
cairn_library(groups KIND cold
  SRCS group.cpp group_calls.cpp
  PLANTED coordinator.cpp
  DEPS cairn::streams)
