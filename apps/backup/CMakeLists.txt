add_subdirectory(s3)

# Backup and restore, for the command line and for a node's scheduled backups.
cairn_library(backup KIND cold
  SRCS archive.cpp backup.cpp cluster_access.cpp consumer_restore.cpp consumers.cpp copy_size.cpp
    cursor_places.cpp gap_book.cpp history_target.cpp journal_copy.cpp kafka.cpp locate.cpp merge.cpp
    merged_topic.cpp opening.cpp plan/evidence.cpp plan/rewind.cpp plan/verdict.cpp removal_index.cpp
    restore.cpp restore_plan.cpp saved_cluster.cpp target.cpp undo.cpp waste.cpp whole_point.cpp
  DEPS cairn::objects cairn::proto cairn::s3)

# Restores from the packs of a history. A library of its own, because it needs the node's code.
cairn_library(history_plan KIND cold SRCS history_plan.cpp DEPS cairn::backup cairn::replica)
