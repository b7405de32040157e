add_subdirectory(s3)

# Backup and restore, for the command line and for a node's scheduled backups.
cairn_library(backup KIND cold
  SRCS archive.cpp backup.cpp consumer_restore.cpp consumers.cpp history_target.cpp kafka.cpp
    restore.cpp restore_plan.cpp target.cpp
  DEPS cairn::objects cairn::proto cairn::s3)
