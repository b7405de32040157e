// Calls about what Cairn does not have: ACLs, quotas, reassignments and the new group protocol.
// They get the answers of a Kafka cluster that has none.
#include "net/kafka/api/names.hpp"
#include "net/kafka/api/table.hpp"

namespace cairn::net::kafka {
namespace {

using empty_list = std::vector<std::int8_t>;

/// An ACL, or a filter for ACLs.
struct acl_entry {
  std::int8_t ignored = 0;
  nullable_string text;
  void fields(auto& f) { f(ignored)(text)(ignored, since(1))(text)(text)(ignored)(ignored); }
};

struct acl_entries {
  std::vector<acl_entry> all;
  void fields(auto& f) { f(all); }
};

template <bool HasList>
struct acl_refusal {
  error_code error = error_code::security_disabled;
  std::string_view message = "Cairn has no ACLs; permissions are in its policy file";
  empty_list matches;
  void fields(auto& f) {
    f(error)(message);
    if (HasList) f(matches);
  }
};

struct describe_acls_reply {
  std::int32_t throttle_ms = 0;
  acl_refusal<true> refused;
  void fields(auto& f) { refused.fields(f(throttle_ms)); }
};

template <bool Deletes>
struct change_acls_reply {
  std::int32_t throttle_ms = 0;
  std::vector<acl_refusal<Deletes>> results;
  void fields(auto& f) { f(throttle_ms)(results); }
};

struct list_reassignments_request {
  std::int32_t timeout_ms = 0;
  std::vector<topic_of<std::int32_t>> topics;
  void fields(auto& f) { f(timeout_ms)(topics); }
};

struct describe_quotas_request {
  struct component {
    std::string entity;
    std::int8_t match = 0;
    nullable_string name;
    void fields(auto& f) { f(entity)(match)(name); }
  };
  std::vector<component> components;
  bool is_strict = false;
  void fields(auto& f) { f(components)(is_strict); }
};

struct empty_list_reply {
  std::int32_t throttle_ms = 0;
  refusal refused;
  empty_list entries;
  void fields(auto& f) { f(throttle_ms)(refused.code)(refused.message)(entries); }
};

struct new_heartbeat_request {
  struct owned_topic {
    uuid id{};
    std::vector<std::int32_t> partitions;
    void fields(auto& f) { f(id)(partitions); }
  };
  std::string group;
  std::string member;
  std::int32_t epoch = 0;
  nullable_string instance;
  nullable_string rack;
  std::int32_t rebalance_timeout_ms = 0;
  std::optional<std::vector<std::string>> topics;
  nullable_string pattern;
  nullable_string assignor;
  std::optional<std::vector<owned_topic>> owned;
  void fields(auto& f) {
    f(group)(member)(epoch)(instance)(rack)(rebalance_timeout_ms)(topics)(pattern, since(1));
    f(assignor)(owned);
  }
};

/// If the call were not offered, librdkafka would wait for ever, without an error.
struct new_heartbeat_refusal {
  std::int32_t throttle_ms = 0;
  error_code error = error_code::unsupported_version;
  std::string_view message =
      "Cairn has only the classic group protocol; set group.protocol=classic";
  nullable_string member;
  std::int32_t epoch = 0;
  std::int32_t interval_ms = 0;
  std::int8_t no_assignment = -1;
  void fields(auto& f) {
    f(throttle_ms)(error)(message)(member)(epoch)(interval_ms)(no_assignment);
  }
};

template <class Request, class Reply>
class fixed_answer final : public typed_exchange<Request, Reply> {
public:
  using typed_exchange<Request, Reply>::typed_exchange;

private:
  void start() override {
    if constexpr (std::is_same_v<Request, acl_entries>)
      this->reply.results.resize(this->asked.all.size());
  }
};

}  // namespace

std::unique_ptr<exchange> make_describe_acls(session& owner) {
  return std::make_unique<fixed_answer<acl_entry, describe_acls_reply>>(owner);
}

std::unique_ptr<exchange> make_create_acls(session& owner) {
  return std::make_unique<fixed_answer<acl_entries, change_acls_reply<false>>>(owner);
}

std::unique_ptr<exchange> make_delete_acls(session& owner) {
  return std::make_unique<fixed_answer<acl_entries, change_acls_reply<true>>>(owner);
}

std::unique_ptr<exchange> make_list_reassignments(session& owner) {
  return std::make_unique<fixed_answer<list_reassignments_request, empty_list_reply>>(owner);
}

std::unique_ptr<exchange> make_describe_quotas(session& owner) {
  return std::make_unique<fixed_answer<describe_quotas_request, empty_list_reply>>(owner);
}

std::unique_ptr<exchange> make_consumer_group_heartbeat(session& owner) {
  return std::make_unique<fixed_answer<new_heartbeat_request, new_heartbeat_refusal>>(owner);
}

}  // namespace cairn::net::kafka
