#include "actors/state/rules/removal_rules.hpp"

#include "actors/state/rules/kafka_saver.hpp"
#include "actors/state/rules/place_rules.hpp"
#include "actors/state/upkeep/removal_order.hpp"
#include "proto/backup_page.hpp"
#include "proto/settings_codec.hpp"

namespace cairn::actors {
namespace {

/// A row has the cursors of its streams only if they fit in this.
constexpr std::size_t k_kept_cursor_bytes_max = std::size_t{1} << 20U;

constexpr std::size_t cluster_setting_number(std::uint64_t cluster_settings::*value) {
  std::size_t i = 0;
  while (k_cluster_settings.at(i).value != value)
    ++i;
  return i;
}
constexpr std::size_t k_undo_setting = cluster_setting_number(&cluster_settings::undo_ms);

bool keeps_removals(const state_tables& state) {
  return state.rules() >= proto::k_cluster_version_undo &&
         state.settings.values()[k_undo_setting].value_or(state.kept.head().undo_ms()) != 0;
}

/// 0 is no limit.
bool is_tighter_limit(std::uint64_t before, std::uint64_t after) {
  return after != 0 && (before == 0 || after < before);
}

// Backups leave out the node's own streams, and an abandoned restore can be repeated.
bool is_of_users(const stream_row* s) {
  return !s->importing && !s->name.starts_with('_');
}

bool is_worth_keeping(const state_tables& state, std::span<const stream_row* const> all) {
  return keeps_removals(state) && std::ranges::any_of(all, [&](const stream_row* s) {
           const storage::run_floor floor = state.streams.floor_of(*s);
           return is_of_users(s) && floor.offset < s->next_offset &&
                  std::cmp_less_equal(floor.time_ms, s->last_append_ms) &&
                  std::min(floor.position, state.kept.expired_below().value()) <= s->last_position;
         });
}

void describe_kept(const state_tables& state, const stream_row& s, bool deletes,
                   v1::KeptStream& to) {
  to.set_id(s.id);
  to.set_name(s.name);
  if (s.settings() != k_usual_settings) {
    for (const stream_setting& one : listed_settings(s.settings()))
      to.add_settings(s.settings().*one.value);
  }
  const storage::run_floor floor = state.streams.floor_of(s);
  to.set_floor_offset(floor.offset);
  to.set_floor_bytes(floor.bytes);
  to.set_floor_ms(floor.time_ms);
  to.set_floor_position(floor.position);
  to.set_next_offset(s.next_offset);
  to.set_total_bytes(s.total_bytes);
  to.set_last_position(s.last_position);
  to.set_last_append_ms(s.last_append_ms);
  const compaction_offsets marks = state.compaction.of(s.id);
  to.set_compact_to(marks.compact_to);
  to.set_purged_offset(marks.purged_offset);
  if (const std::uint64_t end = state.compaction.purged_tombstones_end(s.id);
      end != marks.purged_offset && state.rules() >= proto::k_cluster_version_proofs)
    to.set_purged_end(end);
  to.set_round(marks.round);
  const auto add_ranges = [&](const transaction_ranges& ranges) {
    for (auto one = ranges.next(s.id); one; one = ranges.next(s.id, one->end)) {
      to.add_uncommitted(one->first);
      to.add_uncommitted(one->end);
    }
  };
  add_ranges(state.transactions.open_ranges());
  if (deletes) add_ranges(state.transactions.aborted());
  // No two overlap, so the pairs stay together.
  std::sort(to.mutable_uncommitted()->begin(), to.mutable_uncommitted()->end());
  to.set_may_have_gaps(state.compaction.may_have_gaps(s.id) || !to.uncommitted().empty());
  if (!deletes || state.rules() < proto::k_cluster_version_breaks) return;
  to.set_owner(state.streams.owner_of(s));
  to.set_had_open(state.transactions.first_open_position(s.id).has_value());
}

v1::RemovalRow begin_removal(const state_tables& state, v1::RemovalRow::Kind kind,
                             std::uint64_t position, std::string_view sender) {
  v1::RemovalRow row;
  row.set_kind(kind);
  row.set_position(position);
  row.set_index(state.streams.applied().entry.index.value());
  row.set_time_ms(state.streams.applied().timestamp_ms);
  if (!sender.empty()) row.set_subject(std::string(sender));
  return row;
}

v1::RemovalRow removal_of(const state_tables& state, v1::RemovalRow::Kind kind,
                          std::span<const stream_row* const> all, const write_step& at) {
  v1::RemovalRow row = begin_removal(state, kind, at.position, at.write[0].sender);
  const bool deletes = kind == v1::RemovalRow::DELETE || kind == v1::RemovalRow::GONE;
  for (const stream_row* const s : all)
    describe_kept(state, *s, deletes, *row.add_streams());
  if (const auto topic = state.streams.topics().find(all[0]->id)) {
    v1::SavedKafka saved;
    saved.add_topics()->set_stream_id(all[0]->id);
    (*saved.mutable_topics(0)->mutable_row() = *topic).clear_spared();
    row.set_kafka(saved.SerializeAsString());
  }
  return row;
}

proto::saved_stream saved_for_undo(const state_tables& state, const stream_row& s) {
  const record_offset next(s.next_offset);
  proto::saved_stream saved{
      {s.name,
       {record_offset(state.streams.floor_of(s).offset), next},
       s.total_bytes,
       s.created_ms,
       s.last_append_ms,
       s.settings(),
       s.durable ? static_cast<const durable_info&>(*s.durable) : durable_info{}},
      s.id,
      s.durable ? s.durable->last_seq : "",
      state.cursors.list(s)};
  for (cursor_info& cursor : saved.cursors)  // only committed offsets can be beyond the end
    cursor.offset = std::min(cursor.offset, next);
  return saved;
}

v1::RemovalRow row_of_deletion(state_tables& state, v1::RemovalRow::Kind kind,
                               std::span<const stream_row* const> all, std::size_t cursor_bytes_max,
                               const write_step& at) {
  v1::RemovalRow row = removal_of(state, kind, all, at);
  kafka_saver kafka;
  std::vector<proto::backup_page> pages(all.size());
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < all.size(); ++i) {
    proto::saved_stream& saved = pages[i].streams.emplace_back(saved_for_undo(state, *all[i]));
    if (bytes <= cursor_bytes_max) bytes += kafka.add(state, *all[i]);
    for (const cursor_info& cursor : saved.cursors)
      bytes += cursor.name.size() + sizeof(std::uint64_t);
  }
  row.set_lacks_cursors(bytes > cursor_bytes_max);
  if (!row.lacks_cursors() && !kafka.saved().groups().empty())
    row.set_kafka(kafka.saved().SerializeAsString());
  auto kept = row.mutable_streams()->begin();
  for (proto::backup_page& page : pages) {
    if (row.lacks_cursors()) page.streams[0].cursors.clear();
    const std::string encoded = proto::encode_page(page);
    (kept++)->set_page(encoded);  // a copy has no spare capacity
  }
  if (kind == v1::RemovalRow::DELETE) keep_places(state, row);
  return row;
}

void change_cluster_retention(state_tables& state, const v1::ClusterRetention& now,
                              std::uint64_t position, std::string_view sender) {
  const v1::ClusterRetention& before = state.kept.head().retention();
  const std::uint64_t first = state.streams.applied().first_position.value();
  if (keeps_removals(state) && first < position &&
      (is_tighter_limit(before.ms(), now.ms()) || is_tighter_limit(before.bytes(), now.bytes()))) {
    v1::RemovalRow row = begin_removal(state, v1::RemovalRow::RETENTION, position, sender);
    *row.mutable_retention() = before;
    row.set_first_position(first);
    state.kept.add(std::move(row));
    state.deaths.report({.from = first, .end = position}, death_kind::other);
  }
  state.kept.set_retention(now);
}

bool may_hold_or_renew(const state_tables& state, const proto::command& c) {
  if (state.rules() < proto::k_cluster_version_one_history) return false;
  const auto* const restore = c.as<proto::op::restore>();
  if (restore == nullptr) return c.may_remove();
  const auto page = proto::decode_page({nullptr, restore->page});
  return page && page->step == proto::restore_step::open;
}

}  // namespace

