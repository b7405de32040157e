#include "net/kafka/api/table.hpp"

namespace cairn::net::kafka {

// Ranges are whole, and start low: librdkafka looks for certain old versions before it uses a
// feature, and KafkaJS ignores the lower end.
std::span<const api> all_apis() {
  constexpr int k_never_flexible = 100;
  constexpr std::size_t k_settings_bytes = 6 * k_kib_bytes;  // all settings of one topic
  static const api k_all[] = {
      {0, "Produce", {0, 9}, 9, make_produce, api_kind::produce},
      {1,
       "Fetch",
       {4, 13},
       12,
       make_fetch,
       api_kind::ordinary,
       k_elements_bytes_max / set_query::k_places_max},
      {2, "ListOffsets", {1, 7}, 6, make_list_offsets},
      {3, "Metadata", {0, 12}, 9, make_metadata},
      {8, "OffsetCommit", {1, 8}, 8, make_offset_commit},
      {9, "OffsetFetch", {1, 8}, 6, make_offset_fetch},
      {10, "FindCoordinator", {0, 4}, 3, make_find_coordinator},
      {11, "JoinGroup", {0, 9}, 6, make_join_group},
      {12, "Heartbeat", {0, 4}, 4, make_heartbeat},
      {13, "LeaveGroup", {0, 5}, 4, make_leave_group},
      {14, "SyncGroup", {0, 5}, 4, make_sync_group},
      {15, "DescribeGroups", {0, 5}, 5, make_describe_groups},
      {16, "ListGroups", {0, 5}, 3, make_list_groups},
      {17, "SaslHandshake", {0, 1}, k_never_flexible, make_sasl_handshake, api_kind::login},
      {18, "ApiVersions", {0, 4}, 3, make_api_versions, api_kind::versions},
      {19, "CreateTopics", {0, 7}, 5, make_create_topics, api_kind::ordinary, k_settings_bytes / 2},
      {20, "DeleteTopics", {0, 6}, 4, make_delete_topics},
      {21, "DeleteRecords", {0, 2}, 2, make_delete_records},
      {22, "InitProducerId", {0, 4}, 2, make_init_producer_id},
      {24, "AddPartitionsToTxn", {0, 3}, 3, make_add_partitions_to_txn},
      {25, "AddOffsetsToTxn", {0, 3}, 3, make_add_offsets_to_txn},
      {26, "EndTxn", {0, 3}, 3, make_end_txn},
      {28, "TxnOffsetCommit", {0, 3}, 3, make_txn_offset_commit},
      {29, "DescribeAcls", {0, 3}, 2, make_describe_acls},
      {30, "CreateAcls", {0, 3}, 2, make_create_acls},
      {31, "DeleteAcls", {0, 3}, 2, make_delete_acls},
      {32,
       "DescribeConfigs",
       {0, 4},
       4,
       make_describe_configs,
       api_kind::ordinary,
       k_settings_bytes},
      {33, "AlterConfigs", {0, 2}, 2, make_alter_configs},
      {35, "DescribeLogDirs", {0, 4}, 2, make_describe_log_dirs},
      {36, "SaslAuthenticate", {0, 2}, 2, make_sasl_authenticate, api_kind::login},
      {36, "SaslAuthenticate", {0, 0}, k_never_flexible, make_bare_login, api_kind::bare_login},
      {37, "CreatePartitions", {0, 3}, 2, make_create_partitions},
      {42, "DeleteGroups", {0, 2}, 2, make_delete_groups},
      {44, "IncrementalAlterConfigs", {0, 1}, 1, make_incremental_alter_configs},
      {46, "ListPartitionReassignments", {0, 0}, 0, make_list_reassignments},
      {47, "OffsetDelete", {0, 0}, k_never_flexible, make_offset_delete},
      {48, "DescribeClientQuotas", {0, 1}, 1, make_describe_quotas},
      {60, "DescribeCluster", {0, 1}, 0, make_describe_cluster},
      {61, "DescribeProducers", {0, 0}, 0, make_describe_producers},
      {65, "DescribeTransactions", {0, 0}, 0, make_describe_transactions},
      {66, "ListTransactions", {0, 0}, 0, make_list_transactions},
      {68, "ConsumerGroupHeartbeat", {0, 1}, 0, make_consumer_group_heartbeat},
  };
  return k_all;
}

}  // namespace cairn::net::kafka
