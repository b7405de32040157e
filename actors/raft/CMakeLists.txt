# The pure Raft core. The planted-bug builds of tests/sim compile its sources again.
cairn_library(raft
  SRCS
    archive.cpp
    configuration.cpp
    core_append.cpp
    core_election.cpp
    core_image.cpp
    core_membership.cpp
    core_snapshot.cpp
    invariants.cpp
    log_image.cpp
    log_view.cpp
    messages.cpp
    progress.cpp
    quorum.cpp
  PLANTED core.cpp core_read.cpp core_replication.cpp persist_queue.cpp
  DEPS cairn::base)