void keep_deleted(state_tables& state, std::span<const stream_row* const> all,
                  const write_step& at) {
  // A stream without live records still has its offsets, settings and cursors.
  const bool is_removal = !at.write[0].is<proto::op::expire>() &&
                          (state.rules() >= proto::k_cluster_version_replace
                               ? keeps_removals(state) && std::ranges::any_of(all, is_of_users)
                               : is_worth_keeping(state, all));
  const auto has_rows = [&](const stream_row* s) { return state.kept.has_rows_of(s->id); };
  if (!is_removal && std::ranges::none_of(all, has_rows)) return;
  state.kept.add(row_of_deletion(state, is_removal ? v1::RemovalRow::DELETE : v1::RemovalRow::GONE,
                                 all, k_kept_cursor_bytes_max, at));
}

// Its cursors are in use, so it keeps more of them.
v1::RemovalRow row_of_holder(state_tables& state, std::span<const stream_row* const> all,
                             const write_step& at) {
  return row_of_deletion(state, v1::RemovalRow::DELETE, all, 16 * k_kept_cursor_bytes_max, at);
}

void keep_trimmed(state_tables& state, const stream_row& s, std::uint64_t before_offset,
                  const write_step& at) {
  const std::array all{&s};
  if (!is_worth_keeping(state, all)) return;
  v1::RemovalRow row = removal_of(state, v1::RemovalRow::TRIM, all, at);
  row.mutable_streams(0)->set_trimmed_to(before_offset);
  keep_places(state, row);
  state.kept.add(std::move(row));
}

