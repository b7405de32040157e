# What went into a core, kept in a ring, and the same core driven with it again. Pure.
cairn_library(recorder
  SRCS describe.cpp dump.cpp explain.cpp flight_recorder.cpp replay.cpp
  DEPS cairn::raft)
