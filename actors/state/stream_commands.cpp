// Applies the commands that are not appends.
#include "actors/state/kafka/group_table.hpp"
#include "actors/state/kafka/journal_table.hpp"
#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/streams/topic_table.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "storage/base/planted_bug.hpp"

#include <fmt/format.h>

namespace cairn::actors {
namespace {

namespace op = proto::op;

/// True if `create` asks for these settings. A stream without a record limit is described with the
/// node's limit, so both count as the same.
bool asks_for(const op::create& create, const stream_settings& defaults,
              const stream_settings& existing) {
  stream_settings wanted = changed_by(create.settings, defaults);
  if (existing.max_record_bytes == 0 && wanted.max_record_bytes == create.node_record_bytes)
    wanted.max_record_bytes = 0;
  return wanted == existing;
}

append_outcome beyond_end(const stream_state::stream& s, std::uint64_t offset) {
  return {.code = errc::invalid_argument,
          .detail = fmt::format("offset {} is beyond the end of stream '{}'; its next offset is {}",
                                offset, s.name, s.next_offset)};
}

}  // namespace

stream_settings stream_state::defaults_for(std::string_view name) const {
  // The longest prefix wins. It is also a prefix of every text that sorts between it and the name.
  for (auto after = defaults_.upper_bound(name); after != defaults_.begin();
       after = defaults_.upper_bound(name)) {
    const auto& [prefix, settings] = *std::prev(after);
    if (name.starts_with(prefix)) return settings;
    name = {name.begin(), std::ranges::mismatch(name, prefix).in1};
  }
  return {};
}

append_outcome stream_state::set_defaults(const proto::command& c) {
  const stream_settings settings = changed_by(c.settings(), {});
  if (auto refused = refuse_settings(nullptr, settings)) return *std::move(refused);
  const std::uint64_t row =
      checksum64(as_byte_span(c.stream)) >> (k_row_kind_bits + k_row_subkind_bits);
  ++revisions_;
  const bool existed = defaults_.erase(std::string(c.stream)) > 0;
  if (c.settings() == settings_change{}) {
    defaults_owners_.set(row, k_no_subject);
    return {};
  }
  if (defaults_.size() >= k_defaults_max)
    return {
        .code = errc::limit_reached,
        .detail = fmt::format("{} prefixes already have defaults; remove some", k_defaults_max)};
  if (!existed) {
    if (auto refused =
            over_share(defaults_owners_.shares(), c.subject, 1, defaults_.size(), k_defaults_max))
      return *std::move(refused);
    defaults_owners_.set(row, c.subject);
  }
  defaults_.emplace(c.stream, settings);
  may_limit_records_ |= settings.max_record_bytes != 0;
  return {};
}

append_outcome stream_state::manage(const proto::command& c, const context& at) {
  if (c.is<op::restore>()) return import_page(at);
  if (const auto* consumer = c.as<op::consumer>()) return apply_consumer(consumer->body, at);
  if (const auto* kafka = c.as<op::kafka>()) return apply_kafka(kafka->body, at);
  if (const auto* call = c.as<op::transaction>()) return apply_transaction(call->body, at);
  if (c.is<op::remove_topic>()) return remove_topic(c, at);
  if (const auto* history = c.as<op::history>()) {
    const stream* const first = lookup(k_default_stream);
    append_outcome outcome = history_->apply(
        history->body,
        {at.entry.index, at.entry.base_offset, at.entry.timestamp_ms, first->total_bytes, rules_});
    if (outcome.code == errc::none) compaction_->follow_packs(history->body);
    return outcome;
  }
  if (const auto* about = c.as<op::compaction>()) {
    const std::uint64_t round_before = compaction_->round();
    append_outcome outcome = compaction_->apply(about->body);
    if (compaction_->round() != round_before) ++revisions_;
    return outcome;
  }
  if (const auto* patch = c.as<op::patch_settings>()) return settings_.apply(patch->body);
  if (const auto* limit = c.as<op::set_streams_max>()) {
    streams_max_ = limit->streams_max;
    return {};
  }
  if (c.is<op::set_defaults>()) return set_defaults(c);
  if (!c.is<op::set_cursor>() && !c.is<op::remove_cursor>() && !c.is<op::renew>())
    at.out.changed.push_back(std::hash<std::string_view>{}(c.stream));
  if (stream* const s = lookup(c.stream)) return manage_stream(*s, c, at);
  if (c.durable) return missing_durable(c.stream);
  if (!c.is<op::create>())
    return {.code = errc::not_found, .detail = fmt::format("stream '{}' does not exist", c.stream)};
  if (auto refused = refuse_streams(1, by_id_.size())) return *std::move(refused);
  const stream_settings settings = changed_by(c.settings(), defaults_for(c.stream));
  if (auto refused = refuse_settings(nullptr, settings)) return *std::move(refused);
  create(c.stream, settings, c.subject);
  return {};
}

append_outcome stream_state::manage_stream(stream& s, const proto::command& c, const context& at) {
  if (const auto plain = c.spares_groups ? check_plain_cursor(s.name, c.cursor()) : status();
      !plain)
    return {.code = plain.code(), .detail = plain.error().detail};
  if (const auto* to = c.as<op::set_cursor>()) return set_cursor(s, *to, c.expected);
  if (const auto* to = c.as<op::remove_cursor>()) return remove_cursor(s, to->name);
  const bool removes =
      c.is<op::remove>() || (c.is<op::configure>() && changed_by(c.settings(), {}).expire_ms != 0);
  if (removes && s.name == k_default_stream)
    return {.code = errc::invalid_argument,
            .detail = "the stream 'default' cannot be deleted or expire; trim it instead"};
  if (auto refused = refuse_partition(s, c)) return *std::move(refused);
  if (const auto* wanted = c.as<op::create>()) {
    if (asks_for(*wanted, defaults_for(s.name), s.settings()) ||
        asks_for(*wanted, {}, s.settings()))
      return {.replayed = true};
    if (auto refused = refuse_settings(&s, changed_by(wanted->settings, {})))
      return *std::move(refused);
    return {.code = errc::already_exists,
            .detail = fmt::format("stream '{}' already exists with other settings", s.name)};
  }
  if (c.is<op::renew>()) {
    if (s.durable) s.durable->used_ms = at.entry.timestamp_ms;
    touch(s);
    return {};
  }
  if (const auto* change = c.as<op::configure>()) return change_settings(s, change->settings);
  if (const auto* trim = c.as<op::trim>()) {
    if (trim->before_offset > s.next_offset) return beyond_end(s, trim->before_offset);
    // This abandons its restore, as deleting does for other streams.
    if (s.importing && s.name == k_default_stream) remove_import_mark(s);
    if (trim->before_offset <= floor_of(s).offset) return {.replayed = true};
    if (!s.limited) s.limited = std::make_unique<stream::limits>();
    s.limited->floor.offset = trim->before_offset;
    compaction_->follow(s.id);
    subscriptions_->removed(s.name, s.id, trim->before_offset, false, at.out.changed);
    touch(s);
    add_event(s, at);
  } else {
    const auto* const expire = c.as<op::expire>();
    CAIRN_CHECK(expire != nullptr || removes, "no rule for commands of kind {}", c.what.index());
    const auto due_ms = static_cast<std::uint64_t>(expiry_of(s));
    if (expire != nullptr && (due_ms == 0 || due_ms > expire->time_ms)) return {.replayed = true};
    add_event(s, at);
    remove(s, at);
  }
  ++removals_;
  return {};
}

void stream_state::add_event(const stream& s, const context& at) {
  storage::run& event = add_run(at.bytes, at.position, at);
  at.out.may_expire = true;
  event.previous = s.id;  // lets a backup find the deleted stream's name
  event.bytes_before = event_bytes_;
  event_bytes_ += at.bytes.size();
}

std::optional<append_outcome> stream_state::refuse_settings(const stream* s,
                                                            const stream_settings& settings) {
  std::string why(fault_of(settings));
  if (settings.compact != 0 && s != nullptr && s->durable)
    why =
        fmt::format("compact: stream '{}' has a content type, so it cannot be compacted", s->name);
  if (why.empty()) return std::nullopt;
  return append_outcome{.code = errc::invalid_argument, .detail = std::move(why)};
}

append_outcome stream_state::change_settings(stream& s, const settings_change& change) {
  const stream_settings before = s.settings();
  const topic_table::row_ptr topic = topics_->find(s.id);
  // A topic from before compaction has its times only in its row.
  const bool opts_in = changed_by(change, before).compact > before.compact;
  const auto changed = [&](const stream_settings& now) {
    return changed_by(change, opts_in ? proto::with_times_of(topic.get(), now) : now);
  };
  if (auto refused = refuse_settings(&s, changed(before))) return *std::move(refused);
  if (v1::TopicRow row = topic ? *topic : v1::TopicRow();
      topic && (proto::drop_overruled(row, change, before) || opts_in)) {
    row.set_revision(row.revision() + 1);
    topics_->put(*this, s.id, std::move(row));
  }
  if (changed(before) == before) return {};
  for (stream* const partition : partitions_of(s))
    configure(*partition, changed(partition->settings()));
  ++removals_;
  return {};
}

void stream_state::keep_settings(stream& s, const stream_settings& settings) {
  if (!s.limited) s.limited = std::make_unique<stream::limits>();
  s.limited->settings = shared_settings_.share(settings);
  may_limit_records_ |= settings.max_record_bytes != 0;
}

void stream_state::configure(stream& s, const stream_settings& settings) {
  if (settings == s.settings()) return;
  if (!s.limited) s.limited = std::make_unique<stream::limits>();
  if (settings.retention_bytes != s.settings().retention_bytes) steps_.remove(s.id);
  s.limited->floor = floor_of(s);  // a longer retention must not revive records
  keep_settings(s, settings);
  compaction_->follow(s.id);
  queue_expiry(s, expiry_of(s));
  watch_age(s);
  touch(s);
}

void stream_state::remove(stream& s, const context& at) {
  const std::uint64_t id = s.id;
  const bool held_readers = transactions_->first_open_position(id).has_value();
  journal_->removes(id);
  transactions_->stream_removed(id);
  if (held_readers) subscriptions_->released(s.name, id, at.position, at.out.changed);
  subscriptions_->removed(s.name, id, s.next_offset, true, at.out.changed);
  for (auto it = cursors_.lower_bound({id, {}}); it != cursors_.end() && it->first.first == id;
       it = cursors_.erase(it)) {
    changed_cursors_[it->second.row] = nullptr;
    own_cursor(id, it->second.row, k_no_subject);
    groups_->cursor_removed(it->second.row);
  }
  topics_->remove(id);
  times_.remove(id);
  producers_.remove(id);
  steps_.remove(id);
  compaction_->remove(id);
  if (s.durable) remove_durable(s);
  if (!held_.contains(id)) stream_owners_.set(id, k_no_subject);
  queue_expiry(s, 0);
  touch(s);
  if (planted(63)) std::erase(changed_streams_, id);
  ordered_.erase(&s);
  by_name_.erase(s.name);
  by_id_.erase(id);
}

append_outcome stream_state::remove_cursor(stream& s, std::string_view name) {
  const auto found = cursors_.find({s.id, std::string(name)});
  if (found == cursors_.end())
    return {.code = errc::not_found,
            .detail = fmt::format("stream '{}' has no cursor '{}'", s.name, name)};
  changed_cursors_[found->second.row] = nullptr;
  own_cursor(s.id, found->second.row, k_no_subject);
  journal_->watch_cursor(s.id, name, [&] {
    groups_->cursor_removed(found->second.row);
    cursors_.erase(found);
  });
  --s.cursor_count;
  return {};
}

append_outcome stream_state::set_cursor(stream& s, const op::set_cursor& to,
                                        std::optional<record_offset> expected) {
  const auto found = cursors_.find({s.id, std::string(to.name)});
  const bool exists = found != cursors_.end();
  const record_offset now = exists ? found->second.offset : record_offset{};
  // A consumer of a deleted stream must not move a cursor in its successor.
  if (expected && (!exists || *expected != now)) {
    return {.code = errc::expected_offset_missed,
            .detail = fmt::format("expected cursor '{}' at offset {}, but it {}", to.name,
                                  expected->value(),
                                  exists ? fmt::format("is at {}", now.value()) : "does not exist"),
            .offset = now};
  }
  if (to.offset > s.next_offset) return beyond_end(s, to.offset);
  const subject_id who = write_[0].subject;
  if (auto refused = exists ? std::nullopt : refuse_cursor(s, who)) return *std::move(refused);
  journal_->watch_cursor(s.id, to.name, [&] {
    groups_->cursor_moved(put_cursor(s, to.name, record_offset(to.offset), who),
                          applied_.timestamp_ms);
  });
  return {.offset = record_offset(to.offset)};
}

std::optional<append_outcome> stream_state::refuse_cursor(const stream& s, subject_id who) const {
  // Open transactions have reserved some, because their commit must not fail.
  const std::uint64_t here = s.cursor_count + transactions_->reserved_cursors(s.id, k_no_subject);
  const std::uint64_t total = cursors_.size() + transactions_->reserved_cursors(0, k_no_subject);
  const std::uint64_t own_here = transactions_->reserved_cursors(s.id, who);
  const std::uint64_t own = transactions_->reserved_cursors(0, who);
  if (here >= k_stream_cursors_max || total >= k_cursors_max) {
    return append_outcome{
        .code = errc::limit_reached,
        .detail = fmt::format("too many cursors: the limit is {} per stream and {} in total",
                              k_stream_cursors_max, k_cursors_max)};
  }
  if (auto refused = over_share(cursor_owners_.shares(), who, 1 + own, total - own, k_cursors_max))
    return refused;
  return over_share(stream_cursor_shares_, subject_in(s.id, who), 1 + own_here, here - own_here,
                    k_stream_cursors_max);
}

subject_id stream_state::subject_in(std::uint64_t stream_id, subject_id who) {
  // Subjects are hashes, so the sums do not collide.
  return who == k_no_subject ? who : who + stream_id;
}

void stream_state::own_cursor(std::uint64_t stream_id, std::uint64_t row, subject_id who) {
  stream_cursor_shares_.remove(subject_in(stream_id, cursor_owners_.of(row)));
  cursor_owners_.set(row, who);
  stream_cursor_shares_.add(subject_in(stream_id, cursor_owners_.of(row)));
}

std::uint64_t stream_state::put_cursor(stream& s, std::string_view name, record_offset offset,
                                       subject_id owner) {
  const auto [found, added] = cursors_.try_emplace({s.id, std::string(name)});
  if (added) {
    found->second.row = ++last_cursor_row_;
    own_cursor(s.id, last_cursor_row_, owner);
    ++s.cursor_count;
  }
  found->second.offset = offset;
  changed_cursors_[found->second.row] = &*found;
  return found->second.row;
}

std::vector<cursor_info> stream_state::cursors(const stream& of, const std::string& name) const {
  std::vector<cursor_info> found;
  for (auto it = cursors_.lower_bound({of.id, name}); it != cursors_.end(); ++it) {
    if (it->first.first != of.id || (!name.empty() && it->first.second != name)) break;
    found.push_back({it->first.second, it->second.offset});
  }
  return found;
}

}  // namespace cairn::actors
