#include "net/service/change_text.hpp"

#include "net/text/json_out.hpp"
#include "proto/cairn/v1/access.pb.h"
#include "proto/cairn/v1/consumer.pb.h"
#include "proto/cairn/v1/history.pb.h"
#include "proto/cairn/v1/inspect.pb.h"
#include "proto/cairn/v1/kafka.pb.h"
#include "proto/cairn/v1/quota.pb.h"
#include "proto/cairn/v1/transaction.pb.h"
#include "proto/settings_codec.hpp"
#include "proto/topics.hpp"

#include <fmt/format.h>
#include <google/protobuf/text_format.h>

namespace cairn::net {
namespace change_words {
namespace {

namespace op = proto::op;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

/// In quotes, so that no value can pose as further ones.
std::string named(std::string_view name, std::string_view value) {
  std::string out = fmt::format(" {}=", name);
  append_json_string(out, value);
  return out;
}

/// The fields that are set, of nested messages too. Leaves out lists and bytes.
std::string values_of(const Message& message) {
  const auto& reflection = *message.GetReflection();
  std::vector<const FieldDescriptor*> fields;
  reflection.ListFields(message, &fields);
  std::string out;
  for (const FieldDescriptor* const field : fields) {
    if (field->is_repeated() || field->type() == FieldDescriptor::TYPE_BYTES) continue;
    if (field->type() == FieldDescriptor::TYPE_MESSAGE) {
      out += ' ' + field->name() + values_of(reflection.GetMessage(message, field));
    } else if (field->type() == FieldDescriptor::TYPE_STRING) {
      out += named(field->name(), reflection.GetString(message, field));
    } else {
      std::string value;
      google::protobuf::TextFormat::PrintFieldValueToString(message, field, -1, &value);
      out += fmt::format(" {}={}", field->name(), value);
    }
  }
  return out;
}

std::string values_of(const settings_change& settings) {
  std::string out;
  for (std::size_t i = 0; i < settings.size(); ++i) {
    if (settings[i]) out += fmt::format(" {}={}", k_stream_settings[i].name, *settings[i]);
  }
  return out;
}

/// This node has just encoded `body`.
template <class Body>
Body decoded(std::string_view body) {
  Body message;
  message.ParseFromArray(body.data(), static_cast<int>(body.size()));
  return message;
}

/// The user, the path and the query of a webhook's URL may be its password.
std::string origin_of(std::string_view url) {
  const std::size_t mark = url.find("://");
  if (mark == std::string_view::npos) return {};
  std::string_view host = url.substr(mark + 3);
  host = host.substr(0, host.find_first_of("/?#"));
  return fmt::format("{}://{}", url.substr(0, mark), host.substr(host.rfind('@') + 1));
}

std::string definition_of(v1::SubscriptionSettings settings) {
  if (settings.has_webhook()) {
    v1::Webhook& hook = *settings.mutable_webhook();
    if (hook.has_url()) hook.set_url(origin_of(hook.url()));
    if (hook.has_headers() || hook.has_sealed_headers()) hook.mutable_headers()->Clear();
  }
  return values_of(settings);
}

std::string of_consumer(const v1::ConsumerCommand& c) {
  const std::string name = named("subscription", c.name());
  if (c.has_create()) return "create" + name + definition_of(c.create().settings());
  if (c.has_change()) return "configure" + name + definition_of(c.change().settings());
  if (c.has_remove()) return "delete" + name;
  if (c.has_resume()) return "resume" + name + values_of(c.resume());
  if (c.has_seek()) return "seek" + name + values_of(c.seek());
  if (c.has_redrive()) return fmt::format("redrive{} records={}", name, c.redrive().letters_size());
  if (c.has_cursor()) return "set" + named("cursor", c.name()) + values_of(c.cursor().change());
  return (c.has_restore() ? "restore" : "change") + name;
}

change_text of_kafka(v1::KafkaCommand c) {
  if (c.has_remove_group()) {
    const std::string& id = c.remove_group().group();
    return {"delete" + named("group", proto::cursor_of_group(id)), proto::permission_of_group(id)};
  }
  if (c.has_commit()) {
    const std::string& id = c.commit().group();
    return {"commit offsets" + named("group", proto::cursor_of_group(id)),
            proto::permission_of_group(id)};
  }
  if (!c.has_create_topic() && !c.has_change_topic()) return {"restore group"};
  auto& topic = c.has_create_topic() ? *c.mutable_create_topic() : *c.mutable_change_topic();
  change_text out{c.has_create_topic() ? "create" : "configure", topic.stream()};
  if (topic.row().partitions() > 0)
    out.text += fmt::format(" partitions={}", topic.row().partitions());
  for (const v1::TopicRow::Setting& one : topic.row().settings())
    out.text += named(one.name(), one.value());
  topic.clear_stream();
  topic.clear_row();
  out.text += values_of(topic);
  return out;
}

std::string of_settings(std::string_view body) {
  std::string out = "set";
  const auto patch = proto::decode_patch(body);
  if (!patch) return out;
  for (const auto& [number, value] : *patch) {
    out += fmt::format(" {}={}", k_cluster_settings[number].name,
                       value ? std::to_string(*value) : "null");
  }
  return out;
}

std::string of_access(const v1::AccessCommand& c) {
  if (c.has_revoke()) return "revoke" + named("token", c.revoke());
  if (c.has_issue()) {
    const v1::IssuedToken& token = c.issue().token();
    return fmt::format("issue{}{} expires_ms={}{}", named("token", token.id()),
                       named("subject", token.subject()), c.issue().lifetime_ms(),
                       named("note", token.note()));
  }
  const v1::PolicyPatch& patch = c.has_restore() ? c.restore().patch() : c.patch();
  std::string out =
      c.has_restore() ? fmt::format("restore tokens={}", c.restore().tokens_size()) : "policy";
  for (const std::string& rule : patch.add())
    out += named("add", rule);
  for (const std::string& rule : patch.remove())
    out += named("remove", rule);
  return out;
}

std::string of_quota(const v1::Quota& quota) {
  return fmt::format("quota{} bytes_max={}", named("prefix", quota.prefix()),
                     quota.has_bytes_max() ? std::to_string(quota.bytes_max()) : "null");
}

std::string of_command(const proto::command& c) {
  static_assert(std::variant_size_v<proto::operation> == 23, "describe the new kind of command");
  if (c.is<op::create>()) return "create" + values_of(c.settings());
  if (c.is<op::configure>()) return "configure" + values_of(c.settings());
  if (c.is<op::set_defaults>()) return "set defaults" + values_of(c.settings());
  if (c.is<op::remove>() || c.is<op::remove_topic>()) return "delete";
  if (const auto* trim = c.as<op::trim>())
    return fmt::format("trim before_offset={}", trim->before_offset);
  if (const auto* limit = c.as<op::set_streams_max>())
    return fmt::format("set streams_max={}", limit->streams_max);
  if (const auto* restore = c.as<op::restore>())
    return fmt::format("restore bytes={}", restore->page.size());
  if (const auto* patch = c.as<op::patch_settings>()) return of_settings(patch->body);
  if (const auto* consumer = c.as<op::consumer>())
    return of_consumer(decoded<v1::ConsumerCommand>(consumer->body));
  if (const auto* access = c.as<op::access>())
    return of_access(decoded<v1::AccessCommand>(access->body));
  if (c.is<op::merge>()) return "merge";
  if (const auto* step = c.as<op::jump>())
    return fmt::format("break positions={}", step->positions);
  if (const auto* quota = c.as<op::quota>()) return of_quota(decoded<v1::Quota>(quota->body));
  if (const auto* history = c.as<op::history>())
    return "history" + values_of(decoded<v1::HistoryCommand>(history->body));
  if (const auto* transaction = c.as<op::transaction>()) {
    const auto body = decoded<v1::TransactionCommand>(transaction->body);
    return "abort" + named("transaction", body.id()) + values_of(body.abort());
  }
  if (!c.durable || !c.durable->creates) return "write";
  std::string out = "create" + named("content_type", c.durable->content_type);
  if (const auto ttl_s = c.durable->expiry.ttl_s) out += fmt::format(" ttl_s={}", *ttl_s);
  if (const unix_ms at_ms = c.durable->expiry.at_ms) out += fmt::format(" expires_ms={}", at_ms);
  return out + fmt::format(" records={} closed={}", c.body().count, c.durable->closes);
}

}  // namespace
}  // namespace change_words

change_text describe_change(const proto::command& c) {
  if (const auto* kafka = c.as<proto::op::kafka>())
    return change_words::of_kafka(change_words::decoded<v1::KafkaCommand>(kafka->body));
  return {change_words::of_command(c), std::string(c.stream)};
}

change_text describe_change(const cluster_change& change) {
  const std::string node = change_words::named("node", change.node);
  if (change.what == cluster_change::action::move_leader) return {"move leader" + node};
  if (change.what == cluster_change::action::remove_member) return {"remove member" + node};
  return {"add member" + node + change_words::named("peer", change.peer)};
}

change_text describe_change(const v1::InspectRequest& question) {
  std::string text = question.has_trace() ? "trace" : "inspect";
  if (question.has_log_level())
    text = "set log level" + change_words::values_of(question.log_level());
  if (!question.node().empty()) text += change_words::named("node", question.node());
  return {text};
}

}  // namespace cairn::net
