# The writer of all copies. Of net_explain, it uses only the formatting of sizes.
cairn_library(copy KIND cold
  SRCS cluster_access.cpp copy_size.cpp guards.cpp mark.cpp report.cpp runs.cpp source.cpp writer.cpp
  DEPS cairn::net_explain cairn::proto Threads::Threads)
