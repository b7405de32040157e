set(state_sources
  state/kafka/group_table.cpp
  state/kafka/journal_table.cpp
  state/kafka/transaction_ranges.cpp
  state/kafka/transaction_rules.cpp
  state/producers/identity_table.cpp
  state/producers/producer_fences.cpp
  state/producers/producer_times.cpp
  state/producers/recent_producers.cpp
  state/rows/row_owners.cpp
  state/rows/state_table.cpp
  state/rules/break_rules.cpp
  state/rules/consumer_rules.cpp
  state/rules/content_rules.cpp
  state/rules/cursor_rules.cpp
  state/rules/durable_rules.cpp
  state/rules/first_release_rules.cpp
  state/rules/import_rules.cpp
  state/rules/kafka_saver.cpp
  state/rules/life_rules.cpp
  state/rules/manage_rules.cpp
  state/rules/memory_rules.cpp
  state/rules/merge_rules.cpp
  state/rules/place_rules.cpp
  state/rules/removal_rules.cpp
  state/rules/room_rules.cpp
  state/rules/topic_rules.cpp
  state/rules/upkeep_rules.cpp
  state/streams/access_table.cpp
  state/streams/cursor_table.cpp
  state/streams/defaults_table.cpp
  state/streams/expiry_queue.cpp
  state/streams/floor_steps.cpp
  state/streams/fork_table.cpp
  state/streams/head_rows.cpp
  state/streams/log_cursor_table.cpp
  state/streams/quota_table.cpp
  state/streams/retention_clock.cpp
  state/streams/settings_table.cpp
  state/streams/stream_row.cpp
  state/streams/stream_table.cpp
  state/streams/topic_table.cpp
  state/subscriptions/range_table.cpp
  state/subscriptions/subscription_backup.cpp
  state/subscriptions/subscription_table.cpp
  state/upkeep/history_table.cpp
  state/upkeep/quota_relief.cpp
  state/upkeep/removal_order.cpp state/upkeep/removal_table.cpp
  state/upkeep/retention_table.cpp)

# The applied state, and how it is kept on disk and read.
cairn_library(streams
  SRCS
    ${state_sources}
    streams/copy/catch_up_copy.cpp
    streams/copy/copy_receiver.cpp
    streams/copy/copy_sender.cpp
    streams/copy/repair_copy.cpp
    streams/copy/room_copy.cpp
    streams/files/file_set.cpp
    streams/files/pack_reader.cpp
    streams/files/stream_files.cpp
    streams/files/table_view.cpp
    streams/live/seen_keys.cpp
    streams/live/live_scan.cpp
    streams/live/stream_holes.cpp
    streams/read/consumer_lists.cpp
    streams/read/consumer_search.cpp
    streams/read/kafka_lists.cpp
    streams/read/last_search.cpp streams/read/list_search.cpp
    streams/read/log_search.cpp
    streams/read/named_stream.cpp
    streams/read/pack_search.cpp
    streams/read/place_search.cpp
    streams/read/prefix_scan.cpp
    streams/read/redrive_search.cpp streams/read/removed_search.cpp
    streams/read/run_search.cpp
    streams/read/stream_backup.cpp streams/read/tail_search.cpp
    streams/read/stream_list.cpp
    streams/read/stream_reader.cpp
    streams/read/seek_search.cpp
    streams/read/usage_search.cpp
    streams/read/work_search.cpp
    streams/recovery_writes.cpp
    streams/removal_driver.cpp
    streams/gone_watch.cpp
    streams/memory_guard.cpp
    streams/round_driver.cpp
    streams/stream_store.cpp
    streams/table_files.cpp
    streams/upkeep/bucket_bypass.cpp
    streams/upkeep/checkpointer.cpp
    streams/upkeep/cleaner.cpp
    streams/upkeep/compactor.cpp
    streams/upkeep/live_meter.cpp
    streams/upkeep/loss_acceptor.cpp
    streams/upkeep/pack_follower.cpp
    streams/upkeep/planner.cpp
    streams/upkeep/rewrite_choice.cpp
    streams/upkeep/round_ledger.cpp
    streams/upkeep/round_recall.cpp
    streams/upkeep/scrubber.cpp
    streams/upkeep/table_census.cpp
    streams/upkeep/undo_room.cpp
    streams/upkeep/usage_meter.cpp
  PLANTED
    state/kafka/transaction_table.cpp
    state/producers/identity_batches.cpp
    state/rules/append_rules.cpp
    state/rules/condition_rules.cpp
    state/rules/group_rules.cpp
    state/rules/quota_rules.cpp
    state/rules/run_rules.cpp
    state/stream_state.cpp
    state/streams/break_table.cpp
    state/streams/stream_index.cpp
    state/subscriptions/subscription.cpp
    state/subscriptions/subscription_leases.cpp
    state/upkeep/compaction_table.cpp
    streams/applied_streams.cpp streams/live/liveness.cpp
    streams/live/dead_search.cpp
    streams/live/rewriter.cpp
    streams/upkeep/eraser.cpp
    streams/upkeep/erasure_ledger.cpp
  DEPS cairn::storage cairn::objects cairn::proto cairn::wire)
