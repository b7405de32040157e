#include "actors/state/rules/cursor_rules.hpp"

namespace cairn::actors {

append_outcome beyond_end(const stream_row& s, std::uint64_t offset) {
  return {.code = errc::invalid_argument,
          .detail = fmt::format("offset {} is beyond the end of stream '{}'; its next offset is {}",
                                offset, s.name, s.next_offset)};
}

std::optional<append_outcome> refuse_cursor(const state_tables& state, const stream_row& s,
                                            subject_id who) {
  // Open transactions have reserved some, because their commit must not fail.
  const transaction_table& open = state.transactions;
  return state.cursors.refuse(s, who,
                              {.here = open.reserved_cursors(s.id, k_no_subject),
                               .total = open.reserved_cursors(0, k_no_subject),
                               .own_here = open.reserved_cursors(s.id, who),
                               .own = open.reserved_cursors(0, who)});
}

append_outcome set_cursor(state_tables& state, const stream_row& s, const proto::op::set_cursor& to,
                          std::optional<record_offset> expected, const write_step& at) {
  const auto* const found = state.cursors.find(s.id, to.name);
  const bool exists = found != nullptr;
  const record_offset now = exists ? found->offset : record_offset{};
  // A consumer of a deleted stream must not move a cursor in its successor.
  if (expected && (!exists || *expected != now)) {
    return {.code = errc::expected_offset_missed,
            .detail = fmt::format("expected cursor '{}' at offset {}, but it {}", to.name,
                                  expected->value(),
                                  exists ? fmt::format("is at {}", now.value()) : "does not exist"),
            .offset = now};
  }
  if (to.offset > s.next_offset) return beyond_end(s, to.offset);
  const subject_id who = at.subject();
  if (auto refused = exists ? std::nullopt : refuse_cursor(state, s, who))
    return *std::move(refused);
  state.journal.watch_cursor(s.id, to.name, [&] {
    state.groups.cursor_moved(state.cursors.put(s, to.name, record_offset(to.offset), who),
                              at.entry.timestamp_ms);
  });
  return {.offset = record_offset(to.offset)};
}

append_outcome remove_cursor(state_tables& state, const stream_row& s, std::string_view name) {
  if (state.cursors.find(s.id, name) == nullptr)
    return {.code = errc::not_found,
            .detail = fmt::format("stream '{}' has no cursor '{}'", s.name, name)};
  state.journal.watch_cursor(s.id, name,
                             [&] { state.groups.cursor_removed(state.cursors.erase(s, name)); });
  return {};
}

}  // namespace cairn::actors
