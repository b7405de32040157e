#include "actors/state/rules/consumer_rules.hpp"

#include "actors/state/rules/cursor_rules.hpp"

namespace cairn::actors {
namespace {

append_outcome rolled_back(const break_table& breaks, std::uint64_t position, error why) {
  const auto resume = breaks.jumps().resume_position(shown_position(position));
  return {.code = why.code,
          .detail = std::move(why.detail),
          .position = record_offset(resume ? resume->value() : 0)};
}

std::optional<append_outcome> refuse_cursor_in_gap(const break_table& breaks,
                                                   const v1::ConsumerCommand& c) {
  const std::uint64_t position = c.cursor().change().position();
  // A restore takes its positions from the pages of backups, which have stored ones.
  if (c.cursor().restores() && !breaks.jumps().around(record_offset(position))) return std::nullopt;
  const auto stored = breaks.stored_position(shown_position(position));
  if (stored) return std::nullopt;
  return rolled_back(breaks, position, stored.error());
}

}  // namespace

append_outcome apply_consumer(state_tables& state, std::string_view body, const write_step& at) {
  // A command and its answer may have a thousand small parts each.
  google::protobuf::Arena memory;
  auto& c = *google::protobuf::Arena::CreateMessage<v1::ConsumerCommand>(&memory);
  if (!parse_row(body, c)) c.Clear();
  const auto has_error = [](const v1::Ack& ack) { return !ack.error().empty(); };
  if (c.has_restore() || std::ranges::any_of(c.acknowledge().acks(), has_error))
    state.last_error_entry = at.entry.index;
  if (auto refused = refuse_cursor_in_gap(state.breaks, c)) return *std::move(refused);
  // A redrive and the move of its cursor succeed or fail together.
  const stream_row* const dead =
      c.has_redrive() ? state.streams.find(c.redrive().stream_id()) : nullptr;
  const std::string mark = dead == nullptr ? "" : proto::redrive_cursor_of(c.name());
  if (dead != nullptr) {
    if (const status plain = state.groups.check_plain_cursor(*dead, mark); !plain)
      return {.code = plain.code(), .detail = plain.error().detail};
    if (auto refused = refuse_cursor(state, *dead, at.subject());
        refused && state.cursors.find(dead->id, mark) == nullptr)
      return *std::move(refused);
  }
  auto& answer = *google::protobuf::Arena::CreateMessage<v1::ConsumerAnswer>(&memory);
  const consumer_step step{state.view, at.position,
                           static_cast<std::uint64_t>(at.entry.timestamp_ms), answer};
  append_outcome outcome =
      c.has_cursor()
          ? state.log_cursors.apply(c, at.subject(), at.position, state.breaks.jumps(), answer)
          : state.subscriptions.apply(c, at.subject(), step, at.out.changed);
  if (dead != nullptr && outcome.code == errc::none) {
    state.journal.watch_cursor(dead->id, mark, [&] {
      state.cursors.put(*dead, mark, record_offset(answer.redrive().next_offset()), at.subject());
    });
  }
  if (outcome.code == errc::rolled_back) {
    const std::uint64_t position =
        c.has_seek() ? c.seek().from_position() : c.create().settings().from_position();
    return rolled_back(state.breaks, position, {outcome.code, outcome.detail});
  }
  outcome.answer = answer.SerializeAsString();
  return outcome;
}

std::optional<append_outcome> refuse_acks(const state_tables& state, std::string_view body) {
  const status held = state.subscriptions.check_all_held(parse_command<v1::ConsumerCommand>(body));
  if (held) return std::nullopt;
  return append_outcome{.code = held.code(), .detail = held.error().detail};
}

}  // namespace cairn::actors
