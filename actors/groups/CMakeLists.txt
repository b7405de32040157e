# The pure coordinator of Kafka's consumer groups.
cairn_library(groups
  SRCS group.cpp group_calls.cpp
  PLANTED coordinator.cpp
  DEPS cairn::streams)
