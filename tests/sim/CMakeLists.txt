# Each tier runs more seeds.
if(CAIRN_SANITIZE)
  set(seeds ENVIRONMENT CAIRN_SIM_SEEDS=50)
else()
  set(seeds ARGS "--test-case=*every seed" ENVIRONMENT CAIRN_SIM_SEEDS=50)
  cairn_add_test(cluster_sim_100_seeds COMMAND cluster_sim_tests TIER ci LABELS sim COST 60 TIMEOUT 1800)
  cairn_add_test(cluster_sim_300_seeds COMMAND cluster_sim_tests TIER long LABELS sim COST 120
    TIMEOUT 1800 ENVIRONMENT CAIRN_SIM_SEEDS=300)
endif()
cairn_test(cluster_sim_tests KIND hot
  SRCS cluster_test.cpp
  DEPS cairn::sim SANITIZE address LABELS sim TIMEOUT 900 ${seeds})

cairn_test(cluster_case_tests
  SRCS cases/copy_test.cpp
    cases/load_test.cpp cases/rot_test.cpp cases/state_logs_test.cpp cases/upgrade_test.cpp
  DEPS cairn::sim LABELS sim)

# Known bugs that can be switched on (storage/base/planted_bug.hpp, docs/internals/known_bugs.md), which the
# simulator must find. The units that have one are compiled once more. As objects they come before the
# archives, from which the linker takes the rest. Under sanitizers, this would prove nothing more.
if(NOT CAIRN_SANITIZE)
  foreach(library storage raft streams replica groups backup)
    get_target_property(sources cairn::${library} SOURCES)
    get_target_property(kind cairn::${library} CAIRN_KIND)
    add_library(planted_${library} OBJECT ${sources})
    target_compile_definitions(planted_${library} PUBLIC CAIRN_PLANTED_BUGS)
    target_link_libraries(planted_${library} PRIVATE cairn::${library})
    cairn_target_options(planted_${library} ${kind})
    list(APPEND planted planted_${library})
  endforeach()
  cairn_test(planted_bug_tests KIND hot TIER long COST 60
    SRCS planted_bug_test.cpp
    DEPS ${planted} cairn::sim
    LABELS sim TIMEOUT 900)
endif()

# Membership cores, up to a thousand of them.
cairn_library(swim_world SRCS swim_world.cpp DEPS cairn::swim)

cairn_test(swim_world_tests
  SRCS swim_world_test.cpp
  DEPS cairn::swim_world TIER ci LABELS sim TIMEOUT 300)
