# For the command line and for a node's own schedule.
cairn_library(backup
  SRCS archive.cpp backup.cpp restore.cpp restore_plan.cpp s3_target.cpp target.cpp
  DEPS cairn::net_client cairn::proto cairn::storage OpenSSL::Crypto)
