#pragma once
// Cluster versions say what nodes may write and send; UPGRADING.md lists them. A cluster's
// version is part of its configuration, so it rises by a log entry.

#include <cstdint>

namespace cairn::proto {

/// Also assumed where a hello, a configuration or a data directory names none.
inline constexpr std::uint32_t k_cluster_version_first = 1;
/// Allows the log commands that restore a backup.
inline constexpr std::uint32_t k_cluster_version_restore = 2;
/// The first version with other rules for applying entries; see stream_state::rules().
inline constexpr std::uint32_t k_cluster_version_safeguards = 3;
/// Allows subscriptions, and cursors on the whole log.
inline constexpr std::uint32_t k_cluster_version_consumers = 4;
/// Allows what Kafka clients write: topics, groups, their producers, and new fields in records.
inline constexpr std::uint32_t k_cluster_version_kafka = 5;
/// Allows compressed segments, reports about erasure between members, and history in a bucket.
inline constexpr std::uint32_t k_cluster_version_history = 6;
/// Nothing is deleted on one node's word: cluster settings, spared topics, catalogs in the bucket.
inline constexpr std::uint32_t k_cluster_version_settings = 7;
/// Seek, redrive, delays and webhook headers; suspect records run alone.
inline constexpr std::uint32_t k_cluster_version_redelivery = 8;
/// One prefix selects all partitions of a topic.
inline constexpr std::uint32_t k_cluster_version_whole_topics = 8;
/// A command can spare the cursors that Kafka groups have committed.
inline constexpr std::uint32_t k_cluster_version_group_cursors = 8;
/// Allows gaps in streams, compaction by key, and transactions.
inline constexpr std::uint32_t k_cluster_version_gaps = 9;
/// Large appends are stored as several runs.
inline constexpr std::uint32_t k_cluster_version_pieces = 10;
/// New members, backups and recoveries have whole transactions; one stream holds up no round.
inline constexpr std::uint32_t k_cluster_version_whole_copies = 11;
/// Removals can be undone; retention counts no dead records; more conditions.
inline constexpr std::uint32_t k_cluster_version_undo = 12;
/// Allows rules, tokens and quotas in the cluster, and standbys.
inline constexpr std::uint32_t k_cluster_version_access = 13;
/// Leases span gaps; new forms of a node's own files.
inline constexpr std::uint32_t k_cluster_version_scale = 14;
/// Copies of a disk retire; an undo holds its rows; leases span gaps only where that was asked for.
inline constexpr std::uint32_t k_cluster_version_one_history = 15;
/// Kafka fetches have the codec that their topic names.
inline constexpr std::uint32_t k_cluster_version_fetch_codecs = 16;
/// A restore can add rules and tokens; each deletion is a removal; routine trims end first.
inline constexpr std::uint32_t k_cluster_version_replace = 17;
/// Allows breaks and merges; places return with an undo; catalogs show where two logs have forked.
inline constexpr std::uint32_t k_cluster_version_breaks = 18;
/// After a disaster, a result is proven or refused: takeovers, saved positions, a standby's tail.
inline constexpr std::uint32_t k_cluster_version_proofs = 19;
/// Removals become final when the state needs their memory.
inline constexpr std::uint32_t k_cluster_version_memory = 20;
/// This program supports all versions up to this one.
inline constexpr std::uint32_t k_cluster_version_max = 20;

}  // namespace cairn::proto
