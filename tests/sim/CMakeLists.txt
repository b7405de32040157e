# Runs the first seeds, and those that once failed.
cairn_test(cluster_sim_tests
  SRCS cluster_test.cpp
  DEPS cairn::sim SANITIZE address LABELS sim TIMEOUT 900)
set(cluster_seed_count 300)
if(CAIRN_SANITIZE)
  set(cluster_seed_count 20)
endif()
target_compile_definitions(cluster_sim_tests PRIVATE CAIRN_CLUSTER_SEED_COUNT=${cluster_seed_count})

# Known bugs that can be switched on (storage/base/planted_bug.hpp, docs/known_bugs.md), which the
# simulator must find. The sources that have one are compiled once more; as objects they come before
# the archives, of which the linker then takes all other sources. Not under sanitizers, where it would
# prove nothing more.
if(NOT CAIRN_SANITIZE)
  get_property(planted_sources GLOBAL PROPERTY cairn_planted_sources)
  add_library(planted OBJECT ${planted_sources})
  target_compile_definitions(planted PUBLIC CAIRN_PLANTED_BUGS)
  target_link_libraries(planted PRIVATE cairn::proto)
  cairn_target_options(planted product)
  cairn_test(planted_bug_tests
    SRCS planted_bug_test.cpp
    DEPS planted cairn::sim
    LABELS sim TIMEOUT 900)
endif()

# Membership cores, up to a thousand of them.
cairn_library(swim_world SRCS swim_world.cpp DEPS cairn::swim)

cairn_test(swim_world_tests
  SRCS swim_world_test.cpp
  DEPS cairn::swim_world LABELS sim TIMEOUT 300)
