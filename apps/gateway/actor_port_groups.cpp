// Calls to the coordinator of Kafka's consumer groups.
#include "apps/gateway/actor_port.hpp"
#include "apps/gateway/port_failure.hpp"

namespace cairn::apps {

request_id actor_port::coordinate(std::shared_ptr<const v1::GroupCall> /*call*/,
                                  net::completion<net::group_answer> done) {
  return fail_later(next_id_++, std::move(done),
                    make_failure(errc::unavailable, "this node has no coordinator"));
}

}  // namespace cairn::apps
