# Membership rules, without actors: who may join, and how a change is planned.
cairn_library(cluster KIND cold
  SRCS roster.cpp
  DEPS cairn::raft cairn::proto)

# JoinActor runs until a node is a member, ClusterActor from then on. MembershipActor detects failed
# members.
cairn_library(cluster_actors KIND cold
  SRCS
    cluster_actor.cpp
    cluster_changes.cpp
    cluster_upgrade.cpp
    join_actor.cpp
    membership_actor.cpp
    peer_requests.cpp
  DEPS cairn::actors cairn::cluster cairn::swim cairn::wire
  PCH <caf/event_based_actor.hpp> <caf/stateful_actor.hpp> <caf/response_promise.hpp>
      <fmt/format.h> <map> <string> <vector>)
