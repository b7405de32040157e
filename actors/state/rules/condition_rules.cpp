#include "actors/state/rules/condition_rules.hpp"

#include "actors/state/rules/write_step.hpp"
#include "storage/base/planted_bug.hpp"

#include <fmt/format.h>

namespace cairn::actors {
namespace {

// Each why_...() is empty if its condition holds.

std::string why_not_existence(const proto::command& c, std::string_view kind, std::string_view name,
                              bool exists) {
  if (c.only_if.exists.value_or(exists) == exists) return {};
  return fmt::format("{} '{}' {}", kind, name, exists ? "already exists" : "does not exist");
}

/// The highest offset of its stream that the command names.
std::uint64_t named_offset(const proto::command& c) {
  if (const auto* const set = c.as<proto::op::set_cursor>()) return set->offset;
  const auto* const trim = c.as<proto::op::trim>();
  return std::max(c.expected.value_or(record_offset{}).value(),
                  trim != nullptr ? trim->before_offset : 0);
}

std::string why_not_id(const break_table& breaks, const stream_row* s, const proto::command& c) {
  const std::uint64_t id = s == nullptr ? 0 : breaks.shown(s->id);
  const std::uint64_t wanted = c.only_if.stream_id.value_or(id);
  if (wanted == id) return {};
  if (s != nullptr && wanted != 0 && wanted == breaks.previous(s->id)) {
    if (named_offset(c) <= breaks.border(*s)) return {};
    return fmt::format(
        "stream id {} is valid only up to offset {}, where stream '{}' was rolled back; it now has "
        "the id {}",
        wanted, breaks.border(*s), c.stream, id);
  }
  return fmt::format("expected stream id {}, but stream '{}' {}", wanted, c.stream,
                     id == 0 ? "does not exist" : fmt::format("has the id {}", id));
}

std::optional<append_outcome> missed_if(std::string why, record_offset actual, std::uint64_t id) {
  if (why.empty()) return std::nullopt;
  return append_outcome{.code = errc::expected_offset_missed,
                        .detail = std::move(why),
                        .offset = actual,
                        .stream_id = id};
}

// Setting a cursor checks its `expected` itself.
std::optional<append_outcome> missed_on_cursor(const state_tables& state, const stream_row& s,
                                               const proto::command& c) {
  const auto* const cursor = state.cursors.find(s.id, c.cursor());
  const record_offset now = cursor != nullptr ? cursor->offset : record_offset{};
  std::string why = why_not_id(state.breaks, &s, c);
  if (why.empty()) why = why_not_existence(c, "cursor", c.cursor(), cursor != nullptr);
  if (why.empty() && c.only_if.exists == true && c.expected && *c.expected != now) {
    why = fmt::format("expected cursor '{}' at offset {}, but it is at {}", c.cursor(),
                      c.expected->value(), now.value());
  }
  return missed_if(std::move(why), now, s.id);
}

std::optional<append_outcome> missed_on_consumer(const state_tables& state, std::string_view body,
                                                 const proto::command& c) {
  const auto call = parse_command<v1::ConsumerCommand>(body);
  if (!call.has_cursor()) {
    const bool exists = state.subscriptions.find({call.name()}) != nullptr;
    return missed_if(why_not_existence(c, "subscription", call.name(), exists), {}, 0);
  }
  const auto found = state.log_cursors.all().find(call.name());
  const bool exists = found != state.log_cursors.all().end();
  return missed_if(why_not_existence(c, "cursor", call.name(), exists),
                   record_offset(exists ? found->second.shown(state.breaks.jumps()).value() : 0),
                   0);
}

}  // namespace

std::optional<append_outcome> missed_on_stream(const state_tables& state, const stream_row* s,
                                               const proto::command& c) {
  const record_offset next(s == nullptr ? 0 : s->next_offset);
  const std::uint64_t id = s == nullptr ? 0 : s->id;
  std::string why = why_not_id(state.breaks, s, c);
  if (why.empty()) why = why_not_existence(c, "stream", c.stream, s != nullptr);
  if (why.empty() && c.expected && *c.expected != next &&
      !(planted(62) && c.expected->next() == next)) {
    why = fmt::format("expected offset {}, but the next offset is {}", c.expected->value(),
                      next.value());
  }
  return missed_if(std::move(why), next, id);
}

std::optional<append_outcome> missed_condition(const state_tables& state, const proto::command& c) {
  namespace op = proto::op;
  if (!c.expected && !c.only_if.any()) return std::nullopt;
  if (const auto* const call = c.as<op::consumer>())
    return missed_on_consumer(state, call->body, c);
  const stream_row* const s = state.streams.find(c.stream);
  if (s == nullptr) return c.is<op::create>() ? missed_on_stream(state, s, c) : std::nullopt;
  if (c.is<op::set_cursor>() || c.is<op::remove_cursor>()) return missed_on_cursor(state, *s, c);
  return missed_on_stream(state, s, c);
}

}  // namespace cairn::actors
