// DescribeGroups, ListGroups and DeleteGroups.
#include "net/kafka/api/names.hpp"
#include "net/kafka/api/table.hpp"
#include "storage/base/text.hpp"

#include <set>

namespace cairn::net::kafka {
namespace {

std::string name_of(v1::GroupState state) {
  constexpr std::array k_names{"Dead", "Empty", "PreparingRebalance", "CompletingRebalance",
                               "Stable"};
  return k_names.at(static_cast<std::size_t>(state));
}

v1::GroupCall describe_call(const std::string& group) {
  v1::GroupCall call;
  call.set_group(group);
  call.mutable_describe();
  return call;
}

struct describe_groups_request {
  std::vector<std::string> groups;
  bool wants_operations = false;
  void fields(auto& f) { f(groups)(wants_operations, since(3)); }
};

struct describe_groups_reply {
  struct member {
    std::string id;
    std::string client_id;
    std::string client_host;
    blob assignment;
    nullable_string instance{};
    blob metadata{};
    void fields(auto& f) {
      f(id)(instance, since(4))(client_id)(client_host)(metadata)(assignment);
    }
  };
  struct group {
    std::string id;
    error_code error{};
    std::string state{};
    std::string protocol_type{};
    std::string protocol{};
    std::vector<member> members{};
    std::int32_t operations = k_no_operations;
    void fields(auto& f) {
      f(error)(id)(state)(protocol_type)(protocol)(members)(operations, since(3));
    }
  };
  std::int32_t throttle_ms = 0;
  std::vector<group> groups;
  void fields(auto& f) { f(throttle_ms, since(1))(groups); }
};

class describe_groups_handler final
    : public typed_exchange<describe_groups_request, describe_groups_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    reply.groups.reserve(asked.groups.size());
    in_turns(0, asked.groups.size(), [this](std::size_t i) {
      const std::string& id = asked.groups[i];
      if (!seen_.insert(id).second) return;
      ask_coordinator(*this, describe_call(id),
                      [this, &to = add_to(reply.groups, {id})](auto error, const auto& answer) {
                        to.error = error;
                        if (to.error == error_code::none) take(answer, to);
                        if (asked.wants_operations)
                          to.operations = to.error == error_code::none ? k_group_operations : 0;
                      });
    });
  }

  static void take(const v1::GroupAnswer& answer, describe_groups_reply::group& to) {
    to.state = name_of(answer.state());
    to.protocol_type = answer.generation().protocol_type();
    to.protocol = answer.generation().protocol();
    to.members.reserve(static_cast<std::size_t>(answer.generation().members_size()));
    for (const v1::GroupMember& member : answer.generation().members()) {
      auto& one = add_to(to.members, {member.id(), member.client_id(), member.client_host(),
                                      blob{member.assignment()}});
      if (member.has_instance()) one.instance = member.instance();
      if (!member.protocols().empty()) one.metadata.bytes = member.protocols(0).metadata();
    }
  }

  std::set<std::string_view> seen_;
};

constexpr std::string_view k_group_type = "classic";

struct list_groups_request {
  std::vector<std::string> states;  // empty: all
  std::vector<std::string> types;   // likewise
  void fields(auto& f) { f(states, since(4))(types, since(5)); }
};

struct list_groups_reply {
  struct group {
    std::string id;
    std::string protocol_type;
    std::string state;
    void fields(auto& f) { f(id)(protocol_type)(state, since(4))(k_group_type, since(5)); }
  };
  std::int32_t throttle_ms = 0;
  error_code error{};
  std::vector<group> groups;
  void fields(auto& f) { f(throttle_ms, since(1))(error)(groups); }
};

