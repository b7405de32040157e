// A naive second implementation of Kafka's transactions, for the model.
#pragma once

#include "actors/raft/types.hpp"
#include "apps/sim/base/counters.hpp"
#include "apps/sim/model/stream_fates.hpp"
#include "proto/command.hpp"

#include <map>
#include <set>

namespace cairn::sim {

/// The only group for which transactions commit offsets. It has no members.
inline constexpr std::string_view k_transaction_group = "copier";

/// Pure.
class transaction_book {
public:
  struct content {
    std::uint64_t since_position = 0;
    unix_ms since_ms = 0;
    std::set<std::uint64_t> streams{};  ///< 0 stands for the group
    std::vector<std::pair<stream_fates*, std::uint64_t>> records{};
    std::map<std::uint64_t, std::int64_t> offsets{};  ///< by stream
  };
  struct producer {
    std::int64_t id = -1;
    std::int64_t epoch = -1;
    unix_ms timeout_ms = 0;
    std::optional<content> open{};
  };

  /// `body` is a v1::TransactionCommand at this position of the entry. `ids` are the streams.
  void apply(std::string_view body, const raft::entry& e, std::uint64_t position,
             const std::map<std::string, std::uint64_t>& ids);
  /// False: its transaction refuses the batch. Else it must be stored at `first`. `to` outlives
  /// the book.
  [[nodiscard]] bool take(const proto::command& batch, std::uint64_t stream_id, stream_fates& to,
                          std::uint64_t first);

  /// By transactional id.
  [[nodiscard]] const std::map<std::string, producer>& all() const { return producers_; }
  /// What the group has committed; -1: nothing.
  [[nodiscard]] std::int64_t offset_in(std::uint64_t stream_id) const;
  /// The most by which a timeout has come too early, in the log's time.
  [[nodiscard]] unix_ms hurried_ms() const { return hurried_ms_; }
  [[nodiscard]] const counters& counts() const { return counts_; }

private:
  [[nodiscard]] bool is_current(const producer& p, std::int64_t id, std::int64_t epoch);
  void end(producer& p, bool commits, std::uint64_t position);

  std::map<std::string, producer> producers_;
  std::map<std::uint64_t, std::int64_t> offsets_;
  unix_ms hurried_ms_ = 0;
  counters counts_;
};

}  // namespace cairn::sim
