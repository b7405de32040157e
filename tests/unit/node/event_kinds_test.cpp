// The gateway's ?kind= and the console's --kind accept the kinds that the actors report.
#include "actors/events/node_events.hpp"
#include "apps/console/event_commands.hpp"
#include "net/http/api/node_event_stream.hpp"

#include <doctest/doctest.h>

namespace cairn::testing {

TEST_CASE("events: exactly the kinds that a node reports can be requested by name") {
  std::vector<std::string_view> told;
  for (unsigned kind = 0;; ++kind) {
    const auto name = to_string(static_cast<actors::event_kind>(kind));
    if (name == "unknown") break;
    told.push_back(name);
  }
  CHECK(told.size() > 5);
  CHECK(net::event_kinds() == told);
  CHECK(std::vector<std::string_view>(console::k_event_kinds.begin(),
                                      console::k_event_kinds.end()) == told);
}

}  // namespace cairn::testing
