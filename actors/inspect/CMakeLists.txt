# Answers operators' questions.
cairn_library(inspect_actor KIND cold
  SRCS inspect_actor.cpp inspect_facts.cpp inspect_kinds.cpp inspect_question.cpp
    trace_actor.cpp trace_steps.cpp
  DEPS cairn::actors cairn::cluster_actors cairn::wire cairn::proto)
