# Backup and restore, for the command line and for a node's scheduled backups.
cairn_library(backup
  SRCS archive.cpp backup.cpp restore.cpp restore_plan.cpp s3_target.cpp target.cpp
  DEPS cairn::net_client cairn::proto cairn::storage OpenSSL::Crypto)
