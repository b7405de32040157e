#include "actors/requests/request_rules.hpp"

#include "actors/state/kafka/transaction_rules.hpp"
#include "actors/state/rules/break_rules.hpp"
#include "actors/state/rules/merge_rules.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/streams/applied_streams.hpp"
#include "actors/streams/read/awaited_restore.hpp"
#include "proto/access.hpp"
#include "proto/backup_page.hpp"
#include "proto/cluster_version.hpp"
#include "proto/record_codec.hpp"
#include "proto/settings_codec.hpp"
#include "proto/subscriptions.hpp"
#include "proto/topics.hpp"
#include "storage/base/read.hpp"
#include "storage/base/shared_limit.hpp"

#include <fmt/format.h>

namespace cairn::actors {
namespace {

bool reads_whole_topic(const read_request& request) {
  if (const auto* const log = request.as<log_query>()) return !topic_of_prefix(log->prefix).empty();
  if (const auto* const tail = request.as<tail_query>())
    return !topic_of_prefix(tail->prefix).empty();
  const auto* const last = request.as<last_query>();
  return last != nullptr && !topic_of_prefix(last->prefix).empty();
}

// `streams` may be behind. Applying refuses a removal with the wrong number of partitions.
append_item encode_with_partitions(std::span<const proto::command> parts,
                                   const applied_streams& streams) {
  const proto::command& c = parts[0];
  if (c.is<proto::op::merge>())
    return streams.with_state(
        [&](const stream_state& state, const auto&) { return encode_merge(state.tables(), c); });
  if (!c.is<proto::op::remove>() || c.durable) return proto::encode_write(parts);
  const auto topic = streams.topic_of(c.stream);
  if (!topic || topic->partitions == 1) return proto::encode_write(parts);
  const std::string removals = proto::removals_of(c.stream, topic->partitions);
  const proto::command all{
      .stream = c.stream,
      .what = proto::op::remove_topic{as_byte_span(removals), topic->partitions},
      .expected = c.expected,
      .only_if = c.only_if,
      .sender = c.sender};
  return proto::encode_write({&all, 1});
}

/// Older members would apply the command without checking it.
bool has_later_condition(const proto::command& c) {
  return c.only_if.any() ||
         (c.expected && !c.is<proto::op::append>() && !c.is<proto::op::set_cursor>());
}

bool appends_tombstone(const proto::command& c) {
  proto::batch_reader reader(c.is<proto::op::append>() ? c.body().records : byte_span());
  for (proto::record_view record; reader.next(record);) {
    if (record.tombstone) return true;
  }
  return false;
}

settings_change* settings_in(proto::operation& what) {
  if (auto* const create = std::get_if<proto::op::create>(&what)) return &create->settings;
  if (auto* const change = std::get_if<proto::op::configure>(&what)) return &change->settings;
  auto* const defaults = std::get_if<proto::op::set_defaults>(&what);
  return defaults != nullptr ? &defaults->settings : nullptr;
}

// Applying must not depend on a setting, so the coordinator checks this one. An open transaction
// keeps its timeout: a program such as Flink loses records if that is cut short.
status check_transaction_timeout(std::string_view body, const applied_streams& streams) {
  const auto c = parse_command<v1::TransactionCommand>(body);
  const auto of_next_transaction = [&c](const stream_state& state, const auto&) {
    const auto* const t = state.transactions().find(c.id());
    return t == nullptr || t->is_open() ? 0 : t->row.timeout_ms();
  };
  const std::int32_t timeout_ms =
      c.has_add() ? streams.with_state(of_next_transaction) : c.init().timeout_ms();
  if (timeout_ms <= 0) return {};
  const std::uint64_t most = streams.settings().transaction_timeout_max_ms;
  if (std::cmp_less_equal(timeout_ms, most)) return {};
  return error{errc::invalid_argument,
               fmt::format("transaction.timeout.ms is {}, but the cluster setting "
                           "transaction_timeout_max_ms allows at most {}",
                           timeout_ms, most)};
}

/// Looks only at the top-level fields, because leases and acks are frequent, and have many parts.
bool may_create_consumer(std::string_view body) {
  google::protobuf::UnknownFieldSet fields;
  if (!fields.ParseFromArray(body.data(), static_cast<int>(body.size()))) return false;
  for (int i = 0; i < fields.field_count(); ++i) {
    const int number = fields.field(i).number();
    if (number == v1::ConsumerCommand::kCreateFieldNumber ||
        number == v1::ConsumerCommand::kCursorFieldNumber)
      return true;
  }
  return false;
}

/// unavailable: the command would save an offset that an unfinished restore may still bring back.
status check_awaited_restore(const proto::command& c, const applied_streams& streams) {
  if (!c.cursor().empty()) {
    return streams.with_state([&](const stream_state& state, const auto&) {
      return check_cursors_restored(state, c.stream);
    });
  }
  const auto* const consumer = c.as<proto::op::consumer>();
  if (consumer == nullptr || !may_create_consumer(consumer->body)) return {};
  const auto parsed = parse_command<v1::ConsumerCommand>(consumer->body);
  return streams.with_state(
      [&](const stream_state& state, const auto&) { return check_new_consumer(state, parsed); });
}

}  // namespace

status require_version(std::uint32_t version, std::uint32_t needed, std::string_view feature) {
  if (version >= needed) return {};
  return error{errc::unsupported,
               fmt::format("{} needs cluster version {}, but the cluster has version {}; 'cairn "
                           "cluster version' shows the version that each member allows",
                           feature, needed, version)};
}

result<append_item> request_rules::prepare_write(std::span<proto::command> parts,
                                                 const applied_streams* streams) {
  CAIRN_CHECK(!parts.empty(), "a write has no command");
  for (proto::command& part : parts) {
    const bool is_partition = first_partition_of(part.stream) != part.stream;
    part.may_create = part.may_create && node_.auto_create && !is_partition;
    if (is_partition && (part.is<proto::op::create>() || (part.durable && part.durable->creates))) {
      return error{errc::invalid_argument,
                   fmt::format("cannot create the stream '{}': names with '~' are for the "
                               "partitions of Kafka topics",
                               part.stream)};
    }
  }
  proto::command& c = parts[0];
  if (auto* const create = std::get_if<proto::op::create>(&c.what))
    create->node_record_bytes = node_.max_record_bytes;
  if ((c.subject != k_no_subject || c.forgets_refusal) &&
      !(c.traits().has_subject && has_version(proto::k_cluster_version_safeguards))) {
    c.subject = k_no_subject;
    c.forgets_refusal = false;
  }
  if (!c.sender.empty() && !has_version(proto::k_cluster_version_undo)) c.sender = {};
  c.names_producer = c.names_producer && has_version(proto::k_cluster_version_whole_copies);
  if (c.identity && c.identity->skips)
    c.identity->skips = has_version(proto::k_cluster_version_one_history);
  if (const status spared = spare_groups_here(c, streams); !spared) return spared.error();
  if (streams == nullptr) return append_item{};
  if (c.identity && c.identity->retries_conflicts && !c.identity->producer) {
    const status known = require(proto::k_cluster_version_safeguards, "Cairn-Retry-Conflicts");
    if (!known) return known.error();
    c.forgets_refusal = true;
  }
  if (const status known = check_settings(c); !known) return known.error();
  if (const status known = check_features(c); !known) return known.error();
  if (std::ranges::any_of(parts, has_later_condition) &&
      !has_version(proto::k_cluster_version_undo))
    return require_version(version_, proto::k_cluster_version_undo, "the condition of this request")
        .error();
  // Older members would show an empty value.
  if ((parts.size() > 1 || c.body().count > 0) && !has_version(proto::k_cluster_version_kafka) &&
      std::ranges::any_of(parts, appends_tombstone))
    return require_version(version_, proto::k_cluster_version_kafka, "a tombstone").error();
  if (const status fits = check_flags(c, *streams); !fits) return fits.error();
  if (const status ready = check_awaited_restore(c, *streams); !ready) return ready.error();
  return encode_with_partitions(parts, *streams);
}

status request_rules::check_read(const read_request& request) {
  if (request.as<quotas_query>() != nullptr)
    return require(proto::k_cluster_version_access, "a quota");
  if (!reads_whole_topic(request)) return {};
  return require(proto::k_cluster_version_whole_topics, "reading a whole topic");
}

bool request_rules::has_version(std::uint32_t needed) {
  if (version_ < needed) version_ = cluster_version_();
  return version_ >= needed;
}

status request_rules::require(std::uint32_t needed, std::string_view feature) {
  return has_version(needed) ? status() : require_version(version_, needed, feature);
}

// Older members cannot read the flag, so until they are gone this node's own copy decides.
status request_rules::spare_groups_here(proto::command& c, const applied_streams* streams) {
  if (!c.spares_groups || has_version(proto::k_cluster_version_group_cursors)) return {};
  c.spares_groups = false;
  if (streams == nullptr) return error{errc::unavailable, "this node has not opened its log yet"};
  return streams->with_state([&](const stream_state& state, const auto&) {
    return state.check_plain_cursor(c.stream, c.cursor());
  });
}

status request_rules::check_features(const proto::command& c) {
  const auto* const consumer = c.as<proto::op::consumer>();
  const std::string_view body = consumer != nullptr ? consumer->body : c.acks;
  if (!body.empty() && !has_version(proto::k_cluster_version_scale)) {
    v1::ConsumerCommand parsed;
    if (parsed.ParseFromArray(body.data(), static_cast<int>(body.size()))) {
      if (parsed.create().settings().has_span_gaps() || parsed.change().settings().has_span_gaps())
        return require(proto::k_cluster_version_scale, "span_gaps");
      if (const std::string_view feature = proto::redelivery_feature_in(parsed);
          !feature.empty() && !has_version(proto::k_cluster_version_redelivery))
        return require(proto::k_cluster_version_redelivery, feature);
    }
  }
  if (const auto* const access = c.as<proto::op::access>();
      access != nullptr && !has_version(proto::k_cluster_version_replace) &&
      parse_command<v1::AccessCommand>(access->body).has_restore())
    return require(proto::k_cluster_version_replace, "restoring rules and tokens");
  // Some fields of an append came with later kinds of commands.
  proto::command_traits needs = c.traits();
  if (!c.acks.empty()) needs = proto::command{.what = proto::op::consumer{}}.traits();
  if (c.identity && c.identity->batch) needs = proto::command{.what = proto::op::kafka{}}.traits();
  if (!c.transaction.empty()) needs = proto::command{.what = proto::op::transaction{}}.traits();
  return require(needs.version, needs.feature);
}

status request_rules::check_settings(proto::command& c) {
  if (const auto* const restore = c.as<proto::op::restore>();
      restore != nullptr && proto::is_later_page(restore->page)) {
    if (const stream_setting* const further = proto::newest_further_setting(restore->page))
      return require(further->version, further->name);
    return require(proto::k_cluster_version_gaps, "restoring gaps or settings of compaction");
  }
  settings_change* const change = settings_in(c.what);
  if (change == nullptr) return {};
  for (std::size_t i = k_first_settings.size(); i < change->size(); ++i) {
    const stream_setting& setting = k_stream_settings[i];
    std::optional<std::uint64_t>& value = (*change)[i];
    if (!value || has_version(setting.version)) continue;
    if (value != k_usual_settings.*setting.value)
      return require_version(version_, setting.version,
                             i < k_frozen_settings ? "compaction" : setting.name);
    // A client may send back the settings that it was shown. Older members cannot read this one.
    value.reset();
  }
  return {};
}

status request_rules::check_flags(const proto::command& c, const applied_streams& streams) const {
  if (c.is<proto::op::history>() && !node_.flags.has_bucket) {
    return error{errc::invalid_argument,
                 "this node has no bucket: it runs without --history-target"};
  }
  if (const auto* const transaction = c.as<proto::op::transaction>())
    return check_transaction_timeout(transaction->body, streams);
  // A step that is refused in the log would still take its positions.
  if (const auto* const step = c.as<proto::op::jump>())
    return streams.with_state(
        [&](const stream_state& state, const auto&) { return check_jump(state.tables(), *step); });
  const auto* const sent = c.as<proto::op::patch_settings>();
  if (sent == nullptr) return {};
  const auto patch = proto::decode_patch(sent->body);
  if (!patch) return patch.error();
  if (!patch->empty() && patch->rbegin()->first >= k_first_cluster_settings) {
    const std::size_t newest = patch->rbegin()->first;
    const std::uint32_t needed = newest < k_cluster_settings_before_undo
                                     ? proto::k_cluster_version_whole_copies
                                     : proto::k_cluster_version_undo;
    const status known =
        require_version(cluster_version_(), needed, k_cluster_settings.at(newest).name);
    if (!known) return known.error();
  }
  flags_by_member members = streams.report_settings().members;
  members[node_.id] = node_.flags;
  return check_patch(*patch, members);
}

}  // namespace cairn::actors
