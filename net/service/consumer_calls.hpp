// What the services for subscriptions and for cursors share. Private to this folder.
#pragma once

#include "net/service/request.hpp"
#include "proto/subscriptions.hpp"

namespace cairn::net {

/// A filter for consumer_page::shown; null while authentication is off.
[[nodiscard]] inline std::shared_ptr<const consumer_page::filter> consumers_readable_by(
    const request& from) {
  if (!from.service().config.keeper) return nullptr;
  return std::make_shared<consumer_page::filter>(
      [who = from.who.snapshot()](std::string_view name, bool is_prefix) {
        return is_prefix ? who.may_all(action::read, name) : who.may(action::read, name);
      });
}

/// Writes a command. `done` gets its answer, and whether it was in effect already.
template <class Done>
void send_command(request& from, const v1::ConsumerCommand& c, Done done) {
  const std::string body = c.SerializeAsString();
  proto::command write{.what = proto::op::consumer{body}};
  from.write({&write, 1}, [&from, of_cursor = c.has_cursor(),
                           done = std::move(done)](outcome<append_receipt> got) mutable {
    if (auto* const failed = std::get_if<failure>(&got)) {
      const auto actual = std::exchange(failed->next_offset, {});
      if (of_cursor) failed->position = actual;
      return from.fail(*failed);
    }
    v1::ConsumerAnswer answer;
    if (!answer.ParseFromString(std::get<append_receipt>(got).answer))
      return from.fail({errc::outcome_unknown, "the leader's answer is malformed"});
    done(answer, std::get<append_receipt>(got).replayed);
  });
}

}  // namespace cairn::net
