// JoinGroup, SyncGroup, Heartbeat and LeaveGroup. The coordinator (actors/groups) has the rules.
#include "net/kafka/api/names.hpp"
#include "net/kafka/api/table.hpp"

namespace cairn::net::kafka {
namespace {

/// Longer than the coordinator lets a rebalance take.
constexpr std::chrono::minutes k_rebalance_wait{31};

/// The first fields of SyncGroup and Heartbeat.
struct member_of_generation {
  std::string group;
  std::int32_t generation = -1;
  std::string member;
  nullable_string instance;
  void fields(auto& f) { f(group)(generation)(member)(instance, since(3)); }

  [[nodiscard]] v1::GroupCall call() const {
    v1::GroupCall made;
    made.set_group(group);
    made.set_generation(generation);
    made.set_member(member);
    if (instance) made.set_instance(*instance);
    return made;
  }
};

/// A protocol with its metadata, or a member with its assignment.
struct named_blob {
  std::string name;
  blob data;
  void fields(auto& f) { f(name)(data); }
};

struct join_request {
  std::string group;
  std::int32_t session_timeout_ms = 0;
  std::int32_t rebalance_timeout_ms = -1;
  std::string member;
  nullable_string instance;
  std::string protocol_type;
  std::vector<named_blob> protocols;
  nullable_string reason;
  void fields(auto& f) {
    f(group)(session_timeout_ms)(rebalance_timeout_ms, since(1))(member)(instance, since(5));
    f(protocol_type)(protocols)(reason, since(8));
  }
};

struct join_reply {
  struct joined {
    std::string id;
    nullable_string instance{};
    blob metadata{};
    void fields(auto& f) { f(id)(instance, since(5))(metadata); }
  };
  std::int32_t throttle_ms = 0;
  error_code error{};
  std::int32_t generation = -1;
  nullable_string protocol_type;
  std::string protocol;
  std::string leader;
  bool skips_assignment = false;
  std::string member;
  std::vector<joined> members;
  void fields(auto& f) {
    f(throttle_ms, since(2))(error)(generation)(protocol_type, since(7))(protocol)(leader);
    f(skips_assignment, since(9))(member)(members);
  }
};

class join_handler final : public typed_exchange<join_request, join_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    v1::GroupCall call;
    call.set_group(asked.group);
    v1::GroupCall::Join& join = *call.mutable_join();
    join.set_protocol_type(asked.protocol_type);
    join.set_needs_id(version >= 4);
    join.set_can_skip(version >= 9);
    v1::GroupMember& member = *join.mutable_member();
    member.set_id(asked.member);
    if (asked.instance) member.set_instance(*asked.instance);
    member.set_client_id(client_id);
    member.set_client_host('/' + client.address());
    member.set_session_timeout_ms(asked.session_timeout_ms);
    member.set_rebalance_timeout_ms(asked.rebalance_timeout_ms);
    for (named_blob& one : std::exchange(asked.protocols, {})) {
      v1::GroupProtocol& protocol = *member.add_protocols();
      protocol.set_name(std::move(one.name));
      protocol.set_metadata(std::move(one.data.bytes));
    }
    ask_coordinator(
        *this, std::move(call), [this](auto error, const auto& answer) { take(error, answer); },
        k_rebalance_wait);
  }

  void take(error_code error, const v1::GroupAnswer& answer) {
    reply.error = error;
    reply.member = answer.member().empty() ? asked.member : answer.member();
    if (error != error_code::none) return;
    const v1::Generation& generation = answer.generation();
    reply.generation = generation.number();
    reply.protocol_type = generation.protocol_type();
    reply.protocol = generation.protocol();
    reply.leader = generation.leader();
    reply.skips_assignment = answer.skips_assignment();
    reply.members.reserve(static_cast<std::size_t>(generation.members_size()));
    for (const v1::GroupMember& member : generation.members()) {
      join_reply::joined& one = add_to(reply.members, {member.id()});
      if (member.has_instance()) one.instance = member.instance();
      if (!member.protocols().empty()) one.metadata.bytes = member.protocols(0).metadata();
    }
  }
};

