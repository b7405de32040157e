// Applies the commands that are not appends.
#include "actors/state/stream_state.hpp"
#include "storage/base/planted_bug.hpp"

#include <fmt/format.h>

namespace cairn::actors {
namespace {

using proto::command_kind;

stream_settings changed_by(const proto::command& c, stream_settings settings) {
  for (std::size_t i = 0; i < c.settings.size(); ++i) {
    if (c.settings[i]) settings.*k_stream_settings[i].value = *c.settings[i];
  }
  return settings;
}

/// True if `create` asks for these settings. A stream without a record limit is described with the
/// node's limit, so both count as the same.
bool asks_for(const proto::command& create, const stream_settings& defaults,
              const stream_settings& existing) {
  stream_settings wanted = changed_by(create, defaults);
  if (existing.max_record_bytes == 0 && wanted.max_record_bytes == create.number)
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

append_outcome stream_state::manage(const proto::command& c, const context& at) {
  if (c.kind == command_kind::restore) return import_page(at);
  if (c.kind == command_kind::set_streams_max) {
    streams_max_ = c.number;
    return {};
  }
  if (c.kind == command_kind::set_defaults) {
    defaults_.erase(std::string(c.stream));
    if (c.settings == settings_change{}) return {};
    if (defaults_.size() >= k_defaults_max)
      return {
          .code = errc::limit_reached,
          .detail = fmt::format("{} prefixes already have defaults; remove some", k_defaults_max)};
    defaults_.emplace(c.stream, changed_by(c, {}));
    return {};
  }
  if (c.cursor.empty() && c.kind != command_kind::renew)
    at.out.changed.push_back(std::hash<std::string_view>{}(c.stream));
  if (stream* const s = lookup(c.stream)) return manage_stream(*s, c, at);
  if (c.durable) return missing_durable(c.stream);
  if (c.kind != command_kind::create)
    return {.code = errc::not_found, .detail = fmt::format("stream '{}' does not exist", c.stream)};
  if (by_id_.size() >= streams_max_) return too_many_streams();
  create(c.stream, changed_by(c, defaults_for(c.stream)));
  return {};
}

append_outcome stream_state::manage_stream(stream& s, const proto::command& c, const context& at) {
  const bool removes = c.kind == command_kind::remove ||
                       (c.kind == command_kind::configure && changed_by(c, {}).expire_ms != 0);
  if (removes && s.name == k_default_stream)
    return {.code = errc::invalid_argument,
            .detail = "the stream 'default' cannot be deleted or expire; trim it instead"};
  switch (c.kind) {
    case command_kind::create:
      if (asks_for(c, defaults_for(s.name), s.settings()) || asks_for(c, {}, s.settings()))
        return {.replayed = true};
      return {.code = errc::already_exists,
              .detail = fmt::format("stream '{}' already exists with other settings", s.name)};
    case command_kind::configure:
      if (changed_by(c, s.settings()) == s.settings()) return {};
      configure(s, changed_by(c, s.settings()));
      break;
    case command_kind::renew:
      if (s.durable) s.durable->used_ms = at.entry.timestamp_ms;
      touch(s);
      return {};
    case command_kind::expire:
      if (expiry_of(s) == 0 || static_cast<std::uint64_t>(expiry_of(s)) > c.number)
        return {.replayed = true};
      [[fallthrough]];
    case command_kind::remove:
      add_event(s, at);
      remove(s);
      break;
    case command_kind::trim:
      if (c.number > s.next_offset) return beyond_end(s, c.number);
      // This abandons its restore, as deleting does for other streams.
      if (s.importing && s.name == k_default_stream) remove_import_mark(s);
      if (c.number <= floor_of(s).offset) return {.replayed = true};
      if (!s.limited) s.limited = std::make_unique<stream::limits>();
      s.limited->floor.offset = c.number;
      touch(s);
      add_event(s, at);
      break;
    default:
      return change_cursor(s, c);
  }
  ++removals_;
  return {};
}

void stream_state::add_event(const stream& s, const context& at) {
  storage::run& event = add_run(at.bytes, at.position, at);
  event.previous = s.id;  // lets a backup find the deleted stream's name
  event.bytes_before = event_bytes_;
  event_bytes_ += at.bytes.size();
}

void stream_state::configure(stream& s, const stream_settings& settings) {
  if (settings == s.settings()) return;
  if (!s.limited) s.limited = std::make_unique<stream::limits>();
  s.limited->floor = floor_of(s);  // a longer retention must not revive records
  s.limited->settings = settings;
  queue_expiry(s, expiry_of(s));
  watch_age(s);
  touch(s);
}

void stream_state::remove(stream& s) {
  const std::uint64_t id = s.id;
  for (auto it = cursors_.lower_bound({id, {}}); it != cursors_.end() && it->first.first == id;
       it = cursors_.erase(it))
    changed_cursors_[it->second.row] = nullptr;
  if (s.durable) remove_durable(s);
  queue_expiry(s, 0);
  touch(s);
  if (planted(63)) std::erase(changed_streams_, id);
  ordered_.erase(&s);
  by_name_.erase(&s);
  by_id_.erase(id);
}

append_outcome stream_state::change_cursor(stream& s, const proto::command& c) {
  cursor_map::key_type key(s.id, c.cursor);
  auto found = cursors_.find(key);
  const bool exists = found != cursors_.end();
  if (c.kind == command_kind::remove_cursor) {
    if (!exists)
      return {.code = errc::not_found,
              .detail = fmt::format("stream '{}' has no cursor '{}'", s.name, c.cursor)};
    changed_cursors_[found->second.row] = nullptr;
    cursors_.erase(found);
    --s.cursor_count;
    return {};
  }
  const record_offset now = exists ? found->second.offset : record_offset{};
  // A consumer of a deleted stream must not move a cursor in its successor.
  if (c.expected && (!exists || *c.expected != now)) {
    return {.code = errc::expected_offset_missed,
            .detail = fmt::format("expected cursor '{}' at offset {}, but it {}", c.cursor,
                                  c.expected->value(),
                                  exists ? fmt::format("is at {}", now.value()) : "does not exist"),
            .offset = now};
  }
  if (c.number > s.next_offset) return beyond_end(s, c.number);
  if (!exists && (s.cursor_count >= k_stream_cursors_max || cursors_.size() >= k_cursors_max)) {
    return {.code = errc::limit_reached,
            .detail = fmt::format("too many cursors: the limit is {} per stream and {} in total",
                                  k_stream_cursors_max, k_cursors_max)};
  }
  put_cursor(s, c.cursor, record_offset(c.number));
  return {.offset = record_offset(c.number)};
}

void stream_state::put_cursor(stream& s, std::string_view name, record_offset offset) {
  const auto [found, added] = cursors_.try_emplace({s.id, std::string(name)});
  if (added) {
    found->second.row = ++last_cursor_row_;
    ++s.cursor_count;
  }
  found->second.offset = offset;
  changed_cursors_[found->second.row] = &*found;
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
