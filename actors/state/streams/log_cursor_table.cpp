#include "actors/state/streams/log_cursor_table.hpp"

#include "actors/state/rows/row_owners.hpp"

namespace cairn::actors {

error missing_log_cursor(std::string_view name) {
  return {errc::not_found, fmt::format("the log has no cursor '{}'", name)};
}

append_outcome log_cursor_table::apply(const v1::ConsumerCommand& c, subject_id who,
                                       std::uint64_t position, const log_jumps& jumps,
                                       v1::ConsumerAnswer& answer) {
  const cursor* const found = cursors_.find(c.name());
  // The sender's permission was checked for the prefix that its node has seen.
  if (found != nullptr && c.cursor().has_checked_prefix() &&
      c.cursor().checked_prefix() != found->prefix) {
    return {
        .code = errc::unavailable,
        .detail = fmt::format("the prefix of cursor '{}' has just changed; try again", c.name())};
  }
  if (found != nullptr && c.cursor().restores() &&
      (found->position != c.cursor().change().position() ||
       found->prefix != c.cursor().change().prefix())) {
    return {.code = errc::already_exists,
            .detail = fmt::format("cannot restore cursor '{}': it already exists", c.name())};
  }
  if (!c.cursor().has_change()) {
    if (found == nullptr)
      return {.code = errc::not_found, .detail = missing_log_cursor(c.name()).detail};
    shares_.remove(found->owner);
    cursors_.erase(c.name());
    return {};
  }
  // Like restored streams, a restored cursor counts towards nobody's share.
  const subject_id owner = c.cursor().restores() ? k_no_subject : who;
  append_outcome outcome = set(c, owner, position, jumps);
  if (outcome.code != errc::none) return outcome;
  answer.mutable_cursor()->set_name(c.name());
  answer.mutable_cursor()->set_position(cursors_.at(c.name()).shown(jumps).value());
  answer.mutable_cursor()->set_prefix(cursors_.at(c.name()).prefix);
  return outcome;
}

append_outcome log_cursor_table::set(const v1::ConsumerCommand& c, subject_id who,
                                     std::uint64_t position, const log_jumps& jumps) {
  const std::string& name = c.name();
  const v1::LogCursorChange& to = c.cursor().change();
  const shown_position given = c.cursor().restores()
                                   ? jumps.shown_limit(record_offset(to.position()))
                                   : shown_position(to.position());
  const auto stored = jumps.stored(given);
  CAIRN_CHECK(stored.has_value(), "a cursor moves into a gap, to position {}", given.value());
  const cursor* const found = cursors_.find(name);
  const bool exists = found != nullptr;
  const std::uint64_t now = exists ? found->shown(jumps).value() : 0;
  if (to.has_expected() &&
      (!exists || jumps.stored(shown_position(to.expected())) != record_offset(found->position))) {
    return {
        .code = errc::expected_offset_missed,
        .detail = fmt::format("expected cursor '{}' at position {}, but it {}", name, to.expected(),
                              exists ? fmt::format("is at {}", now) : "does not exist"),
        .offset = record_offset(now)};
  }
  if (to.position() > position) {
    return {.code = errc::invalid_argument,
            .detail = fmt::format("position {} is beyond the end of the log, which is {}",
                                  to.position(), position)};
  }
  if (!exists) {
    if (cursors_.size() >= proto::k_log_cursors_max) {
      return {.code = errc::limit_reached,
              .detail = fmt::format("the log already has {} cursors; delete some",
                                    proto::k_log_cursors_max)};
    }
    if (auto refused = over_share(shares_, who, 1, cursors_.size(), proto::k_log_cursors_max))
      return *std::move(refused);
    cursors_.put(name, {position, 0, {}, who});
    shares_.add(who);
  }
  cursor& one = cursors_.edit(name);
  one.position = stored->value();
  one.is_after_gap = given != jumps.shown_limit(*stored);
  if (to.has_prefix()) one.prefix = to.prefix();
  return {};
}

void log_cursor_table::rewind_all() {
  for (const auto& [name, one] : all())
    cursors_.edit(name).position = 0;
}

std::string log_cursor_table::format::save(const std::string& name, const cursor& one) {
  v1::LogCursorRow row;
  row.set_name(name);
  row.set_position(one.position);
  row.set_prefix(one.prefix);
  row.set_owner(one.owner);
  row.set_is_after_gap(one.is_after_gap);
  return row.SerializeAsString();
}

bool log_cursor_table::format::load(std::uint64_t number, std::string_view body, std::string& name,
                                    cursor& one) {
  v1::LogCursorRow row;
  if (!parse_row(body, row)) return false;
  name = row.name();
  one = {number, row.position(), row.prefix(), row.owner(), row.is_after_gap()};
  return true;
}

status log_cursor_table::finish_restore() {
  for (const auto& [name, one] : all())
    shares_.add(one.owner);
  return {};
}

}  // namespace cairn::actors
