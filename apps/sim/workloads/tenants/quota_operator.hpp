// An operator who sets quotas near what their prefixes use, and lifts them after the faults.
#pragma once

#include "apps/sim/cluster/page_reader.hpp"
#include "apps/sim/model/truth.hpp"
#include "apps/sim/workloads/tenants/usage_book.hpp"

namespace cairn::sim {

struct quota_counts {
  std::uint64_t refusals = 0;
  std::uint64_t exact_figures = 0;  ///< of usage above 0, where the model allows only one value
};

/// A node's log when a client called it.
struct log_end {
  raft::log_position last{};
  record_offset next_position{};
};

/// It uses the machines' consumer_port, and must outlive them. Its checks fail the run.
class quota_operator {
public:
  /// Starts it. `records` outlives it. @pre nothing is committed yet.
  quota_operator(std::uint64_t seed, operator_surroundings around, const model& records);
  quota_operator(quota_operator&&) = delete;

  /// The next committed entry.
  void apply(const raft::entry& e);
  /// Of any write. A refusal must name a quota that was set, and is used up.
  void saw_outcome(const append_outcome& outcome);
  /// A quota has refused an attempt to append `value`. The node is still in the term of `called`.
  void saw_refusal(std::uint64_t value, const log_end& called) {
    refused_.emplace_back(value, called);
  }

  // After the faults.
  /// None of those values was in the node's log, because such a retry must get its receipt.
  void check_refusals(const truth& log) const;
  /// How its quotas and its usage differ from the model; empty: they do not.
  /// @pre it has applied all.
  [[nodiscard]] std::string compare(const machine& m);

  [[nodiscard]] const quota_counts& counts() const { return counts_; }

private:
  void change();
  void lift_after(std::uint64_t delay_ms);
  void send(const std::string& prefix, std::optional<std::uint64_t> bytes_max) const;

  testing::sim_random random_;
  operator_surroundings world_;
  page_reader turns_;
  const model& model_;
  usage_book usage_;
  std::map<std::string, std::uint64_t> limits_;  // by prefix
  std::set<std::pair<std::string, std::uint64_t>> past_limits_;
  std::vector<std::pair<std::uint64_t, log_end>> refused_;
  quota_counts counts_;
};

}  // namespace cairn::sim
