#include "actors/state/rules/topic_rules.hpp"

#include "actors/state/rules/life_rules.hpp"
#include "actors/state/rules/merge_rules.hpp"
#include "actors/state/rules/removal_rules.hpp"

#include <charconv>

namespace cairn::actors {
namespace {

/// The longest name of a stream, less the longest suffix of a partition.
constexpr std::size_t k_partitioned_name_bytes_max = 507;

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

std::optional<append_outcome> refuse_topic(const state_tables& state,
                                           const v1::KafkaCommand::Topic& to, const topic_info& now,
                                           const write_step& at) {
  const std::string& name = to.stream();
  const std::uint32_t count = std::max(to.row().partitions(), now.partitions);
  if (name.empty() || name.contains(k_partition_mark))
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
    const stream_row* const s = state.streams.find(partition_stream(name, i));
    if (s == nullptr) ++missing;
    if (s != nullptr && s->importing)
      return refused_topic(errc::unavailable, name, "is being restored");
    if (s != nullptr && count > 1 && (s->durable || s->settings().expire_ms != 0)) {
      return refused_topic(errc::invalid_argument, name,
                           "expires or belongs to Durable Streams, so it cannot have partitions");
    }
  }
  return state.streams.refuse(at.subject(), missing, state.streams.size());
}

// An existing stream may be deleted first. If that one is spared, it holds the log already.
bool may_be_created_spared(const state_tables& state, std::string_view name) {
  if (name.empty() || state.defaults.of(name).compact == 0) return false;
  const stream_row* const s = state.streams.find(name);
  return s == nullptr || !state.streams.topics().spared_from(s->id);
}

}  // namespace

std::optional<append_outcome> refuse_partition(const state_tables& state, const stream_row& s,
                                               const proto::command& c) {
  namespace op = proto::op;
  if (!c.is<op::configure>() && !c.is<op::remove>() && !c.is<op::expire>()) return std::nullopt;
  const stream_row* const first = state.streams.find(first_partition_of(s.name));
  const std::uint32_t count =
      first == nullptr ? 1 : state.streams.topics().partitions_of(first->id);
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

append_outcome put_topic(state_tables& state, const v1::KafkaCommand::Topic& to, bool creates,
                         const write_step& at) {
  const stream_row* const first = state.streams.find(to.stream());
  if (creates && first != nullptr)
    return refused_topic(errc::already_exists, to.stream(), "already exists");
  if (!creates && first == nullptr)
    return refused_topic(errc::not_found, to.stream(), "does not exist");
  const topic_info now = creates ? topic_info{.settings = state.defaults.of(to.stream())}
                                 : state.streams.topic_of(*first);
  if (auto refused = refuse_topic(state, to, now, at)) return *std::move(refused);

  v1::TopicRow row = to.row();
  row.set_partitions(std::max(row.partitions(), now.partitions));
  row.set_revision(row.revision() + 1);
  stream_settings settings = changed_by(proto::settings_of(to), now.settings);
  if (row.partitions() > 1) settings.expire_ms = 0;  // it can only be from the prefix's defaults
  if (state.rules() >= proto::k_cluster_version_gaps)
    settings = with_policy_of(row, now, creates, settings);
  if (auto refused = refuse_settings(first, settings)) return *std::move(refused);
  retention_change removal(state, first, at);
  for (std::uint32_t i = 0; i < row.partitions(); ++i) {
    const std::string name = partition_stream(to.stream(), i);
    if (const stream_row* const s = state.streams.find(name)) {
      configure_stream(state, *s, settings, death_kind::retention);
    } else {
      create_stream(state, name, settings, at.subject());
      at.wake(name);
    }
  }
  state.streams.put_topic(state.streams.find(to.stream())->id, std::move(row));
  for (const stream_row* const s : state.streams.partitions_of(*state.streams.find(to.stream()))) {
    state.compaction.follow(s->id);
    state.deaths.report(runs_of(*s), creates ? death_kind::retention : death_kind::other);
  }
  removal.finish();
  return {};
}

append_outcome remove_topic(state_tables& state, const proto::command& c, const write_step& at) {
  const stream_row* const first = state.streams.find(c.stream);
  if (first == nullptr) return missing_stream(c.stream);
  if (first->name == k_default_stream)
    return refused_topic(errc::invalid_argument, c.stream, "cannot be deleted; trim it instead");
  const std::vector<const stream_row*> all = state.streams.partitions_of(*first);
  const auto count = static_cast<std::uint32_t>(all.size());
  if (auto refused = refuse_during_merge(state, *first)) return *std::move(refused);
  if (c.positions() != count || as_text(c.body().records) != proto::removals_of(c.stream, count))
    return refused_topic(errc::unavailable, c.stream, "has just changed; try again");
  keep_deleted(state, all, at);
  remove_partitions(state, all, c.body().records, at);
  return {};
}

// Each partition takes a position of its own, so that readers of the log see every deletion.
void remove_partitions(state_tables& state, std::span<const stream_row* const> all,
                       byte_span events, const write_step& at) {
  byte_span rest = events;
  write_step part = at;
  std::vector<proto::command> removal;
  for (const stream_row* const s : all) {
    part.bytes = rest;
    CAIRN_CHECK(proto::next_write(rest, removal), "removals_of() is malformed");
    part.bytes = part.bytes.first(part.bytes.size() - rest.size());
    at.wake(s->name);
    remove_stream(state, *s, part);
    ++part.position;
  }
}

bool may_spare(const state_tables& state, const raft::entry& e) {
  if (e.kind == raft::entry_kind::control) {
    const auto control = decode_control(e);
    return !control || control->rules != 0;
  }
  std::vector<proto::command> write;
  for (byte_span rest = e.payload.span(); e.kind == raft::entry_kind::data && !rest.empty();) {
    if (!proto::next_write(rest, write) || write[0].is<proto::op::restore>() ||
        write[0].is<proto::op::merge>())
      return true;
    if (changed_by(write[0].settings(), {}).compact != 0) return true;
    for (const proto::command& part : write) {
      if (may_be_created_spared(state, part.stream)) return true;
    }
    const auto* const kafka = write[0].as<proto::op::kafka>();
    v1::KafkaCommand c;
    if (kafka != nullptr && c.ParseFromString(std::string(kafka->body)) &&
        (proto::is_compact_only(c.create_topic().row()) ||
         may_be_created_spared(state, c.create_topic().stream()) ||
         proto::is_compact_only(c.change_topic().row())))
      return true;
  }
  return false;
}

}  // namespace cairn::actors
