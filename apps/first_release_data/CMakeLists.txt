# Reads and migrates the data directories of the first release.
cairn_library(first_release_data KIND cold
  SRCS migration.cpp old_formats.cpp old_log.cpp translation.cpp
  DEPS cairn::proto cairn::raft cairn::storage cairn::streams)