# A unit of their own, so that a change of a rule does not rebuild the readers and the cleaner.
set_source_files_properties(${state_sources} PROPERTIES UNITY_GROUP state)

# One replica, without actors or threads. The RaftActor and the LogActor are thin adapters around
# it, and the simulator (apps/sim) drives it directly.
cairn_library(replica
  SRCS
    history/bucket_listing.cpp
    history/catalog.cpp
    history/catalog_writer.cpp
    history/history_keeper.cpp
    history/loss_search.cpp
    history/owned_bucket.cpp
    history/pack_check.cpp
    history/pack_compactor.cpp
    history/pack_rebuilder.cpp
    history/pack_sweep.cpp
    history/upload_survey.cpp
    reads/read_scheduler.cpp
    replica/append_times.cpp
    replica/commit_notices.cpp
    replica/disk_pace.cpp
    replica/entry_times.cpp
    replica/lag_meter.cpp
    replica/link_pace.cpp
    replica/log_clock.cpp
    replica/admission_control.cpp
    replica/log_repair.cpp
    replica/log_store.cpp
    replica/log_store_streams.cpp
    replica/survivor.cpp
    replica/replica.cpp
    replica/replica_answers.cpp
    replica/replica_appends.cpp
    replica/replica_forward.cpp
    replica/replica_reads.cpp
    replica/replica_room.cpp
    replica/replica_time.cpp
    replica/standby_batches.cpp
    replica/turn_table.cpp
    replica/write_window.cpp
    requests/overload_guard.cpp
    requests/request_rules.cpp
    subscriptions/answer_watch.cpp
    subscriptions/dead_letters.cpp
    subscriptions/dispatcher.cpp
    subscriptions/gap_survey.cpp
    subscriptions/lease_reader.cpp
    subscriptions/retention_count.cpp
    subscriptions/retention_runner.cpp
    subscriptions/task_runner.cpp
  PLANTED history/bucket_leader.cpp history/bucket_tenure.cpp history/loss_watch.cpp
    history/pack_confirmer.cpp history/trash_collector.cpp replica/promotion.cpp
    replica/replica_apply.cpp
  DEPS cairn::storage cairn::raft cairn::recorder cairn::streams cairn::wire)

cairn_library(actors
  SRCS
    events/actor_stats.cpp
    events/node_events.cpp
    events/raft_chronicle.cpp
    events/raft_peers.cpp
    log/bucket_actor.cpp
    log/history_actor.cpp
    log/log_actor.cpp
    log/maintenance_actor.cpp
    log/raft_actor.cpp
    log/raft_actor_peers.cpp
    log/raft_actor_report.cpp
    log/raft_actor_times.cpp
    log/reader_actor.cpp
    log/repair_actor.cpp
    log/segment_actor.cpp
    log/streams_actor.cpp
    node/node_actor.cpp
    peer/peer_frame.cpp
    peer/peer_plane.cpp
    peer/peer_scribe.cpp
    peer/plane_loop.cpp
    threads/hosted_actor.cpp
    threads/strand.cpp
    node/type_ids.cpp
  DEPS cairn::replica cairn::storage cairn::raft cairn::wire cairn::proto CAF::core CAF::io
  PCH <caf/event_based_actor.hpp> <caf/stateful_actor.hpp> <caf/response_promise.hpp>
      <fmt/format.h> <map> <string> <vector>)

# Membership rules, without actors: who may join, and how a change is planned.
cairn_library(cluster KIND cold
  SRCS cluster/roster.cpp cluster/round_trips.cpp
  DEPS cairn::raft cairn::proto cairn::swim)

# The actors for membership, consumer groups and operators' questions. They are one library, because
# each unit spends most of its time on CAF's headers.
cairn_library(control_actors KIND cold
  SRCS
    cluster/cluster_actor.cpp
    cluster/cluster_changes.cpp
    cluster/cluster_upgrade.cpp
    cluster/join_actor.cpp
    cluster/membership_actor.cpp
    cluster/peer_requests.cpp
    coordinator/coordinator_actor.cpp
    inspect/inspect_actor.cpp
    inspect/inspect_facts.cpp
    inspect/inspect_kinds.cpp
    inspect/inspect_question.cpp
    inspect/trace_actor.cpp
    inspect/trace_steps.cpp
  DEPS cairn::actors cairn::cluster cairn::groups cairn::proto cairn::swim cairn::wire
  PCH <caf/event_based_actor.hpp> <caf/stateful_actor.hpp> <caf/response_promise.hpp>
      <fmt/format.h> <map> <string> <vector>)

add_subdirectory(groups)
add_subdirectory(raft)
add_subdirectory(recorder)
add_subdirectory(swim)
add_subdirectory(wire)
