// DescribeConfigs, AlterConfigs and IncrementalAlterConfigs.
#include "net/kafka/api/configs.hpp"

#include "net/kafka/api/table.hpp"

namespace cairn::net::kafka {
namespace {

constexpr std::int8_t k_topic_resource = 2;
constexpr std::int8_t k_broker_resource = 4;

struct describe_configs_request {
  struct resource {
    std::int8_t type = 0;
    std::string name;
    std::vector<std::string> keys;  // empty: all
    void fields(auto& f) { f(type)(name)(keys); }
  };
  std::vector<resource> resources;
  bool wants_synonyms = false;
  bool wants_texts = false;
  void fields(auto& f) { f(resources)(wants_synonyms, since(1))(wants_texts, since(3)); }
};

struct describe_configs_reply {
  struct synonym {
    shown_setting* of = nullptr;
    void fields(auto& f) { f(of->name)(of->value)(of->source); }
  };
  struct setting : shown_setting {
    bool has_synonym = false;
    void fields(auto& f) {
      bool is_usual = source == k_usual;
      // Tools read where a value comes from in this list.
      std::vector<synonym> synonyms(has_synonym ? 1 : 0, {this});
      nullable_string text;
      f(name)(value)(is_read_only)(is_usual, until(0))(source, since(1))(is_secret);
      f(synonyms, since(1))(type, since(3))(text, since(3));
    }
  };
  struct resource {
    std::int8_t type = 0;
    std::string name;
    refusal refused{};
    std::vector<setting> settings{};
    void fields(auto& f) { f(refused.code)(refused.message)(type)(name)(settings); }
  };
  std::int32_t throttle_ms = 0;
  std::vector<resource> resources;
  void fields(auto& f) { f(throttle_ms)(resources); }
};

class describe_configs_handler final
    : public typed_exchange<describe_configs_request, describe_configs_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    catch_up(k_leader_patience, [this](const std::optional<failure>& failed) {
      reply.resources.reserve(asked.resources.size());
      in_turns(0, asked.resources.size(), [this, failed](std::size_t i) {
        const describe_configs_request::resource& wanted = asked.resources[i];
        auto& answer = add_to(reply.resources, {wanted.type, wanted.name});
        for (shown_setting& one : find(wanted, failed, answer.refused)) {
          if (wanted.keys.empty() || std::ranges::count(wanted.keys, one.name) > 0)
            answer.settings.push_back({std::move(one), asked.wants_synonyms});
        }
      });
    });
  }

  std::vector<shown_setting> find(const describe_configs_request::resource& wanted,
                                  const std::optional<failure>& behind, refusal& refused) {
    if (wanted.type == k_broker_resource)
      return wanted.name.empty() ? decltype(of_node())() : of_node();
    refused = wanted.type == k_topic_resource
                  ? check_topic_visible(*this, wanted.name)
                  : refusal{error_code::invalid_request, "only topics and brokers have settings"};
    if (!refused && behind) refused = {error_code::timed_out, behind->detail};
    if (refused) return {};
    if (const auto topic = find_topic(*this, wanted.name))
      return show_settings(*this, topic->stream, topic_settings(*topic));
    refused = missing_topic(wanted.name);
    return {};
  }

