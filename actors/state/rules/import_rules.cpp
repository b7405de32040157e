#include "actors/state/rules/import_rules.hpp"

#include "actors/state/rules/life_rules.hpp"
#include "actors/state/rules/place_rules.hpp"
#include "actors/state/rules/run_rules.hpp"
#include "actors/state/streams/stream_ids.hpp"
#include "proto/cairn/v1/cluster_backup.pb.h"
#include "proto/cairn/v1/kafka_backup.pb.h"
#include "proto/saved_consumers.hpp"

namespace cairn::actors {
namespace {

append_outcome cannot_restore(std::string_view name, std::string_view why,
                              errc code = errc::invalid_argument) {
  return {.code = code, .detail = fmt::format("cannot restore stream '{}': {}", name, why)};
}

append_outcome malformed_restore() {
  return {.code = errc::invalid_argument, .detail = "malformed restore command"};
}

/// Makes topics of the streams that `page` has just opened. invalid_argument: a partition is
/// missing; earlier topics stay.
append_outcome import_topics(stream_table& streams, const proto::backup_page& page,
                             const v1::SavedKafka& saved) {
  std::map<std::uint64_t, std::string_view> names;  // by the ids of the backup
  for (const proto::saved_stream& s : page.streams)
    names[s.id] = s.name;
  for (const v1::SavedKafka::Topic& topic : saved.topics()) {
    const auto named = names.extract(topic.stream_id());
    const stream_row* const first = named ? streams.find(named.mapped()) : nullptr;
    if (first == nullptr) continue;  // forks reserve its name
    v1::TopicRow row = topic.row();
    row.DiscardUnknownFields();
    if (streams.rules() < proto::k_cluster_version_fetch_codecs) row.clear_compresses();
    // The stream 'default' exists before its restore, and may be a topic already.
    const topic_info before = streams.topic_of(*first);
    row.set_partitions(std::max(row.partitions(), before.partitions));
    row.set_revision(before.row ? before.row->revision() + 1 : 1);
    bool is_whole = row.partitions() <= k_partitions_max && !first->name.contains(k_partition_mark);
    for (std::uint32_t i = 0; is_whole && row.partitions() > 1 && i < row.partitions(); ++i) {
      const stream_row* const s = streams.find(partition_stream(first->name, i));
      is_whole = s != nullptr && !s->durable;
    }
    if (!is_whole) {
      return {.code = errc::invalid_argument,
              .detail = fmt::format("cannot restore topic '{}': it lacks some of its {} partitions",
                                    first->name, row.partitions())};
    }
    streams.put_topic(first->id, std::move(row));
  }
  return {};
}

/// Commits offsets in streams that are being restored, even if the group has members. Creates the
/// group if it is missing; `position` is that of the command. invalid_argument, not_found,
/// limit_reached: earlier offsets stay.
append_outcome import_offsets(state_tables& state, const v1::SavedKafka::Group& saved,
                              std::uint64_t position) {
  if (!proto::is_group_id(saved.id()) ||
      saved.protocol_type().size() > group_table::k_saved_protocol_type_bytes_max)
    return {.code = errc::invalid_argument, .detail = "cannot restore a group: invalid id or type"};
  const std::string name = proto::cursor_of_group(saved.id());
  const auto refused = [&name](errc code, std::string_view why) {
    return append_outcome{.code = code,
                          .detail = fmt::format("cannot restore group '{}': {}", name, why)};
  };
  group_table& groups = state.groups;
  for (const v1::SavedKafka::Offset& one : saved.offsets()) {
    const stream_row* const s = state.streams.find(one.stream_id());
    if (s == nullptr || !s->importing)
      return refused(errc::not_found,
                     fmt::format("stream {} is not being restored", one.stream_id()));
    if (one.text().size() > proto::k_commit_text_bytes_max || one.offset() > INT64_MAX)
      return refused(errc::invalid_argument, "an offset or its text is too large");
    const bool exists = state.cursors.find(s->id, name) != nullptr;
    // One of them is the mark.
    if (!exists && s->cursor_count > cursor_table::k_stream_cursors_max)
      return refused(errc::limit_reached, fmt::format("'{}' has too many cursors", s->name));
    const v1::CommitRow* const before = groups.commit_of(s->id, name);
    if (before == nullptr || before->text() != one.text()) {
      const std::size_t more = one.text().size() + saved.protocol_type().size();
      if (const auto full = groups.refuse(saved.id(), k_no_subject, more))
        return refused(full->code, full->detail);
    }
    const auto& group =
        groups.use(saved.id(), k_no_subject, position, state.streams.applied().timestamp_ms);
    if (group.generation_bytes == 0) {
      v1::Generation empty;
      empty.set_protocol_type(saved.protocol_type());
      groups.set_generation(group, empty);
    }
    const bool has_negatives = state.rules() >= proto::k_cluster_version_one_history;
    groups.set_commit(group, state.cursors.put(*s, name, record_offset(one.offset())), s->id,
                      one.text(),
                      has_negatives ? std::min<std::int64_t>(one.negative_offset(), 0) : 0);
  }
  return {};
}

/// A group is numbered by the position of its first command, so a command has only one.
append_outcome import_group(state_tables& state, const proto::backup_page& page,
                            std::uint64_t position) {
  if (state.rules() < proto::k_cluster_version_kafka) {
    return {.code = errc::unsupported,
            .detail = fmt::format("restoring what Kafka clients wrote needs cluster version {}",
                                  proto::k_cluster_version_kafka)};
  }
  const auto saved = proto::attached<v1::SavedKafka>(page);
  if (!saved || saved->groups_size() > 1) return malformed_restore();
  return saved->groups().empty() ? append_outcome{}
                                 : import_offsets(state, saved->groups(0), position);
}

append_outcome import_cluster(state_tables& state, const proto::backup_page& page,
                              byte_span bytes) {
  stream_table& streams = state.streams;
  if (state.rules() >= proto::k_cluster_version_breaks && proto::has_attachment(page)) {
    const auto saved = proto::attached<v1::SavedCluster>(page);
    if (!saved) return malformed_restore();
    if (!streams.is_used()) state.breaks.adopt(saved->breaks().added());
  }
  streams.set_streams_max(std::max(streams.streams_max(), page.streams_max));
  streams.skip_ids(page.last_stream_id);
  if (page.last_stream_id != 0) state.breaks.release_ids();
  if (page.last_stream_id != 0 && state.rules() >= proto::k_cluster_version_safeguards) {
    const auto time_ms = static_cast<std::uint64_t>(streams.applied().timestamp_ms);
    const std::uint64_t last_shown = state.breaks.shown(streams.last_id());
    streams.skip_ids(state.breaks.stored(after_id_gap(last_shown, checksum64(bytes, time_ms))));
  }
  for (const auto& [prefix, settings] : page.defaults) {
    const bool is_new = !state.defaults.all().contains(prefix);
    if (is_new && state.defaults.all().size() >= defaults_table::k_defaults_max)
      return {.code = errc::limit_reached,
              .detail = fmt::format("no room for the defaults of '{}'; remove some", prefix)};
    if (auto refused = refuse_settings(nullptr, settings)) return *std::move(refused);
    if (is_new) state.defaults.put(prefix, settings);
  }
  return {};
}

void hold_for_undo(state_tables& state, const stream_row& copy, std::string_view mark) {
  const auto undo = proto::undo_mark::parse(mark);
  if (undo && state.rules() >= (undo->holder ? proto::k_cluster_version_breaks
                                             : proto::k_cluster_version_one_history))
    state.kept.hold(copy.id, *undo);
}

/// That of the deleted stream, if an undo brings it back under its name.
subject_id owner_of_copy(const state_tables& state, std::string_view name, std::string_view mark) {
  const auto undo = proto::undo_mark::parse(mark);
  if (!undo) return k_no_subject;
  const v1::KeptStream* const was =
      state.kept.deleted(undo->source != 0 ? undo->source : undo->holder.value_or(0));
  return was != nullptr && was->name() == name ? was->owner() : k_no_subject;
}

append_outcome open_import(state_tables& state, const proto::saved_stream& saved) {
  if (saved.cursors.size() != 1 || !saved.cursors[0].name.starts_with(proto::k_restore_mark))
    return cannot_restore(saved.name, "the command has no mark");
  const std::string& mark = saved.cursors[0].name;
  const stream_row* known = state.streams.find(saved.name);
  if (known != nullptr && state.cursors.find(known->id, mark) != nullptr) {
    hold_for_undo(state, *known, mark);  // it may have begun before the upgrade
    return {};
  }
  // The client cannot know in advance that the name is held. It finds the stream missing, and
  // restores the others.
  if (known == nullptr && state.streams.forks().is_held(saved.name)) return {};
  const bool is_free = known == nullptr || (known->name == k_default_stream &&
                                            known->next_offset == 0 && !known->importing);
  if (!is_free) return cannot_restore(saved.name, "it already exists", errc::already_exists);
  if (known == nullptr) {
    if (state.streams.name_count() >= state.streams.streams_max())
      return state.streams.too_many_streams();
    // Readers resume with the id, so keep it if this log has not used it.
    if (saved.id != 0) state.streams.skip_ids(saved.id - 1);
    const bool is_reserved =
        state.breaks.is_reserved(saved.id) && state.breaks.head().mark().starts_with(mark);
    known = &create_stream(state, saved.name, {}, owner_of_copy(state, saved.name, mark),
                           is_reserved ? saved.id : 0);
  }
  if (!state.breaks.awaits_streams()) state.breaks.note_border(*known);  // 'default'
  stream_row* const s = &state.streams.edit(*known);
  if (!saved.durable.content_type.empty() && s->name != k_default_stream) {
    s->durable = std::make_unique<stream_row::protocol>(durable_info{saved.durable.content_type});
    const std::uint64_t source = saved.durable.fork.source_id;
    if (source != 0 && source < s->id && s->id == saved.id &&
        (state.streams.find(source) == nullptr || state.streams.find(source)->importing)) {
      s->durable->fork = saved.durable.fork;
      state.streams.forks().add(source);
    }
  }
  s->created_ms = std::min(saved.created_ms, state.streams.applied().timestamp_ms);
  s->next_offset = saved.bounds.lowest.value();
  state.retention.remove(*s);
  s->limited = s->next_offset == 0 ? nullptr : std::make_unique<stream_row::limits>();
  if (s->limited) s->limited->floor.offset = s->next_offset;
  s->importing = true;
  // The cluster's retention must spare it from the first record on.
  configure_stream(state, *s, {.compact = saved.settings.compact != 0 && !s->durable ? 1U : 0U},
                   death_kind::retention);
  state.compaction.follow(s->id);
  state.cursors.put_mark(*s, mark);
  hold_for_undo(state, *s, mark);
  if (const auto undo = proto::undo_mark::parse(mark)) begin_passing(state, *s, *undo);
  return {};
}

append_outcome import_runs(state_tables& state, const proto::backup_page& page,
                           const write_step& at) {
  std::uint64_t position = at.position;
  for (const proto::saved_run& saved : page.runs) {
    const stream_row* const found = state.streams.find(saved.stream);
    if (found == nullptr || !found->importing)
      return {.code = errc::not_found,
              .detail = fmt::format("stream {} is not being restored", saved.stream)};
    stream_row& s = state.streams.edit(*found);
    state.kept.note_written(s.id);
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
    state.quotas.resize(s, s.total_bytes, r.end_bytes());
    s.total_bytes = r.end_bytes();
    r.time_ms = static_cast<std::uint64_t>(s.last_append_ms);
    if (saved.sparse)
      state.compaction.restored_gaps(s.id, saved.count - proto::spread_of(saved).end);
    if (!saved.is_gap()) {
      state.subscriptions.stored(s.name, r.position, r.count, at.out.changed);
      if (state.kept.holds().contains(s.id)) pass_copied(state, s, r.count);
    }
    cut_run(state, s, saved.bytes.span(), saved.count, at);
    at.wake(s.name);
  }
  return {};
}

/// No error if the stream may be finished, or is.
append_outcome check_finish(state_tables& state, const proto::saved_stream& saved) {
  const stream_row* const known = state.streams.find(saved.name);
  if (known == nullptr || known->id != saved.id)
    return cannot_restore(saved.name, "it was deleted meanwhile", errc::not_found);
  if (!known->importing) return {};
  const stream_row* const s = &state.streams.edit(*known);
  if (s->next_offset != saved.bounds.next.value())
    return cannot_restore(saved.name, "records are missing");
  if (saved.cursors.size() > cursor_table::k_stream_cursors_max)
    return cannot_restore(saved.name, "it has too many cursors", errc::limit_reached);
  if (auto refused = refuse_settings(s, saved.settings)) return *std::move(refused);
  if (state.kept.is_merge(s->id) && state.groups.expelled_count() > 0)
    return cannot_restore(saved.name, "members of Kafka groups have not joined again yet",
                          errc::unavailable);
  return {};
}

append_outcome finish_import(state_tables& state, const proto::saved_stream& saved,
                             const v1::SavedPlaces::Stream* places, std::uint64_t purged_offset,
                             const write_step& at) {
  if (auto checked = check_finish(state, saved); checked.code != errc::none) return checked;
  const stream_row* const known = state.streams.find(saved.name);
  if (!known->importing) return {};
  stream_row* const s = &state.streams.edit(*known);
  if (const status passed = finish_passing(state, *s, places, at); !passed)
    return cannot_restore(saved.name, passed.error().detail, passed.code());
  if (places != nullptr && places->after_first_open() != 0)
    state.breaks.end_border_at(*s, places->after_first_open() - 1);
  if (purged_offset != 0) state.compaction.inherit_purge(s->id, purged_offset);
  state.kept.note_undone(*s);
  remove_import_mark(state, *s, death_kind::other);
  for (const cursor_info& one : saved.cursors) {
    // A committed offset is there already, and may be beyond the end.
    if (state.groups.commit_of(s->id, one.name) == nullptr)
      state.cursors.put(*s, one.name, one.offset);
  }
  // The stream could not be used since the backup, so its idle time starts again.
  stream_settings settings = saved.settings;
  if (s->name == k_default_stream) settings.expire_ms = 0;
  s->last_append_ms = settings.expire_ms != 0 ? state.streams.applied().timestamp_ms
                                              : std::clamp(saved.last_append_ms, s->last_append_ms,
                                                           state.streams.applied().timestamp_ms);
  if (s->durable) {
    s->durable->expiry = saved.durable.expiry;
    s->durable->closed = saved.durable.closed;
    s->durable->last_seq = saved.last_seq;
    s->durable->used_ms = state.streams.applied().timestamp_ms;
    s->ensure_limits();
  }
  configure_stream(state, *s, settings, death_kind::other);
  state.streams.expiries().follow(*s);
  return {};
}

append_outcome finish_imports(state_tables& state, const proto::backup_page& page,
                              const write_step& at) {
  const bool has_places =
      proto::has_attachment(page) && state.rules() >= proto::k_cluster_version_breaks;
  const auto given = has_places ? proto::attached<v1::SavedPlaces>(page) : v1::SavedPlaces();
  if (!given) return malformed_restore();
  std::map<std::uint64_t, const v1::SavedPlaces::Stream*> places;
  for (const v1::SavedPlaces::Stream& one : given->places())
    places[one.id()] = &one;
  std::map<std::uint64_t, std::uint64_t> purged;
  if (state.rules() >= proto::k_cluster_version_proofs) {
    for (const proto::compaction_mark& mark : page.marks)
      purged[mark.stream] = mark.purged_offset;
  }
  // No command could resume a merge that has finished only some partitions.
  for (const proto::saved_stream& saved : page.streams) {
    if (!state.kept.is_merge(saved.id)) continue;
    if (auto checked = check_finish(state, saved); checked.code != errc::none) return checked;
  }
  for (const proto::saved_stream& saved : page.streams) {
    append_outcome outcome = finish_import(state, saved, places[saved.id], purged[saved.id], at);
    if (outcome.code != errc::none) return outcome;
    if (page.step == proto::restore_step::finish && page.has_transactions)
      state.journal.imported(saved.id, {saved.bounds.lowest.value(), saved.bounds.next.value()});
    at.wake(saved.name);
  }
  return {};
}

}  // namespace

append_outcome import_page(state_tables& state, const write_step& at) {
  using step = proto::restore_step;
  const auto& restore = std::get<proto::op::restore>(at.write[0].what);
  const auto page = proto::decode_page({nullptr, restore.page});
  if (!page || page->positions() != restore.positions) return malformed_restore();
  if (page->step == step::fill && proto::has_attachment(*page))
    return import_group(state, *page, at.position);
  if (page->step == step::fill) return import_runs(state, *page, at);
  ++state.revisions;
  if (page->step == step::cluster) return import_cluster(state, *page, restore.page);
  if (page->step != step::open) return finish_imports(state, *page, at);
  if (state.rules() >= proto::k_cluster_version_breaks &&
      std::ranges::any_of(page->streams,
                          [](const auto& s) { return proto::undo_mark::of_merge(s).has_value(); }))
    return malformed_restore();
  return open_imports(state, *page, at);
}

append_outcome open_imports(state_tables& state, const proto::backup_page& page,
                            const write_step& at) {
  // Earlier releases ignore the topics, and every replica must come to the same state.
  const bool has_topics =
      proto::has_attachment(page) && state.rules() >= proto::k_cluster_version_kafka;
  const auto kafka = has_topics ? proto::attached<v1::SavedKafka>(page) : v1::SavedKafka();
  if (!kafka) return malformed_restore();
  if (has_topics) {  // a refusal must not leave a part of a topic
    const auto missing =
        static_cast<std::uint64_t>(std::ranges::count_if(page.streams, [&](const auto& saved) {
          return state.streams.find(saved.name) == nullptr;
        }));
    if (missing > 0 && state.streams.name_count() + missing > state.streams.streams_max())
      return state.streams.too_many_streams();
  }
  for (const proto::saved_stream& saved : page.streams) {
    if (has_topics && state.streams.forks().is_held(first_partition_of(saved.name))) continue;
    append_outcome outcome = open_import(state, saved);
    if (outcome.code != errc::none) return outcome;
    at.wake(saved.name);
  }
  return has_topics ? import_topics(state.streams, page, *kafka) : append_outcome{};
}

}  // namespace cairn::actors
