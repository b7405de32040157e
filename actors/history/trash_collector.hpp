// Deletes the objects that the committed state calls trash, when their grace has passed.
#pragma once

#include "actors/history/bucket_tenure.hpp"

namespace cairn::actors {

/// Members that lag, and reads that have begun, may still use a replaced pack for this long.
[[nodiscard]] std::uint64_t trash_grace_ms(const cluster_settings& settings);
/// See bucket_tenure. Above 0.
[[nodiscard]] std::uint64_t bucket_interval_ms(const cluster_settings& settings);

/// For one leader. Owner: one thread, which waits for the network. Nothing here is durable.
class trash_collector {
public:
  /// The references must outlive this.
  trash_collector(storage::env& env, const applied_streams& streams, owned_bucket& bucket,
                  bucket_tenure& tenure)
      : env_(env), streams_(streams), bucket_(bucket), tenure_(tenure) {}

  /// Deletes some objects, and returns the command that says so. Errors go to trouble().
  [[nodiscard]] std::optional<v1::HistoryCommand> collect(const cluster_settings& settings);
  /// Empty: none.
  [[nodiscard]] const std::string& trouble() const { return deleting_.trouble; }

private:
  struct due_object {
    std::uint64_t job = 0;
    std::string name;
    bool for_good = false;
  };

  [[nodiscard]] std::vector<due_object> find_due(const history_table& history,
                                                 const cluster_settings& settings) const;

  storage::env& env_;
  const applied_streams& streams_;
  owned_bucket& bucket_;
  bucket_tenure& tenure_;
  chore deleting_;
};

}  // namespace cairn::actors
