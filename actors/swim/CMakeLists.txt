# The pure membership core.
cairn_library(swim KIND cold
  SRCS
    core.cpp
    core_merge.cpp
    core_probe.cpp
    dissemination.cpp
    formulas.cpp
    member_table.cpp
    messages.cpp
    probe_schedule.cpp
  DEPS cairn::base)
