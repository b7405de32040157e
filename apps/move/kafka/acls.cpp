#include "apps/move/kafka/acls.hpp"

#include "apps/session/context.hpp"
#include "proto/topics.hpp"
#include "storage/base/text.hpp"

namespace cairn::moving {
namespace {

constexpr int k_transactional_id_resource = 5;  // librdkafka 2.0 has no name for it

/// The actions and the pattern. Empty: Cairn has no equal rule.
std::string rule_for(const rd_kafka_AclBinding_t* acl) {
  const auto operation = rd_kafka_AclBinding_operation(acl);
  const bool all = operation == RD_KAFKA_ACL_OPERATION_ALL;
  const bool reads = all || operation == RD_KAFKA_ACL_OPERATION_READ;
  const bool writes = all || operation == RD_KAFKA_ACL_OPERATION_WRITE;
  const std::string_view name = rd_kafka_AclBinding_name(acl);
  const bool is_prefix =
      rd_kafka_AclBinding_resource_pattern_type(acl) == RD_KAFKA_RESOURCE_PATTERN_PREFIXED;
  const bool is_any = !is_prefix && name == "*";
  const auto rule = [&](const char* actions, std::string_view folder, const std::string& stem) {
    return fmt::format("{} '{}{}{}'", actions, folder, is_any ? "" : stem,
                       is_any || is_prefix ? "*" : "");
  };
  const int type = rd_kafka_AclBinding_restype(acl);
  if (type == RD_KAFKA_RESOURCE_GROUP && reads)
    return rule("read", proto::k_group_permission_prefix, proto::cursor_of_group(name));
  // Of the types that librdkafka 2.0 does not know, only that one can be written.
  if (type == RD_KAFKA_RESOURCE_UNKNOWN ? writes && !all
                                        : type == k_transactional_id_resource && writes)
    return rule("append", "kafka:transaction/", proto::cursor_of_group(name));
  if (type != RD_KAFKA_RESOURCE_TOPIC || !(is_any || proto::is_kafka_topic_name(name))) return {};
  if (all) return rule("append,read,manage", "", proto::stream_of_topic(name));
  return reads || writes ? rule(reads ? "read" : "append", "", proto::stream_of_topic(name)) : "";
}

}  // namespace

std::string advice_for(const rd_kafka_AclBinding_t* acl) {
  const std::string who = rd_kafka_AclBinding_principal(acl);
  const std::string_view host = rd_kafka_AclBinding_host(acl);
  const auto permission = rd_kafka_AclBinding_permission_type(acl);
  const std::string subject = who.starts_with("User:") ? who.substr(5) : "";
  const std::string rule = rule_for(acl);
  const bool allows = permission == RD_KAFKA_ACL_PERMISSION_TYPE_ALLOW;
  // A certificate has its whole name as the principal in Kafka, but another subject here.
  if (!rule.empty() && host == "*" && !subject.empty() && !subject.starts_with('-') &&
      subject == clean_text(subject) && subject.find_first_of("=,\"'") == std::string::npos)
    return fmt::format("cairn auth {} {} {}", allows ? "grant" : "deny",
                       cli::quoted_for_shell(subject), rule);
  return clean_text(fmt::format(
      "# {}: {} {} from host {} to {} {} '{}' ({})",
      allows ? "no equal rule" : "WARNING: no equal rule, so a grant below may allow this",
      rd_kafka_AclPermissionType_name(permission), who, host,
      rd_kafka_AclOperation_name(rd_kafka_AclBinding_operation(acl)),
      rd_kafka_ResourceType_name(rd_kafka_AclBinding_restype(acl)), rd_kafka_AclBinding_name(acl),
      rd_kafka_ResourcePatternType_name(rd_kafka_AclBinding_resource_pattern_type(acl))));
}

result<std::set<std::string>> acl_advice(kafka_link& link) {
  const owned<rd_kafka_AclBinding_t, rd_kafka_AclBinding_destroy> any(rd_kafka_AclBindingFilter_new(
      RD_KAFKA_RESOURCE_ANY, nullptr, RD_KAFKA_RESOURCE_PATTERN_ANY, nullptr, nullptr,
      RD_KAFKA_ACL_OPERATION_ANY, RD_KAFKA_ACL_PERMISSION_TYPE_ANY, nullptr, 0));
  std::set<std::string> lines;
  const status done = link.administer(
      link.committed(), "list the ACLs",
      [&](auto* options, auto* queue) {
        rd_kafka_DescribeAcls(link.committed(), any.get(), options, queue);
      },
      [&](auto* event) {
        for (const auto* acl : items_of(rd_kafka_DescribeAcls_result_acls, event))
          lines.insert(advice_for(acl));
        return kafka_reply{};
      });
  if (!done && done.code() != errc::unsupported) return done.error();
  return lines;
}

}  // namespace cairn::moving
