// How backups and copies reach the cluster.
#pragma once

#include "apps/backup/take/backup.hpp"
#include "apps/session/cluster_api.hpp"
#include "apps/session/context.hpp"
#include "net/client/cluster_link.hpp"

namespace cairn::cli {

/// Every call blocks. One thread at a time. Errors are those of cluster_link, unless stated.
class backup_link {
public:
  /// `global` must outlive this. `say` is called by the thread that writes.
  backup_link(const global_options& global, std::function<void(const std::string&)> say)
      : global_(global), say_(std::move(say)) {}

  /// The result refers to this. Its writes wait while uploads to a bucket make room on full disks.
  result<backup::cluster_access> connect();
  /// True if connect() has found no node.
  [[nodiscard]] bool is_unreachable() const { return unreachable_; }
  /// True if the leader's --history-target is this place, which has the history of the cluster
  /// `owner`. @pre connect() has succeeded.
  result<bool> keeps_history_in(const std::string& place, const std::string& owner);
  /// Which of rules, tokens and quotas the cluster has, as far as it tells.
  /// @pre connect() has succeeded.
  std::vector<std::string_view> unsaved_kinds();
  /// Sends a request that may be repeated to the leader, and returns the body of its answer.
  /// @pre connect() has succeeded.
  result<std::string> send(std::string_view method, const std::string& target,
                           std::string_view body, std::string_view type = "application/json",
                           net::field_list fields = {});
  /// Calls send(), with `suffix` after each target. It refers to this.
  [[nodiscard]] cluster_api api(const char* suffix = "");
  /// A setting of the cluster. Nothing: it cannot be read. @pre connect() has succeeded.
  std::optional<std::uint64_t> setting(std::string_view name) {
    return api("?consistency=linearizable").setting(name);
  }
  /// The HTTP status with which a node has refused the last request that failed. 0: none has.
  [[nodiscard]] int refusal() const;

private:
  struct history_view {
    std::string target;  // empty: none
    std::string trouble;
    std::uint64_t progress = 0;
  };

  result<std::string> ask(net::cluster_call call);
  result<history_view> history();
  result<v1::RoomForCopies> space_for_copies();
  result<copying::retention_use> retention(std::uint64_t wanted_bytes);
  result<copying::cluster_limits> limits();
  result<std::string> read(const read_request& request);
  status write(std::string_view page);

  const global_options& global_;
  const std::function<void(const std::string&)> say_;
  std::optional<net::cluster_link> link_;
  bool unreachable_ = false;
  bool has_waited_ = false;
  bucket_use bucket_ = bucket_use::needed;  // of the latest read
};

}  // namespace cairn::cli
