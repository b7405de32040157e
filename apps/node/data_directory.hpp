#pragma once
// A node's data directory: its lock, and the node and cluster that it belongs to.
//
//   DIR/lock             held while a node runs
//   DIR/meta.toml        node id and data id; for members also cluster id, number and version
//   DIR/ports.json       where the running node listens; ports.json.next reserves space for it
//   DIR/retired          why the node is retired, if it is
//   DIR/logs/default/    the log (storage)

#include "proto/cluster_version.hpp"
#include "storage/base/result.hpp"
#include "storage/files/env.hpp"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace cairn::apps {

/// The node and cluster that a data directory belongs to.
struct node_identity {
  std::string node_id;
  std::string data_id;       ///< 32 random hexadecimal digits, unique to this directory
  std::string cluster_id;    ///< 32 hexadecimal digits; empty until the node is a member
  std::uint64_t number = 0;  ///< the node's number in Raft; 0 until it is a member
  /// The log may still be empty. Once false, an empty log means data loss, and the node must not
  /// continue under its number, because it has forgotten entries that it acknowledged.
  bool fresh = true;
  /// The highest cluster version that this node has seen committed.
  std::uint32_t cluster_version = proto::k_cluster_version_first;
  /// `cluster_id` comes from begin_recovery(), and the log may still name the old members.
  bool recovering = false;
  /// The cluster id before the latest recovery; empty: there was none.
  std::string recovered_from{};
  /// The latest 16 clusters that `recover --replace` has declared gone; the oldest first.
  std::vector<std::string> replaced_clusters{};

  /// Its last recovery had --replace.
  [[nodiscard]] bool replaces() const {
    return std::ranges::count(replaced_clusters, recovered_from) > 0;
  }

  [[nodiscard]] bool is_member() const { return number != 0; }
  bool operator==(const node_identity&) const = default;
};

/// What to do if the directory does not belong to a cluster yet.
enum class first_start : std::uint8_t {
  alone,      ///< if empty, create a cluster; otherwise keep waiting to join
  bootstrap,  ///< create a cluster with a random id
  join,       ///< wait for bind()
};

/// Where the node listens; empty: it does not listen on that port.
struct listening_ports {
  std::string http;
  std::string grpc;
  std::string peer;
  std::uint64_t process_id = 0;
  std::string kafka{};  ///< the first listener
  std::string tls{};    ///< a JSON object with the files for a health check; empty without TLS
};

class data_directory {
public:
  /// Creates the directory if missing, locks it, and reads its identity or durably writes a new
  /// one; an existing identity overrides `how`. locked: in use by another process;
  /// invalid_argument: it belongs to another node; corruption: meta.toml is damaged; io_error,
  /// disk_full; unsupported: its cluster version is above `version_max`, which new clusters get.
  [[nodiscard]] static result<data_directory> open(
      storage::env& env, const std::string& path, const std::string& node_id, first_start how,
      std::uint32_t version_max = proto::k_cluster_version_max);
  /// The same for the existing directory of any node. not_found: there is none. unsupported: it
  /// must be migrated first.
  [[nodiscard]] static result<data_directory> open_existing(storage::env& env,
                                                            const std::string& path);

  /// Records that the node is now member `number` of a cluster. Durable on return.
  /// @pre not a member yet. io_error, disk_full.
  [[nodiscard]] status bind(const std::string& cluster_id, std::uint64_t number);

  /// Records the cluster version if it is higher, so that older programs refuse the directory.
  /// Durable on return. io_error, disk_full.
  [[nodiscard]] status raise_version(std::uint32_t version);

  /// Moves the node to a new cluster id, in one atomic and durable step. `replaces`: the old
  /// cluster is gone for good. io_error, disk_full.
  [[nodiscard]] status begin_recovery(bool replaces = false);
  /// Adds `recovered_from` to the replaced clusters. Durable on return; idempotent.
  /// @pre it is not empty. io_error, disk_full.
  [[nodiscard]] status replace_old_cluster();

  /// Records that the log is no longer empty and belongs to this cluster. Durable on return;
  /// idempotent. io_error, disk_full.
  [[nodiscard]] status log_begun();

  [[nodiscard]] const node_identity& identity() const { return identity_; }
  [[nodiscard]] std::string log_path(const std::string& log) const {
    return path_ + "/logs/" + log;
  }
  [[nodiscard]] const std::string& path() const { return path_; }

  /// Replaces ports.json, using the space reserved by ports.json.next if the disk is full. Not
  /// synced, because it is obsolete after a crash. disk_full: no space was reserved; io_error.
  [[nodiscard]] status write_ports(const listening_ports& ports) const;
  /// Deletes ports.json: the node has stopped listening.
  void remove_ports() const;

private:
  data_directory(storage::env& env, std::string path, std::unique_ptr<storage::directory_lock> lock,
                 node_identity identity);

  [[nodiscard]] status update(node_identity next);

  storage::env* env_;
  std::string path_;
  std::unique_ptr<storage::directory_lock> lock_;
  node_identity identity_;
};

}  // namespace cairn::apps
