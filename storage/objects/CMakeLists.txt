# Object stores: the interface, a directory, and what a bucket needs on top.
cairn_library(objects
  SRCS chunk_cache.cpp directory_store.cpp guarded_store.cpp object_reader.cpp
  DEPS cairn::storage)
