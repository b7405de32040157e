# Checks client histories. Depends only on the guarantees of a log, not on Cairn.
cairn_library(history_checker SRCS model/history_checker.cpp DEPS fmt::fmt)

# Whole clusters in one thread (docs/internals/simulation.md).
cairn_library(sim
  SRCS
    base/counters.cpp
    base/network.cpp
    base/simulation.cpp
    base/swarm.cpp
    base/trace.cpp
    cluster/bucket_advice.cpp
    cluster/cluster.cpp
    cluster/consumer_port.cpp
    cluster/keeper_driver.cpp
    cluster/lone_node.cpp
    cluster/node.cpp
    cluster/options.cpp
    cluster/page_reader.cpp
    cluster/part.cpp
    cluster/raft_checks.cpp
    cluster/read_port.cpp
    cluster/repair_driver.cpp
    cluster/replica_driver.cpp
    cluster/replica_port.cpp
    cluster/upkeep_driver.cpp
    cluster/watched_bucket.cpp
    draw.cpp
    exclusions.cpp
    faults/bucket_faults.cpp
    faults/bucket_mishaps.cpp
    faults/clock_faults.cpp
    faults/disk_faults.cpp
    faults/flag_changes.cpp
    faults/member_changes.cpp
    faults/member_replacer.cpp
    faults/network_faults.cpp
    faults/process_faults.cpp
    faults/recovery_drill.cpp
    faults/rot.cpp
    faults/small_disks.cpp
    model/durable_log.cpp
    model/flag_book.cpp
    model/model.cpp
    model/model_durable.cpp
    model/model_topics.cpp
    model/stream_fates.cpp
    model/transaction_book.cpp
    model/truth.cpp
    parts.cpp
    run.cpp
    scenario.cpp
    workloads/application/application.cpp
    workloads/application/programs.cpp
    workloads/application/site.cpp
    workloads/backups/backup_operator.cpp
    workloads/backups/cluster_past.cpp
    workloads/backups/restore_checker.cpp
    workloads/backups/restore_drill.cpp
    workloads/backups/restored_stream.cpp
    workloads/copies/copy_limits.cpp
    workloads/copies/finished_copy.cpp
    workloads/copies/growing_copy.cpp
    workloads/kafka/coordinators.cpp
    workloads/kafka/group_checker.cpp
    workloads/kafka/group_members.cpp
    workloads/kafka/producers.cpp
    workloads/keys/gap_checker.cpp
    workloads/keys/gaps.cpp
    workloads/keys/keyed_clients.cpp
    workloads/standby/site_loss.cpp
    workloads/standby/standby_site.cpp
    workloads/streams/append_book.cpp
    workloads/streams/cleaning.cpp
    workloads/streams/durable_clients.cpp
    workloads/streams/erasure.cpp
    workloads/streams/pipelines.cpp
    workloads/streams/read_checker.cpp
    workloads/streams/retention.cpp
    workloads/streams/stream_clients.cpp
    workloads/streams/stream_operator.cpp
    workloads/streams/uploads.cpp
    workloads/subscriptions/delivery_checker.cpp
    workloads/subscriptions/delivery_leases.cpp
    workloads/subscriptions/delivery_notes.cpp
    workloads/subscriptions/subscription_operator.cpp
    workloads/subscriptions/workers.cpp
    workloads/tenants/access_operator.cpp
    workloads/tenants/quota_operator.cpp
    workloads/tenants/usage_book.cpp
    workloads/undo/kept_records.cpp
    workloads/undo/removal_book.cpp
    workloads/undo/undo_operator.cpp
  DEPS
    cairn::groups cairn::history_checker cairn::proto cairn::raft cairn::replica cairn::sim_env
    cairn::storage cairn::wire cairn::history_plan)

# The program that `cairn sim` executes. The target cairn does not depend on it, to keep the first build
# short. In its place, bin/ has a script that builds it on demand.
cairn_executable(cairn-sim KIND cold
  SRCS ${PROJECT_SOURCE_DIR}/apps/cairn/sim_main.cpp
  DEPS cairn::sim cairn::replica cairn::streams cairn::storage cairn::raft cairn::proto cairn::sim_env
    cairn::proto_generated cairn::cli_base)
set_target_properties(cairn-sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/sim)
add_dependencies(default_tier cairn-sim)
configure_file(${PROJECT_SOURCE_DIR}/cmake/sim_on_demand.sh ${PROJECT_BINARY_DIR}/bin/cairn-sim @ONLY)
# A dry run of build.ninja itself ends early, because CMake might write that file again.
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/sim/dry.ninja CONTENT "include build.ninja\n")
