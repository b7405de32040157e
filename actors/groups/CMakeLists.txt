# The pure coordinator of Kafka's consumer groups.
cairn_library(groups
  SRCS group_calls.cpp
  PLANTED coordinator.cpp group.cpp
  DEPS cairn::streams)
