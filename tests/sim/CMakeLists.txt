# Runs the first seeds, and those that once failed.
cairn_test(cluster_sim_tests
  SRCS cluster_test.cpp
  DEPS cairn::sim SANITIZE address LABELS sim TIMEOUT 900)
set(cluster_seed_count 300)
if(CAIRN_SANITIZE)
  set(cluster_seed_count 20)
endif()
target_compile_definitions(cluster_sim_tests PRIVATE
  CAIRN_CLUSTER_SEED_COUNT=${cluster_seed_count}
  CAIRN_SEEDS_FILE="${PROJECT_SOURCE_DIR}/tests/data/seeds.txt")

# Known bugs that can be switched on (storage/base/planted_bug.hpp, docs/known_bugs.md), which the
# simulator must find. The sources that have one are compiled once more; as objects they come before
# the archives, of which the linker then takes all other sources. Not under sanitizers, where it would
# prove nothing more.
if(NOT CAIRN_SANITIZE)
  set(planted_raft core.cpp core_read.cpp core_replication.cpp persist_queue.cpp)
  set(planted_storage log/recovery.cpp log/segmented_log.cpp)
  set(planted_replica replica/replica_apply.cpp state/stream_commands.cpp state/stream_state.cpp
    streams/stream_cleaner.cpp)
  list(TRANSFORM planted_replica PREPEND ${PROJECT_SOURCE_DIR}/actors/)
  list(TRANSFORM planted_raft PREPEND ${PROJECT_SOURCE_DIR}/actors/raft/)
  list(TRANSFORM planted_storage PREPEND ${PROJECT_SOURCE_DIR}/storage/)
  add_library(planted_raft OBJECT ${planted_raft})
  add_library(planted_storage OBJECT ${planted_storage})
  add_library(planted_replica OBJECT ${planted_replica})
  target_link_libraries(planted_replica PRIVATE cairn::proto)
  foreach(library planted_raft planted_storage planted_replica)
    target_compile_definitions(${library} PUBLIC CAIRN_PLANTED_BUGS)
    target_link_libraries(${library} PUBLIC cairn::base PRIVATE cairn_warnings)
  endforeach()
  cairn_test(planted_bug_tests
    SRCS planted_bug_test.cpp
    DEPS planted_raft planted_storage planted_replica cairn::sim
    LABELS sim TIMEOUT 900)
else()
  set_property(GLOBAL APPEND PROPERTY cairn_registered_tests
    ${CMAKE_CURRENT_SOURCE_DIR}/planted_bug_test.cpp)
endif()

# Membership cores, up to a thousand of them.
cairn_library(swim_world SRCS swim_world.cpp DEPS cairn::swim)

cairn_test(swim_world_tests
  SRCS swim_world_test.cpp
  DEPS cairn::swim_world LABELS sim TIMEOUT 300)

cairn_require_all_tests_registered()
