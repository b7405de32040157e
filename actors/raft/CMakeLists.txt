# The pure Raft core.
cairn_library(raft
  SRCS
    archive.cpp
    configuration.cpp
    core.cpp
    core_append.cpp
    core_election.cpp
    core_image.cpp
    core_membership.cpp
    core_read.cpp
    core_replication.cpp
    core_snapshot.cpp
    invariants.cpp
    log_image.cpp
    log_view.cpp
    messages.cpp
    persist_queue.cpp
    progress.cpp
    quorum.cpp
  DEPS cairn::base)
