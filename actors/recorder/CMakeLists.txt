# Records the inputs of a Raft core in a ring, and replays them. Pure.
cairn_library(recorder
  SRCS describe.cpp dump.cpp explain.cpp flight_recorder.cpp replay.cpp
  DEPS cairn::raft)