retention_change::retention_change(state_tables& state, const stream_row* first,
                                   const write_step& at)
    : state_(state) {
  if (first == nullptr) return;
  const std::vector<const stream_row*> all = state.streams.partitions_of(*first);
  if (is_worth_keeping(state, all)) row_ = removal_of(state, v1::RemovalRow::RETENTION, all, at);
  was_spared_ = state.streams.topics().spared_from(first->id).has_value();
}

void retention_change::finish() {
  const v1::ClusterRetention& of_cluster = state_.kept.head().retention();
  const auto keeps_less = [&](const v1::KeptStream& kept) {
    const stream_row& s = *state_.streams.find(kept.id());
    const stream_settings before = settings_before(kept);
    for (const auto limit : {&stream_settings::retention_ms, &stream_settings::retention_bytes,
                             &stream_settings::retention_records, &stream_settings::expire_ms}) {
      if (is_tighter_limit(before.*limit, s.settings().*limit)) return true;
    }
    // Without compaction, its own limits count every update, and the cluster's are new to it.
    if (before.compact > s.settings().compact &&
        (s.settings().retention_bytes | s.settings().retention_records) != 0)
      return true;
    return was_spared_ && !state_.streams.topics().spared_from(s.id) &&
           ((of_cluster.ms() | of_cluster.bytes()) != 0 ||
            state_.streams.floor_of(s).position > kept.floor_position());
  };
  if (std::ranges::none_of(row_.streams(), keeps_less)) return;
  keep_places(state_, row_);
  state_.kept.add(std::move(row_));
}

// After a reset the flags decide, and the leader's next control entry tells what they say.
append_outcome patch_settings(state_tables& state, std::string_view body, const write_step& at) {
  append_outcome outcome = state.settings.apply(body);
  auto patch = proto::decode_patch(body);
  if (!patch || state.rules() < proto::k_cluster_version_undo) return outcome;
  const auto ms = (*patch)[cluster_setting_number(&cluster_settings::retention_ms)];
  const auto bytes = (*patch)[cluster_setting_number(&cluster_settings::retention_bytes)];
  v1::ClusterRetention now = state.kept.head().retention();
  if (ms) now.set_ms(*ms);
  if (bytes) now.set_bytes(*bytes);
  if (ms || bytes) change_cluster_retention(state, now, at.position, at.write[0].sender);
  return outcome;
}

bool control_removals(state_tables& state, const log_control& control) {
  if (control.removals.empty()) return true;
  v1::RemovalControl c;
  if (std::max(state.rules(), control.rules) < proto::k_cluster_version_undo ||
      !parse_row(control.removals, c))
    return false;
  state.kept.end_through(log_index(c.ends_through()));
  if (state.rules() >= proto::k_cluster_version_one_history) state.kept.end_named(c.ends());
  if (const v1::WantedSpace& wanted = c.frees();
      c.has_frees() && state.rules() >= proto::k_cluster_version_replace &&
      wanted.asked_at() >= state.kept.head().freed_at()) {
    state.kept.end_for_space(
        choose_removals(state.kept, state.history.end(), wanted.bytes(), wanted.only_routine())
            .numbers);
  }
  if (c.has_rows_max() && state.rules() >= proto::k_cluster_version_memory)
    state.kept.shrink_to(c.rows_max());
  if (c.has_undo_ms()) state.kept.set_undo_ms(c.undo_ms());
  if (!c.has_retention()) return true;
  if (!state.kept.head().has_retention()) state.kept.set_retention(c.retention());  // no change
  change_cluster_retention(state, c.retention(), state.streams.applied().next_position.value(), {});
  return true;
}

bool foresee_removals(const state_tables& state, const raft::entry& e, log_index& newest) {
  if (state.kept.has_merges()) return false;  // nothing ends their rows
  const bool keeps = keeps_removals(state);
  if (e.kind == raft::entry_kind::control) {
    const auto c =
        parse_command<v1::RemovalControl>(decode_control(e).value_or(log_control{}).removals);
    const bool names_all = c.ends().holds_none() && c.ends().begun_through() >= newest.value();
    if (names_all || c.ends_through() >= newest.value()) newest = {};
    if (keeps && c.has_retention()) newest = e.index;
    return keeps || c.undo_ms() == 0;
  }
  std::vector<proto::command> write;
  for (byte_span rest = e.payload.span(); e.kind == raft::entry_kind::data && !rest.empty();) {
    if (!proto::next_write(rest, write)) return false;
    if (keeps && write[0].may_remove()) newest = e.index;
    if (newest != log_index{} && may_hold_or_renew(state, write[0])) newest = e.index;
    if (const auto* const sent = write[0].as<proto::op::patch_settings>();
        sent != nullptr && !keeps) {
      const auto patch = proto::decode_patch(sent->body);
      if (patch && patch->contains(k_undo_setting)) return false;
    }
  }
  return true;
}

}  // namespace cairn::actors
