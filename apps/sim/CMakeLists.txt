# Checks client histories. Depends only on the guarantees of a log, not on Cairn.
cairn_library(history_checker SRCS model/history_checker.cpp DEPS fmt::fmt)

# Whole clusters in one thread (docs/internals/simulation.md).
cairn_library(sim
  SRCS
    base/network.cpp
    base/swarm.cpp
    base/trace.cpp
    cluster/bucket_advice.cpp
    cluster/lone_node.cpp
    cluster/page_reader.cpp
    cluster/watched_bucket.cpp
    faults/member_replacer.cpp
    faults/recovery_drill.cpp
    model/durable_log.cpp
    model/flag_book.cpp
    model/model.cpp
    model/model_durable.cpp
    model/model_topics.cpp
    model/stream_fates.cpp
    model/transaction_book.cpp
    model/truth.cpp
    run.cpp
    workloads/backups/backup_operator.cpp
    workloads/backups/cluster_past.cpp
    workloads/backups/restore_checker.cpp
    workloads/backups/restore_drill.cpp
    workloads/backups/restored_stream.cpp
    workloads/kafka/group_checker.cpp
    workloads/keys/gap_checker.cpp
    workloads/keys/keyed_clients.cpp
    workloads/standby/site_loss.cpp
    workloads/standby/standby_site.cpp
    workloads/subscriptions/delivery_checker.cpp
    workloads/subscriptions/delivery_leases.cpp
    workloads/subscriptions/delivery_notes.cpp
    workloads/tenants/access_operator.cpp
    workloads/tenants/quota_operator.cpp
    workloads/tenants/usage_book.cpp
    workloads/undo/kept_records.cpp
    workloads/undo/removal_book.cpp
    workloads/undo/undo_operator.cpp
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
    world_retention.cpp
    world_room.cpp
    world_rot.cpp
    world_streams.cpp
    world_subscriptions.cpp
    world_topics.cpp
    world_workers.cpp
  DEPS
    cairn::groups cairn::history_checker cairn::proto cairn::raft cairn::replica cairn::sim_env
    cairn::storage cairn::wire cairn::history_plan)
