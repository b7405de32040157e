// Applies the commands that are not appends.
#include "actors/state/stream_state.hpp"
#include "storage/base/planted_bug.hpp"

#include <fmt/format.h>

namespace cairn::actors {
namespace {

namespace op = proto::op;

stream_settings changed_by(const settings_change& change, stream_settings settings) {
  for (std::size_t i = 0; i < change.size(); ++i) {
    if (change[i]) settings.*k_stream_settings[i].value = *change[i];
  }
  return settings;
}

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

append_outcome stream_state::manage(const proto::command& c, const context& at) {
  if (c.is<op::restore>()) return import_page(at);
  if (const auto* limit = c.as<op::set_streams_max>()) {
    streams_max_ = limit->streams_max;
    return {};
  }
  if (const auto* defaults = c.as<op::set_defaults>()) {
    defaults_.erase(std::string(c.stream));
    if (defaults->settings == settings_change{}) return {};
    if (defaults_.size() >= k_defaults_max)
      return {
          .code = errc::limit_reached,
          .detail = fmt::format("{} prefixes already have defaults; remove some", k_defaults_max)};
    defaults_.emplace(c.stream, changed_by(defaults->settings, {}));
    return {};
  }
  if (!c.is<op::set_cursor>() && !c.is<op::remove_cursor>() && !c.is<op::renew>())
    at.out.changed.push_back(std::hash<std::string_view>{}(c.stream));
  if (stream* const s = lookup(c.stream)) return manage_stream(*s, c, at);
  if (c.durable) return missing_durable(c.stream);
  if (!c.is<op::create>())
    return {.code = errc::not_found, .detail = fmt::format("stream '{}' does not exist", c.stream)};
  if (by_id_.size() >= streams_max_) return too_many_streams();
  create(c.stream, changed_by(c.settings(), defaults_for(c.stream)));
  return {};
}

append_outcome stream_state::manage_stream(stream& s, const proto::command& c, const context& at) {
  if (const auto* to = c.as<op::set_cursor>()) return set_cursor(s, *to, c.expected);
  if (const auto* to = c.as<op::remove_cursor>()) return remove_cursor(s, to->name);
  const bool removes =
      c.is<op::remove>() || (c.is<op::configure>() && changed_by(c.settings(), {}).expire_ms != 0);
  if (removes && s.name == k_default_stream)
    return {.code = errc::invalid_argument,
            .detail = "the stream 'default' cannot be deleted or expire; trim it instead"};
  if (const auto* wanted = c.as<op::create>()) {
    if (asks_for(*wanted, defaults_for(s.name), s.settings()) ||
        asks_for(*wanted, {}, s.settings()))
      return {.replayed = true};
    return {.code = errc::already_exists,
            .detail = fmt::format("stream '{}' already exists with other settings", s.name)};
  }
  if (c.is<op::renew>()) {
    if (s.durable) s.durable->used_ms = at.entry.timestamp_ms;
    touch(s);
    return {};
  }
  if (const auto* change = c.as<op::configure>()) {
    if (changed_by(change->settings, s.settings()) == s.settings()) return {};
    configure(s, changed_by(change->settings, s.settings()));
  } else if (const auto* trim = c.as<op::trim>()) {
    if (trim->before_offset > s.next_offset) return beyond_end(s, trim->before_offset);
    // This abandons its restore, as deleting does for other streams.
    if (s.importing && s.name == k_default_stream) remove_import_mark(s);
    if (trim->before_offset <= floor_of(s).offset) return {.replayed = true};
    if (!s.limited) s.limited = std::make_unique<stream::limits>();
    s.limited->floor.offset = trim->before_offset;
    touch(s);
    add_event(s, at);
  } else {
    const auto* const expire = c.as<op::expire>();
    CAIRN_CHECK(expire != nullptr || removes, "no rule for commands of kind {}", c.what.index());
    const auto due_ms = static_cast<std::uint64_t>(expiry_of(s));
    if (expire != nullptr && (due_ms == 0 || due_ms > expire->time_ms)) return {.replayed = true};
    add_event(s, at);
    remove(s);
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

append_outcome stream_state::remove_cursor(stream& s, std::string_view name) {
  const auto found = cursors_.find({s.id, std::string(name)});
  if (found == cursors_.end())
    return {.code = errc::not_found,
            .detail = fmt::format("stream '{}' has no cursor '{}'", s.name, name)};
  changed_cursors_[found->second.row] = nullptr;
  cursors_.erase(found);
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
  if (!exists && (s.cursor_count >= k_stream_cursors_max || cursors_.size() >= k_cursors_max)) {
    return {.code = errc::limit_reached,
            .detail = fmt::format("too many cursors: the limit is {} per stream and {} in total",
                                  k_stream_cursors_max, k_cursors_max)};
  }
  put_cursor(s, to.name, record_offset(to.offset));
  return {.offset = record_offset(to.offset)};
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
