# Runs actors/groups in a node.
cairn_library(coordinator_actor KIND cold
  SRCS coordinator_actor.cpp
  DEPS cairn::actors cairn::cluster cairn::groups)
