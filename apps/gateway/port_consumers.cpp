#include "apps/gateway/port_consumers.hpp"

#include "actors/subscriptions/dead_letters.hpp"
#include "apps/gateway/actor_port.hpp"
#include "apps/gateway/port_failure.hpp"

namespace cairn::apps {

void port_consumers::pull(request_id id, pull_request request, net::completion<leases> done) {
  dispatcher_.pull(id, std::move(request), [this, done = std::move(done)](result<leases> got) {
    if (got) return done(*std::move(got));
    net::failure failed = make_failure(got.code(), got.error().detail);
    if (got.code() == errc::unavailable || got.code() == errc::outcome_unknown)
      failed.leader = backend_.leader();
    done(std::move(failed));
  });
}

net::completion<net::append_receipt> port_consumers::after_dead_letters(
    request_id id, net::completion<net::append_receipt> done) {
  return [this, id, done = std::move(done)](net::outcome<net::append_receipt> got) {
    const auto* const receipt = std::get_if<net::append_receipt>(&got);
    v1::ConsumerAnswer answer =
        receipt != nullptr ? actors::answer_of(*receipt) : v1::ConsumerAnswer();
    if (answer.dying().empty()) return done(std::move(got));
    finishing_.insert(id);
    actors::store_dead_letters(*this, std::move(answer), [this, id, got, done] {
      if (finishing_.erase(id) > 0) done(got);
    });
  };
}

bool port_consumers::cancel_request(request_id id) {
  return finishing_.erase(id) > 0 || dispatcher_.cancel(id);
}

request_id port_consumers::read(read_request request,
                                std::function<void(actors::read_outcome)> done) {
  return port_.read(std::move(request), [done = std::move(done)](net::outcome<read_reply> got) {
    auto* const failed = std::get_if<net::failure>(&got);
    if (failed == nullptr) return done({.reply = std::get<read_reply>(std::move(got))});
    actors::read_outcome outcome{failed->code, std::move(failed->detail)};
    outcome.bounds = failed->bounds.value_or(log_range{});
    outcome.lost = failed->code == errc::corruption && failed->bounds;  // other damage has none
    done(std::move(outcome));
  });
}

void port_consumers::cancel(request_id id) {
  port_.cancel(id);
}

void port_consumers::write(proto::command c, std::function<void(append_outcome)> done) {
  port_.submit(
      {&c, 1}, std::chrono::steady_clock::now() + net::k_pull_write_time,
      [done = std::move(done)](net::outcome<net::append_receipt> got) {
        auto* const failed = std::get_if<net::failure>(&got);
        if (failed == nullptr)
          return done(std::move(static_cast<append_outcome&>(std::get<0>(got))));
        done({.code = failed->code, .detail = std::move(failed->detail), .index = failed->entry});
      });
}

std::uint64_t port_consumers::now_ns() const {
  return port_.clock_ns();
}

}  // namespace cairn::apps
