#pragma once
// Members and configurations of the cluster "c".

#include "actors/raft/configuration.hpp"
#include "proto/cluster_context.hpp"

#include <fmt/format.h>
#include <vector>

namespace cairn::testing {

/// The node "n1" for number 1, and so on.
[[nodiscard]] inline proto::cluster_member member_of(std::uint64_t number) {
  proto::cluster_member member;
  member.number = number;
  member.node_id = fmt::format("n{}", number);
  member.data_id = fmt::format("d{}", number);
  member.peer = fmt::format("n{}:1", number);
  member.http = fmt::format("n{}:80", number);
  return member;
}

/// A node that has no number yet.
[[nodiscard]] inline proto::cluster_member newcomer(const std::string& id,
                                                    const std::string& data_id = "") {
  proto::cluster_member member;
  member.node_id = id;
  member.data_id = data_id.empty() ? "data-" + id : data_id;
  member.peer = id + ":1";
  member.http = id + ":80";
  return member;
}

/// These members as voters, with their names.
[[nodiscard]] inline raft::configuration voters_of(const std::vector<std::uint64_t>& numbers) {
  raft::configuration config;
  proto::cluster_context context;
  context.cluster_id = "c";
  context.next_number = 10;
  for (const std::uint64_t number : numbers) {
    config.voters.emplace_back(number);
    context.members.push_back(member_of(number));
  }
  config.context = proto::encode(context);
  return config;
}

}  // namespace cairn::testing
