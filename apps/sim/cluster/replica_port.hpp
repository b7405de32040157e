// The writes, barriers and requests that a node's replica still has to answer.
#pragma once

#include "actors/replica/replica.hpp"
#include "actors/requests/request_rules.hpp"

#include <map>
#include <set>

namespace cairn::sim {

class node;

/// Ends with the node's process, and its callbacks with it. It fails the run if anything is
/// answered twice. After a call, drive the replica.
class replica_port {
public:
  // Plain clients have low numbers.
  static constexpr actors::client_token k_operator = 1000;
  static constexpr actors::client_token k_readers = 1001;
  static constexpr actors::client_token k_consumers = 1002;
  static constexpr actors::client_token k_keeper = 1005;
  using write_done = std::function<void(const append_outcome&)>;
  using barrier_done = std::function<void(const actors::barrier_answer&)>;

  explicit replica_port(node& of);

  /// Applies a gateway's rules to an encoded write. After an error, the replica has not seen it,
  /// and `done` does not run.
  [[nodiscard]] status submit(actors::client_token client, const append_item& sent,
                              write_done done);
  /// For the node's own writes, which pass no gateway.
  void append(actors::client_token client, append_item item, write_done done);
  void barrier(actors::client_token client, request_id id, std::uint64_t deadline_ns,
               barrier_done done);
  void expect_answer(request_id request) { requests_.insert(request); }

  /// True if a write of this client has no outcome yet.
  [[nodiscard]] bool has_writes_of(actors::client_token client) const;

  void take(std::span<const actors::client_outcomes> writes,
            std::span<const actors::barrier_answer> barriers);
  void take(std::span<const actors::request_answer> answers);

private:
  using key = std::pair<actors::client_token, request_id>;

  node& node_;
  actors::request_rules rules_;
  std::multimap<key, write_done> writes_;  // an operator gives all its writes the id 0
  std::multimap<key, barrier_done> barriers_;
  std::set<request_id> requests_;
};

}  // namespace cairn::sim
