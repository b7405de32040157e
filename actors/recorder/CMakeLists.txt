# Records the inputs of a Raft core in a ring, and replays them. Pure.
cairn_library(recorder
  SRCS flight_recorder.cpp
  COLD describe.cpp dump.cpp explain.cpp replay.cpp
  DEPS cairn::raft)