  /// What tools look at before they create topics.
  [[nodiscard]] std::vector<shown_setting> of_node() const {
    using type = known_setting::type;
    const auto fixed = [](const char* name, const auto& value, type kind = type::number) {
      return shown_setting{name, fmt::to_string(value), shown_setting::k_of_broker, kind, true};
    };
    const std::size_t voters = cluster_facts(*this).replicas.size();
    return {fixed("auto.create.topics.enable", settings().auto_create, type::boolean),
            fixed("default.replication.factor", voters),
            fixed("delete.topic.enable", true, type::boolean),
            fixed("log.cleanup.policy", "delete", type::list),
            fixed("log.message.timestamp.type", "CreateTime", type::text),
            fixed("message.max.bytes", node().max_record_bytes({})),
            fixed("num.partitions", settings().partitions),
            fixed("offsets.retention.minutes", proto::k_group_idle_ms / 60'000)};
  }
};

template <bool Incremental>
struct alter_configs_request {
  struct setting {
    enum class operation : std::int8_t { set, remove, append, subtract };
    std::string name;
    operation what = operation::set;
    nullable_string value;
    void fields(auto& f) {
      f(name);
      if (Incremental) f(what);
      f(value);
    }
  };
  struct resource {
    std::int8_t type = 0;
    std::string name;
    std::vector<setting> settings;
    void fields(auto& f) { f(type)(name)(settings); }
  };
  std::vector<resource> resources;
  bool only_checks = false;
  void fields(auto& f) { f(resources)(only_checks); }
};

struct alter_configs_reply {
  struct resource {
    std::int8_t type = 0;
    std::string name;
    refusal refused{};
    void fields(auto& f) { f(refused.code)(refused.message)(type)(name); }
  };
  std::int32_t throttle_ms = 0;
  std::vector<resource> resources;
  void fields(auto& f) { f(throttle_ms)(resources); }
};

/// Without `Incremental`, the settings that a request does not name go back to their usual values.
template <bool Incremental>
class alter_configs_handler final
    : public typed_exchange<alter_configs_request<Incremental>, alter_configs_reply> {
public:
  using request = alter_configs_request<Incremental>;
  using typed_exchange<request, alter_configs_reply>::typed_exchange;

private:
  void start() override {
    this->catch_up(k_leader_patience, [this](const std::optional<failure>& failed) {
      this->reply.resources.reserve(this->asked.resources.size());
      const auto key_of = [](const auto& one) { return std::pair(one.type, one.name); };
      const auto repeated = repeated_in(this->asked.resources, key_of);
      for (const auto& wanted : this->asked.resources) {
        refusal& result = add_to(this->reply.resources, {wanted.type, wanted.name}).refused;
        result = wanted.type == k_topic_resource
                     ? check_topic(*this, wanted.name, action::manage)
                     : refusal{error_code::invalid_request,
                               "only the settings of topics can be changed; nodes have flags"};
        if (repeated.contains(key_of(wanted))) result = named_twice("the resource");
        if (!repeated_in(wanted.settings, &request::setting::name).empty())
          result = named_twice("a setting");
        if (!result) result = unless_caught_up(failed);
        if (!result) alter(wanted, result);
        if (wanted.type == k_topic_resource && !this->asked.only_checks)
          audit_refusal(*this, proto::stream_of_topic(wanted.name), "configure", result);
      }
    });
  }

  void alter(const typename request::resource& wanted, refusal& result) {
    const auto topic = find_topic(*this, wanted.name);
    if (!topic) {
      result = missing_topic(wanted.name);
      return;
    }
    topic_settings settings = Incremental ? topic_settings(*topic) : topic_settings();
    for (const auto& one : wanted.settings) {
      result = apply(one, settings);
      if (result) return;
    }
    if (!Incremental) settings.replaces(topic_settings(*topic));
    result = settings.check();
    if (!result) result = budget_.take(topic->partitions);
    if (!result && !this->asked.only_checks) change_topic(*this, *topic, settings, 0, 0, result);
  }

  static refusal apply(const typename request::setting& one, topic_settings& to) {
    using operation = typename request::setting::operation;
    if (one.what == operation::remove) return to.set(one.name, std::nullopt);
    if (one.what == operation::set && (one.value || !Incremental))
      return to.set(one.name, one.value);
    if (one.value && (one.what == operation::append || one.what == operation::subtract))
      return to.change_list(one.name, *one.value, one.what == operation::append);
    return {error_code::invalid_request, "a config change has no value, or an unknown operation"};
  }

  partition_budget budget_;
};

}  // namespace

std::vector<shown_setting> show_settings(const exchange& x, const std::string& stream,
                                         const topic_settings& own) {
  std::vector<shown_setting> all;
  all.reserve(known_settings().size());
  for (const known_setting& known : known_settings()) {
    shown_setting& one = add_to(all, {std::string(known.name), std::string(known.usual),
                                      shown_setting::k_usual, known.kind});
    if (const std::string* const value = own.find(known.name)) {
      one.value = *value;
      one.source = shown_setting::k_of_topic;
    } else if (known.name == "max.message.bytes") {
      one.value = std::to_string(x.node().max_record_bytes(stream));
    }
  }
  return all;
}

void change_topic(exchange& x, const topic_info& topic, const topic_settings& settings,
                  std::uint32_t partitions, std::int32_t timeout_ms, refusal& result) {
  v1::KafkaCommand c;
  v1::KafkaCommand::Topic& change = *c.mutable_change_topic();
  change.set_stream(topic.stream);
  change.mutable_row()->set_partitions(partitions);
  change.mutable_row()->set_revision(topic.row ? topic.row->revision() : 0);
  settings.write_to(change, false, x.node().brokers().has_fetch_codecs);
  send_command(x, c, timeout_ms, [&result](const outcome<v1::KafkaAnswer>& got) {
    if (const auto* const failed = std::get_if<failure>(&got)) result = of_change(*failed);
  });
}

std::unique_ptr<exchange> make_describe_configs(session& owner) {
  return std::make_unique<describe_configs_handler>(owner);
}

std::unique_ptr<exchange> make_alter_configs(session& owner) {
  return std::make_unique<alter_configs_handler<false>>(owner);
}

std::unique_ptr<exchange> make_incremental_alter_configs(session& owner) {
  return std::make_unique<alter_configs_handler<true>>(owner);
}

}  // namespace cairn::net::kafka