/// The coordinator knows the groups that have members, and the log knows the others.
class list_groups_handler final : public typed_exchange<list_groups_request, list_groups_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    const auto is_ours = [](const std::string& type) { return iequals(type, k_group_type); };
    if (!asked.types.empty() && std::ranges::none_of(asked.types, is_ours)) return;
    for (const auto state :
         {v1::GROUP_EMPTY, v1::GROUP_PREPARING, v1::GROUP_COMPLETING, v1::GROUP_STABLE}) {
      const auto is_named = [&](const std::string& one) { return iequals(one, name_of(state)); };
      if (asked.states.empty() || std::ranges::any_of(asked.states, is_named))
        wanted_.insert(state);
    }
    v1::GroupCall call;
    call.mutable_list();
    ask_coordinator(*this, std::move(call), [this](error_code error, const auto& answer) {
      // Clients ask every broker, and add up the lists.
      if (error == static_cast<error_code>(v1::GROUP_NOT_COORDINATOR)) return;
      reply.error = error;
      if (error != error_code::none) return;
      for (const v1::GroupAnswer::Listed& one : answer.groups()) {
        live_.insert(one.id());
        if (who.may(action::read, proto::permission_of_group(one.id())))
          add(one.id(), one.protocol_type(), one.state());
      }
      add_stored({});
    });
  }

  void add_stored(const std::string& after) {
    const groups_query query{.wanted = groups_query::depth::names,
                             .page = {after, k_read_limit_max, visible_to(*this)},
                             .memory = memory()};
    read(query, after.empty(), [this](const outcome<groups_reply>& got) {
      const auto* const page = std::get_if<groups_reply>(&got);
      if (page == nullptr) {
        reply = {.error = error_code::no_coordinator, .groups = {}};
        return;
      }
      for (const v1::StoredGroup& one : page->kafka_groups->groups()) {
        if (!live_.contains(one.id()))
          add(one.id(), one.generation().protocol_type(), v1::GROUP_EMPTY);
      }
      if (!page->kafka_groups->next().empty()) add_stored(page->kafka_groups->next());
    });
  }

  void add(const std::string& id, const std::string& protocol_type, v1::GroupState state) {
    if (wanted_.contains(state)) reply.groups.push_back({id, protocol_type, name_of(state)});
  }

  std::set<v1::GroupState> wanted_;
  std::set<std::string> live_;
};

struct delete_groups_request {
  std::vector<std::string> groups;
  void fields(auto& f) { f(groups); }
};

struct delete_groups_reply {
  struct group {
    std::string id;
    error_code error{};
    void fields(auto& f) { f(id)(error); }
  };
  std::int32_t throttle_ms = 0;
  std::vector<group> groups;
  void fields(auto& f) { f(throttle_ms)(groups); }
};

class delete_groups_handler final
    : public typed_exchange<delete_groups_request, delete_groups_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    reply.groups.reserve(asked.groups.size());
    in_turns(0, asked.groups.size(), [this](std::size_t i) {
      const std::string& id = asked.groups[i];
      if (!seen_.insert(id).second) return;
      // The log does not know the members of a group before their first rebalance has ended.
      ask_coordinator(*this, describe_call(id),
                      [this, &to = add_to(reply.groups, {id})](auto error, const auto& answer) {
                        const bool has_members = !answer.generation().members().empty();
                        to.error = has_members ? error_code::group_not_empty : error;
                        if (to.error == error_code::none) remove(to);
                      });
    });
  }

  void remove(delete_groups_reply::group& to) {
    who.audit("the request deletes the group " + proto::cursor_of_group(to.id));
    v1::KafkaCommand c;
    c.mutable_remove_group()->set_group(to.id);
    send_command(*this, c, 0, [&to](const outcome<v1::KafkaAnswer>& got) {
      const auto* const answer = std::get_if<v1::KafkaAnswer>(&got);
      to.error = answer != nullptr ? static_cast<error_code>(answer->error())
                                   : of_group(std::get<failure>(got));
    });
  }

  std::set<std::string_view> seen_;
};

}  // namespace

std::unique_ptr<exchange> make_describe_groups(session& owner) {
  return std::make_unique<describe_groups_handler>(owner);
}

std::unique_ptr<exchange> make_list_groups(session& owner) {
  return std::make_unique<list_groups_handler>(owner);
}

std::unique_ptr<exchange> make_delete_groups(session& owner) {
  return std::make_unique<delete_groups_handler>(owner);
}

}  // namespace cairn::net::kafka
