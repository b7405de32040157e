# What a cluster's life is made of, without actors: who may join, and what a change looks like.
cairn_library(cluster
  SRCS roster.cpp
  DEPS cairn::raft cairn::proto)

# The actors: JoinActor until a node is a member, ClusterActor from then on, and MembershipActor, which
# knows who answers.
cairn_library(cluster_actors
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
