add_subdirectory(s3)

# Backup and restore, for the command line and for a node's scheduled backups.
cairn_library(backup KIND cold
  SRCS archive.cpp backup.cpp cluster_access.cpp consumer_restore.cpp consumers.cpp cursor_places.cpp
    gap_book.cpp history_target.cpp kafka.cpp removal_index.cpp restore.cpp restore_plan.cpp target.cpp
    copy_size.cpp locate.cpp merge.cpp opening.cpp saved_cluster.cpp
    plan/evidence.cpp plan/rewind.cpp plan/verdict.cpp undo.cpp waste.cpp
  PLANTED journal_copy.cpp merged_topic.cpp whole_point.cpp
  DEPS cairn::objects cairn::proto cairn::s3)

# Restores from the packs of a history. A library of its own, because it needs the node's code.
cairn_library(history_plan KIND cold SRCS history_plan.cpp DEPS cairn::backup cairn::replica)