struct sync_request {
  member_of_generation from;
  nullable_string protocol_type;
  nullable_string protocol;
  std::vector<named_blob> assignments;
  void fields(auto& f) {
    from.fields(f);
    f(protocol_type, since(5))(protocol, since(5))(assignments);
  }
};

struct sync_reply {
  std::int32_t throttle_ms = 0;
  error_code error{};
  nullable_string protocol_type;
  nullable_string protocol;
  blob assignment;
  void fields(auto& f) {
    f(throttle_ms, since(1))(error)(protocol_type, since(5))(protocol, since(5))(assignment);
  }
};

class sync_handler final : public typed_exchange<sync_request, sync_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    v1::GroupCall call = asked.from.call();
    v1::GroupCall::Sync& sync = *call.mutable_sync();
    if (asked.protocol_type) sync.set_protocol_type(*asked.protocol_type);
    if (asked.protocol) sync.set_protocol(*asked.protocol);
    for (named_blob& one : std::exchange(asked.assignments, {})) {
      v1::GroupMember& member = *sync.add_assignments();
      member.set_id(std::move(one.name));
      member.set_assignment(std::move(one.data.bytes));
    }
    const auto take = [this](error_code error, const v1::GroupAnswer& answer) {
      reply.error = error;
      if (error != error_code::none) return;
      reply.protocol_type = answer.generation().protocol_type();
      reply.protocol = answer.generation().protocol();
      reply.assignment.bytes = answer.assignment();
    };
    ask_coordinator(*this, std::move(call), take, k_rebalance_wait);
  }
};

struct heartbeat_reply {
  std::int32_t throttle_ms = 0;
  error_code error{};
  void fields(auto& f) { f(throttle_ms, since(1))(error); }
};

class heartbeat_handler final : public typed_exchange<member_of_generation, heartbeat_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    v1::GroupCall call = asked.call();
    call.mutable_heartbeat();
    ask_coordinator(*this, std::move(call),
                    [this](error_code error, const auto&) { reply.error = error; });
  }
};

struct leave_request {
  struct leaving {
    std::string id;
    nullable_string instance{};
    nullable_string reason{};
    void fields(auto& f) { f(id)(instance)(reason, since(5)); }
  };
  std::string group;
  std::string member;
  std::vector<leaving> members;
  void fields(auto& f) { f(group)(member, until(2))(members, since(3)); }
};

struct leave_reply {
  struct left {
    std::string id;
    nullable_string instance;
    error_code error{};
    void fields(auto& f) { f(id)(instance)(error); }
  };
  std::int32_t throttle_ms = 0;
  error_code error{};
  std::vector<left> members;
  void fields(auto& f) { f(throttle_ms, since(1))(error)(members, since(3)); }
};

class leave_handler final : public typed_exchange<leave_request, leave_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    const bool is_single = version < 3;
    if (is_single) asked.members.push_back({asked.member});
    v1::GroupCall call;
    call.set_group(asked.group);
    v1::GroupCall::Leave& leave = *call.mutable_leave();
    for (const leave_request::leaving& one : asked.members) {
      v1::GroupMember& member = *leave.add_members();
      member.set_id(one.id);
      if (one.instance) member.set_instance(*one.instance);
    }
    ask_coordinator(*this, std::move(call), [=, this](error_code error, const auto& answer) {
      reply.error = error;
      for (int i = 0; i < answer.left_size() && error == error_code::none; ++i) {
        const leave_request::leaving& one = asked.members.at(static_cast<std::size_t>(i));
        reply.members.push_back({one.id, one.instance, static_cast<error_code>(answer.left(i))});
        if (is_single) reply.error = reply.members.back().error;
      }
    });
  }
};

}  // namespace

std::unique_ptr<exchange> make_join_group(session& owner) {
  return std::make_unique<join_handler>(owner);
}

std::unique_ptr<exchange> make_sync_group(session& owner) {
  return std::make_unique<sync_handler>(owner);
}

std::unique_ptr<exchange> make_heartbeat(session& owner) {
  return std::make_unique<heartbeat_handler>(owner);
}

std::unique_ptr<exchange> make_leave_group(session& owner) {
  return std::make_unique<leave_handler>(owner);
}

}  // namespace cairn::net::kafka
