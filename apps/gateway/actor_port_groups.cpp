// Calls to the coordinator of Kafka's consumer groups.
#include "actors/coordinator/coordinator_messages.hpp"
#include "apps/gateway/actor_port.hpp"
#include "apps/gateway/port_failure.hpp"

namespace cairn::apps {

request_id actor_port::coordinate(std::shared_ptr<const v1::GroupCall> call,
                                  net::completion<net::group_answer> done) {
  const auto id = next_id_++;
  if (auto missing = missing_log()) return fail_later(id, std::move(done), *std::move(missing));
  // The coordinator writes commands that older programs cannot apply.
  const status allowed = backend_.actors().cluster_view()->require_version(
      proto::k_cluster_version_kafka, "the Kafka port");
  if (!allowed)
    return fail_later(id, std::move(done), make_failure(errc::unavailable, allowed.error().detail));
  return ask(backend_.actors().coordinator(),
             caf::make_message(actors::group_call{std::move(call)}), id,
             [done = std::move(done)](caf::message& message) {
               const auto got = response_of<actors::group_reply>(message);
               if (const auto* failure = std::get_if<net::failure>(&got)) return done(*failure);
               done(std::get<actors::group_reply*>(got)->what);
             });
}

}  // namespace cairn::apps
