// Applies the commands about Kafka topics, and passes the others on. See
// docs/internals/formats/kafka.md.
#include "actors/state/stream_state.hpp"
#include "actors/state/streams/topic_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"

#include <charconv>

namespace cairn::actors {
namespace {

/// The longest name of a stream, less the longest suffix of a partition.
constexpr std::size_t k_partitioned_name_bytes_max = 507;

/// A malformed body gives a command that does nothing, so that every replica refuses it alike.
v1::KafkaCommand kafka_command(std::string_view body) {
  v1::KafkaCommand c;
  if (!c.ParseFromArray(body.data(), static_cast<int>(body.size()))) c.Clear();
  return c;
}

append_outcome refused_topic(errc code, std::string_view stream, std::string_view why) {
  return {.code = code,
          .detail = fmt::format("topic '{}' {}", proto::topic_of_stream(stream), why)};
}

/// A topic opts in when it gets the policy, not when it is sent the policy that it has.
stream_settings with_policy_of(const v1::TopicRow& row, const topic_info& now, bool creates,
                               stream_settings settings) {
  if (!creates) {  // a change names all settings, but a new topic keeps its prefix's defaults
    for (const stream_setting& one : proto::k_compaction_times)
      settings.*one.value = k_usual_settings.*one.value;
  }
  if (proto::has_policy(&row, "compact")) {
    if (!proto::has_policy(now.row.get(), "compact")) settings.compact = 1;
  } else if (!creates || !proto::stored_setting(&row, proto::k_cleanup_policy).empty()) {
    settings.compact = 0;
  }
  return proto::with_times_of(&row, settings);
}

}  // namespace

append_outcome stream_state::apply_kafka(std::string_view body, const context& at) {
  const v1::KafkaCommand c = kafka_command(body);
  if (c.has_create_topic()) return put_topic(c.create_topic(), true, at);
  if (c.has_change_topic()) return put_topic(c.change_topic(), false, at);
  v1::KafkaAnswer answer;
  append_outcome outcome{.code = errc::invalid_argument, .detail = "malformed Kafka command"};
  if (c.has_store()) outcome = store_group(c.store(), at, answer);
  if (c.has_commit()) outcome = commit_offsets(c.commit(), at, answer);
  if (c.has_remove_group()) outcome = remove_group(c.remove_group(), answer);
  outcome.answer = answer.SerializeAsString();
  return outcome;
}

room_use stream_state::use_of_kafka(std::string_view body) const {
  const v1::KafkaCommand c = kafka_command(body);
  // Consumers must be able to read a topic before it is trimmed, and a group cannot without these.
  if (c.has_remove_group() || c.has_store() || c.has_commit()) return room_use::minor;
  const stream* const first = c.has_change_topic() ? find(c.change_topic().stream()) : nullptr;
  if (first == nullptr || c.change_topic().row().partitions() != 0) return room_use::ordinary;
  const settings_change change = proto::settings_of(c.change_topic());
  const bool frees = std::ranges::any_of(
      partitions_of(*first), [&](const stream* s) { return tightens_much(*s, change); });
  return frees ? room_use::frees : room_use::minor;
}

topic_info stream_state::topic_of(const stream& first) const {
  topic_info topic{first.name, first.id, 1, first.settings(), topics_->find(first.id)};
  if (topic.row) topic.partitions = topic.row->partitions();
  return topic;
}

void stream_state::describe_compaction(const stream& s, stream_info& to) const {
  const compaction_offsets offsets = compaction_->of(s.id);
  to.compacted_offset = record_offset(offsets.compacted_offset);
  to.purged_offset = record_offset(offsets.purged_offset);
  to.live_bytes = compaction_->stored_bytes(s.id);
  to.awaits_compact = s.settings().compact == 0 &&
                      proto::has_policy(topics_->row_of(*this, s.name).get(), "compact");
}

bool stream_state::has_topic_row(const stream& s) const {
  if (topics_->all().empty()) return false;
  const std::string_view name = first_partition_of(s.name);
  const stream* const first = name.size() == s.name.size() ? &s : find(name);
  return first != nullptr && topics_->all().contains(first->id);
}

std::uint64_t stream_state::index_times(const stream& s, byte_span records, std::uint64_t offset,
                                        unix_ms log_ms) {
  if (rules_ < proto::k_cluster_version_gaps) return 0;
  return times_.add(s.id, offset, records, log_ms, offset == 0 && has_topic_row(s));
}

std::vector<stream_state::stream*> stream_state::partitions_of(const stream& first) const {
  std::vector<stream*> all;
  for (std::uint32_t i = 0; i < topics_->partitions_of(first.id); ++i) {
    if (stream* const s = lookup(partition_stream(first.name, i))) all.push_back(s);
  }
  return all;
}

std::optional<append_outcome> stream_state::refuse_partition(const stream& s,
                                                             const proto::command& c) const {
  namespace op = proto::op;
  if (!c.is<op::configure>() && !c.is<op::remove>() && !c.is<op::expire>()) return std::nullopt;
  const stream* const first = find(first_partition_of(s.name));
  const std::uint32_t count = first == nullptr ? 1 : topics_->partitions_of(first->id);
  if (count == 1) return std::nullopt;
  if (first != &s) {
    std::uint32_t number = 0;
    std::from_chars(s.name.data() + first->name.size() + 1, s.name.data() + s.name.size(), number);
    if (number >= count) return std::nullopt;
    return append_outcome{
        .code = errc::invalid_argument,
        .detail =
            fmt::format("stream '{}' is a partition; change or delete the stream '{}' instead",
                        s.name, first->name)};
  }
  // Its sender has not seen the partitions yet; else it would have sent an op::remove_topic.
  if (!c.is<op::configure>())
    return refused_topic(errc::unavailable, s.name, "has just changed; try again");
  if (changed_by(c.settings(), {}).expire_ms == 0) return std::nullopt;
  return refused_topic(errc::invalid_argument, s.name, "has partitions, so it cannot expire");
}

std::optional<append_outcome> stream_state::refuse_topic(const v1::KafkaCommand_Topic& to,
                                                         const topic_info& now) const {
  const std::string& name = to.stream();
  const std::uint32_t count = std::max(to.row().partitions(), now.partitions);
  if (name.empty() || name.find(k_partition_mark) != std::string::npos)
    return refused_topic(errc::invalid_argument, name, "has an invalid name");
  if (count > k_partitions_max)
    return refused_topic(errc::invalid_argument, name, "has too many partitions");
  if (count > 1 && name.size() > k_partitioned_name_bytes_max)
    return refused_topic(errc::invalid_argument, name, "needs a shorter name to have partitions");
  if (to.row().revision() != (now.row ? now.row->revision() : 0))
    return refused_topic(errc::unavailable, name, "has just changed; try again");
  if (to.row().partitions() != 0 && to.row().partitions() < now.partitions)
    return refused_topic(errc::invalid_argument, name, "cannot lose partitions");
  std::uint64_t missing = 0;
  for (std::uint32_t i = 0; i < count; ++i) {
    const stream* const s = find(partition_stream(name, i));
    if (s == nullptr) ++missing;
    if (s != nullptr && s->importing)
      return refused_topic(errc::unavailable, name, "is being restored");
    if (s != nullptr && count > 1 && (s->durable || s->settings().expire_ms != 0)) {
      return refused_topic(errc::invalid_argument, name,
                           "expires or belongs to Durable Streams, so it cannot have partitions");
    }
  }
  return refuse_streams(missing, by_id_.size());
}

append_outcome stream_state::put_topic(const v1::KafkaCommand_Topic& to, bool creates,
                                       const context& at) {
  const stream* const first = find(to.stream());
  if (creates && first != nullptr)
    return refused_topic(errc::already_exists, to.stream(), "already exists");
  if (!creates && first == nullptr)
    return refused_topic(errc::not_found, to.stream(), "does not exist");
  const topic_info now =
      creates ? topic_info{.settings = defaults_for(to.stream())} : topic_of(*first);
  if (auto refused = refuse_topic(to, now)) return *std::move(refused);

  v1::TopicRow row = to.row();
  row.set_partitions(std::max(row.partitions(), now.partitions));
  row.set_revision(row.revision() + 1);
  stream_settings settings = changed_by(proto::settings_of(to), now.settings);
  if (row.partitions() > 1) settings.expire_ms = 0;  // it can only be from the prefix's defaults
  if (rules_ >= proto::k_cluster_version_gaps)
    settings = with_policy_of(row, now, creates, settings);
  if (auto refused = refuse_settings(first, settings)) return *std::move(refused);
  for (std::uint32_t i = 0; i < row.partitions(); ++i) {
    const std::string name = partition_stream(to.stream(), i);
    if (stream* const s = lookup(name)) {
      configure(*s, settings);
    } else {
      create(name, settings, write_[0].subject);
      at.out.changed.push_back(std::hash<std::string_view>{}(name));
    }
  }
  topics_->put(*this, find(to.stream())->id, std::move(row));
  for (const stream* const s : partitions_of(*find(to.stream())))
    compaction_->follow(s->id);
  if (!creates) ++removals_;
  return {};
}

// Each partition takes a position of its own, so that readers of the log see every deletion.
append_outcome stream_state::remove_topic(const proto::command& c, const context& at) {
  const stream* const first = find(c.stream);
  if (first == nullptr)
    return {.code = errc::not_found, .detail = fmt::format("stream '{}' does not exist", c.stream)};
  if (first->name == k_default_stream)
    return refused_topic(errc::invalid_argument, c.stream, "cannot be deleted; trim it instead");
  const std::vector<stream*> all = partitions_of(*first);
  const auto count = static_cast<std::uint32_t>(all.size());
  byte_span rest = c.body().records;
  if (c.positions() != count || as_text(rest) != proto::removals_of(c.stream, count))
    return refused_topic(errc::unavailable, c.stream, "has just changed; try again");
  context part = at;
  std::vector<proto::command> removal;
  for (stream* const s : all) {
    part.bytes = rest;
    CAIRN_CHECK(proto::next_write(rest, removal), "removals_of() is malformed");
    part.bytes = part.bytes.first(part.bytes.size() - rest.size());
    at.out.changed.push_back(std::hash<std::string_view>{}(s->name));
    add_event(*s, part);
    remove(*s, part);
    ++part.position;
  }
  ++removals_;
  return {};
}

}  // namespace cairn::actors
