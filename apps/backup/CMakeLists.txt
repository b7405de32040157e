add_subdirectory(s3)

# Backup and restore, for the command line and for a node's scheduled backups.
cairn_library(backup KIND cold
  SRCS archive.cpp consumer_restore.cpp consumers.cpp cursor_places.cpp
    history_target.cpp inner_targets.cpp kafka.cpp locate.cpp missed_events.cpp restore.cpp
    saved_cluster.cpp seen_records.cpp target.cpp
    take/backup.cpp take/gap_book.cpp take/journal_copy.cpp take/stream_book.cpp
    take/stream_trail.cpp take/waste.cpp
    plan/evidence.cpp plan/restore_plan.cpp plan/rewind.cpp plan/verdict.cpp plan/whole_point.cpp
    undo/merge.cpp undo/merged_topic.cpp undo/name_history.cpp undo/removal_index.cpp
    undo/undo.cpp
  DEPS cairn::copy cairn::objects cairn::proto cairn::s3)

# Restores from the packs of a history. A library of its own, because it needs the node's code.
cairn_library(history_plan KIND cold SRCS plan/history_plan.cpp DEPS cairn::backup cairn::replica)
