// The APIs of Kafka that Cairn offers. Each file of this folder has the messages and the handlers
// of a few.
#pragma once

#include "net/kafka/exchange.hpp"

namespace cairn::net::kafka {

/// Produce is the first.
[[nodiscard]] std::span<const api> all_apis();

using handler_maker = std::unique_ptr<exchange>(session&);

handler_maker make_produce;                                  // produce.cpp
handler_maker make_fetch;                                    // fetch.cpp
handler_maker make_list_offsets;                             // list_offsets.cpp
handler_maker make_metadata;                                 // metadata.cpp
handler_maker make_find_coordinator, make_describe_cluster;  // cluster.cpp
handler_maker make_join_group, make_sync_group, make_heartbeat, make_leave_group;  // membership.cpp
handler_maker make_offset_commit, make_offset_fetch, make_offset_delete;           // offsets.cpp
handler_maker make_describe_groups, make_list_groups, make_delete_groups;  // group_admin.cpp
handler_maker make_txn_offset_commit;                                      // offsets.cpp
// transactions.cpp
handler_maker make_init_producer_id, make_add_partitions_to_txn, make_add_offsets_to_txn,
    make_end_txn;
// transaction_admin.cpp
handler_maker make_describe_producers, make_describe_transactions, make_list_transactions;
// topics.cpp
handler_maker make_create_topics, make_delete_topics, make_create_partitions, make_delete_records;
// configs.cpp
handler_maker make_describe_configs, make_alter_configs, make_incremental_alter_configs;
handler_maker make_describe_log_dirs;  // log_dirs.cpp
// absent.cpp
handler_maker make_describe_acls, make_create_acls, make_delete_acls, make_list_reassignments,
    make_describe_quotas, make_consumer_group_heartbeat;
// login.cpp
handler_maker make_api_versions, make_sasl_handshake, make_sasl_authenticate, make_bare_login;

}  // namespace cairn::net::kafka
