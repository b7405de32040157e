# Checks client histories. Depends only on the guarantees of a log, not on Cairn.
cairn_library(history_checker SRCS history_checker.cpp DEPS fmt::fmt)

# Whole clusters in one thread (docs/internals/simulation.md).
cairn_library(sim
  SRCS
    backups/backup_operator.cpp
    backups/cluster_past.cpp
    backups/page_reader.cpp
    backups/restore_checker.cpp
    backups/restore_drill.cpp
    backups/restored_stream.cpp
    bucket_advice.cpp
    delivery_checker.cpp
    delivery_leases.cpp
    delivery_notes.cpp
    durable_log.cpp
    flag_book.cpp
    gap_checker.cpp
    group_checker.cpp
    keyed_clients.cpp
    lone_node.cpp
    member_replacer.cpp
    model.cpp
    model_durable.cpp
    model_topics.cpp
    network.cpp
    recovery_drill.cpp
    run.cpp
    standby/site_loss.cpp
    standby/standby_site.cpp
    stream_fates.cpp
    swarm.cpp
    tenants/access_operator.cpp
    tenants/quota_operator.cpp
    tenants/usage_book.cpp
    trace.cpp
    transaction_book.cpp
    truth.cpp
    undo/kept_records.cpp
    undo/removal_book.cpp
    undo/undo_operator.cpp
    watched_bucket.cpp
    world.cpp
    world_bucket.cpp
    world_checks.cpp
    world_clients.cpp
    world_coordinator.cpp
    world_durable.cpp
    world_erasure.cpp
    world_faults.cpp
    world_machines.cpp
    world_members.cpp
    world_reads.cpp
    world_room.cpp
    world_rot.cpp
    world_retention.cpp
    world_streams.cpp
    world_subscriptions.cpp
    world_topics.cpp
    world_workers.cpp
  DEPS
    cairn::groups cairn::history_checker cairn::proto cairn::raft cairn::replica cairn::sim_env
    cairn::storage cairn::wire cairn::history_plan)
