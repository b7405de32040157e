// Applies restore commands. See docs/internals/adr/0060-backups.md.
#include "actors/state/kafka/group_table.hpp"
#include "actors/state/kafka/journal_table.hpp"
#include "actors/state/kafka_backup.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/streams/stream_ids.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "proto/saved_consumers.hpp"

#include <fmt/format.h>

namespace cairn::actors {
namespace {

append_outcome cannot_restore(std::string_view name, std::string_view why,
                              errc code = errc::invalid_argument) {
  return {.code = code, .detail = fmt::format("cannot restore stream '{}': {}", name, why)};
}

append_outcome malformed_restore() {
  return {.code = errc::invalid_argument, .detail = "malformed restore command"};
}

/// A group is numbered by the position of its first command, so a command has only one.
append_outcome import_group(stream_state& state, const proto::backup_page& page,
                            std::uint64_t position, const cursor_setter& set) {
  if (state.rules() < proto::k_cluster_version_kafka) {
    return {.code = errc::unsupported,
            .detail = fmt::format("restoring what Kafka clients wrote needs cluster version {}",
                                  proto::k_cluster_version_kafka)};
  }
  const auto saved = proto::attached<v1::SavedKafka>(page);
  if (!saved || saved->groups_size() > 1) return malformed_restore();
  return saved->groups().empty() ? append_outcome{}
                                 : import_offsets(state, saved->groups(0), position, set);
}

}  // namespace

// A refusal keeps what the command has done so far: every step can be repeated.
append_outcome stream_state::import_page(const context& at) {
  using step = proto::restore_step;
  const auto& restore = std::get<proto::op::restore>(write_[0].what);
  const auto page = proto::decode_page({nullptr, restore.page});
  if (!page || page->positions() != restore.positions) return malformed_restore();
  if (page->step == step::fill && proto::has_attachment(*page)) {
    return import_group(*this, *page, at.position, [this](auto id, auto name, auto offset) {
      return put_cursor(*by_id_.at(id), name, offset);
    });
  }
  if (page->step == step::fill) return import_runs(*page, at);
  ++revisions_;
  if (page->step == step::cluster) {
    streams_max_ = std::max(streams_max_, page->streams_max);
    last_stream_id_ = std::max(last_stream_id_, page->last_stream_id);
    if (page->last_stream_id != 0 && rules() >= proto::k_cluster_version_safeguards) {
      const auto time_ms = static_cast<std::uint64_t>(at.entry.timestamp_ms);
      last_stream_id_ = after_id_gap(last_stream_id_, checksum64(restore.page, time_ms));
    }
    for (const auto& [prefix, settings] : page->defaults) {
      if (defaults_.size() >= k_defaults_max && !defaults_.contains(prefix))
        return {.code = errc::limit_reached,
                .detail = fmt::format("no room for the defaults of '{}'; remove some", prefix)};
      if (auto refused = refuse_settings(nullptr, settings)) return *std::move(refused);
      defaults_.emplace(prefix, settings);
    }
    return {};
  }
  // Earlier releases ignore the topics, and every replica must come to the same state.
  const bool has_topics = page->step == step::open && proto::has_attachment(*page) &&
                          rules() >= proto::k_cluster_version_kafka;
  const auto kafka = has_topics ? proto::attached<v1::SavedKafka>(*page) : v1::SavedKafka();
  if (!kafka) return malformed_restore();
  if (has_topics) {  // a refusal must not leave a part of a topic
    const auto missing = static_cast<std::uint64_t>(std::ranges::count_if(
        page->streams, [this](const auto& saved) { return find(saved.name) == nullptr; }));
    if (missing > 0 && by_id_.size() + held_.size() + missing > streams_max_)
      return too_many_streams();
  }
  for (const proto::saved_stream& saved : page->streams) {
    if (has_topics && is_held(first_partition_of(saved.name))) continue;
    append_outcome outcome = page->step == step::open ? open_import(saved) : finish_import(saved);
    if (outcome.code != errc::none) return outcome;
    if (page->step == step::finish && page->has_transactions)
      journal_->imported(saved.id, {saved.bounds.lowest.value(), saved.bounds.next.value()});
    at.out.changed.push_back(std::hash<std::string_view>{}(saved.name));
  }
  return has_topics ? import_topics(*this, *topics_, *page, *kafka) : append_outcome{};
}

append_outcome stream_state::open_import(const proto::saved_stream& saved) {
  if (saved.cursors.size() != 1 || !saved.cursors[0].name.starts_with(proto::k_restore_mark))
    return cannot_restore(saved.name, "the command has no mark");
  const std::string& mark = saved.cursors[0].name;
  stream* s = lookup(saved.name);
  if (s != nullptr && cursors_.contains({s->id, mark})) return {};
  // The client cannot know in advance that the name is held. It finds the stream missing, and
  // restores the others.
  if (s == nullptr && is_held(saved.name)) return {};
  const bool is_free =
      s == nullptr || (s->name == k_default_stream && s->next_offset == 0 && !s->importing);
  if (!is_free) return cannot_restore(saved.name, "it already exists", errc::already_exists);
  if (s == nullptr) {
    if (by_id_.size() + held_.size() >= streams_max_) return too_many_streams();
    // Readers resume with the id, so keep it if this log has not used it.
    if (saved.id > last_stream_id_) last_stream_id_ = saved.id - 1;
    s = &create(saved.name, {});
  }
  if (!saved.durable.content_type.empty() && s->name != k_default_stream) {
    s->durable = std::make_unique<stream::protocol>(durable_info{saved.durable.content_type});
    const std::uint64_t source = saved.durable.fork.source_id;
    if (source != 0 && source < s->id && s->id == saved.id &&
        (find(source) == nullptr || find(source)->importing)) {
      s->durable->fork = saved.durable.fork;
      ++fork_counts_[source];
    }
  }
  s->created_ms = std::min(saved.created_ms, applied_.timestamp_ms);
  s->next_offset = saved.bounds.lowest.value();
  s->limited = s->next_offset == 0 ? nullptr : std::make_unique<stream::limits>();
  if (s->limited) s->limited->floor.offset = s->next_offset;
  s->importing = true;
  // The cluster's retention must spare it from the first record on.
  configure(*s, {.compact = saved.settings.compact != 0 && !s->durable ? 1U : 0U});
  compaction_->follow(s->id);
  put_cursor(*s, mark, {});
  touch(*s);
  return {};
}

append_outcome stream_state::import_runs(const proto::backup_page& page, const context& at) {
  std::uint64_t position = at.position;
  for (const proto::saved_run& saved : page.runs) {
    stream* const found = lookup(saved.stream);
    if (found == nullptr || !found->importing)
      return {.code = errc::not_found,
              .detail = fmt::format("stream {} is not being restored", saved.stream)};
    stream& s = *found;
    position += saved.positions();
    if (saved.offset + saved.count <= s.next_offset) continue;
    if (saved.offset != s.next_offset || saved.time_ms < s.last_append_ms)
      return cannot_restore(s.name, fmt::format("offset {} is out of order", saved.offset));
    if (saved.sparse && s.durable) return cannot_restore(s.name, "it has a content type, and gaps");
    // Later appends must not be older.
    s.last_append_ms = std::min(saved.time_ms, at.entry.timestamp_ms);
    storage::run& r =
        add_run(saved.is_gap() ? at.entry.payload.span().first(0) : saved.bytes.span(),
                position - saved.positions(), at);
    at.out.may_expire = true;
    r.stream = s.id;
    r.count = saved.count;
    r.offset = std::exchange(s.next_offset, s.next_offset + r.count);
    r.previous = std::exchange(s.last_position, r.position);
    // A floor of 0 bytes keeps only runs that end above it, so a gap counts one.
    r.gap_span = r.removed_bytes = saved.is_gap() ? 1 : 0;
    r.bytes_before = s.total_bytes;
    s.total_bytes = r.end_bytes();
    r.time_ms = static_cast<std::uint64_t>(s.last_append_ms);
    if (saved.sparse) compaction_->restored_gaps(s.id, saved.count - proto::spread_of(saved).end);
    if (!saved.is_gap()) subscriptions_->stored(s.name, r.position, r.count, at.out.changed);
    cut_run(s, saved.bytes.span(), saved.count, at);
    at.out.changed.push_back(std::hash<std::string_view>{}(s.name));
    touch(s);
  }
  return {};
}

append_outcome stream_state::finish_import(const proto::saved_stream& saved) {
  stream* const s = lookup(saved.name);
  if (s == nullptr || s->id != saved.id)
    return cannot_restore(saved.name, "it was deleted meanwhile", errc::not_found);
  if (!s->importing) return {};
  if (s->next_offset != saved.bounds.next.value())
    return cannot_restore(saved.name, "records are missing");
  if (saved.cursors.size() > k_stream_cursors_max)
    return cannot_restore(saved.name, "it has too many cursors", errc::limit_reached);
  if (auto refused = refuse_settings(s, saved.settings)) return *std::move(refused);
  remove_import_mark(*s);
  for (const cursor_info& one : saved.cursors) {
    // A committed offset is there already, and may be beyond the end.
    const auto known = cursors_.find({s->id, one.name});
    if (known == cursors_.end() || groups_->commit_of(known->second.row) == nullptr)
      put_cursor(*s, one.name, one.offset);
  }
  // The stream could not be used since the backup, so its idle time starts again.
  stream_settings settings = saved.settings;
  if (s->name == k_default_stream) settings.expire_ms = 0;
  s->last_append_ms = settings.expire_ms != 0 ? applied_.timestamp_ms
                                              : std::clamp(saved.last_append_ms, s->last_append_ms,
                                                           applied_.timestamp_ms);
  if (s->durable) {
    s->durable->expiry = saved.durable.expiry;
    s->durable->closed = saved.durable.closed;
    s->durable->last_seq = saved.last_seq;
    s->durable->used_ms = applied_.timestamp_ms;
    if (!s->limited) s->limited = std::make_unique<stream::limits>();
  }
  configure(*s, settings);
  queue_expiry(*s, expiry_of(*s));
  touch(*s);
  ++removals_;
  return {};
}

std::uint64_t stream_state::first_id_from(std::uint64_t from) const {
  return by_id_.first_from(from).value_or(last_stream_id_ + 1);
}

void stream_state::remove_import_mark(stream& s) {
  const auto mark = cursors_.lower_bound({s.id, std::string(proto::k_restore_mark)});
  s.importing = false;
  compaction_->follow(s.id);
  ++revisions_;
  if (mark == cursors_.end() || mark->first.first != s.id) return;
  changed_cursors_[mark->second.row] = nullptr;
  cursors_.erase(mark);
  --s.cursor_count;
}

}  // namespace cairn::actors
