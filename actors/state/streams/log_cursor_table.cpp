#include "actors/state/streams/log_cursor_table.hpp"

#include "actors/state/rows/row_owners.hpp"

namespace cairn::actors {

error missing_log_cursor(std::string_view name) {
  return {errc::not_found, fmt::format("the log has no cursor '{}'", name)};
}

append_outcome log_cursor_table::apply(const v1::ConsumerCommand& c, subject_id who,
                                       std::uint64_t position, v1::ConsumerAnswer& answer) {
  const auto found = cursors_.find(c.name());
  // The sender's permission was checked for the prefix that its node has seen.
  if (found != cursors_.end() && c.cursor().has_checked_prefix() &&
      c.cursor().checked_prefix() != found->second.prefix) {
    return {
        .code = errc::unavailable,
        .detail = fmt::format("the prefix of cursor '{}' has just changed; try again", c.name())};
  }
  if (found != cursors_.end() && c.cursor().restores() &&
      (found->second.position != c.cursor().change().position() ||
       found->second.prefix != c.cursor().change().prefix())) {
    return {.code = errc::already_exists,
            .detail = fmt::format("cannot restore cursor '{}': it already exists", c.name())};
  }
  if (!c.cursor().has_change()) {
    if (found == cursors_.end())
      return {.code = errc::not_found, .detail = missing_log_cursor(c.name()).detail};
    changed_[found->second.row] = nullptr;
    shares_.remove(found->second.owner);
    cursors_.erase(found);
    return {};
  }
  // Like restored streams, a restored cursor counts towards nobody's share.
  const subject_id owner = c.cursor().restores() ? k_no_subject : who;
  append_outcome outcome = set(c.name(), c.cursor().change(), owner, position);
  if (outcome.code != errc::none) return outcome;
  answer.mutable_cursor()->set_name(c.name());
  answer.mutable_cursor()->set_position(cursors_.at(c.name()).position);
  answer.mutable_cursor()->set_prefix(cursors_.at(c.name()).prefix);
  return outcome;
}

append_outcome log_cursor_table::set(const std::string& name, const v1::LogCursorChange& to,
                                     subject_id who, std::uint64_t position) {
  auto found = cursors_.find(name);
  const bool exists = found != cursors_.end();
  const std::uint64_t now = exists ? found->second.position : 0;
  if (to.has_expected() && (!exists || to.expected() != now)) {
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
    found = cursors_.emplace(name, cursor{position, 0, {}, who}).first;
    shares_.add(who);
  }
  found->second.position = to.position();
  if (to.has_prefix()) found->second.prefix = to.prefix();
  changed_[found->second.row] = &*found;
  return {};
}

void log_cursor_table::mark_all_changed() {
  changed_.clear();
  sweep_.start();
}

void log_cursor_table::take_slice(state_rows& to) {
  const auto put = [&](std::uint64_t number, const by_name::value_type* known) {
    if (known == nullptr) return to.add(row_subkind::log_cursor, number, std::nullopt);
    v1::LogCursorRow row;
    row.set_name(known->first);
    row.set_position(known->second.position);
    row.set_prefix(known->second.prefix);
    row.set_owner(known->second.owner);
    to.add(row_subkind::log_cursor, number, row.SerializeAsString());
  };
  take_changed(changed_, to, [&](const auto& change) { put(change.first, change.second); });
  sweep_.take(cursors_, to, [&](const auto& known) { put(known.second.row, &known); });
}

bool log_cursor_table::restore(row_subkind subkind, std::uint64_t number, const std::string& body,
                               varint_reader& from) {
  if (subkind != row_subkind::log_cursor) return false;
  v1::LogCursorRow row;
  if (row.ParseFromString(body) &&
      cursors_.emplace(row.name(), cursor{number, row.position(), row.prefix(), row.owner()})
          .second) {
    shares_.add(row.owner());
  } else {
    from.fail();
  }
  return true;
}

}  // namespace cairn::actors
