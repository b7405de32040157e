// Runs a gateway port's rules on the writes that clients send to a simulated machine.
#pragma once

#include "actors/replica/replica.hpp"
#include "actors/requests/request_rules.hpp"

namespace cairn::sim {

/// Ends with the machine's process, before the replica and its streams.
class write_gate {
public:
  write_gate(actors::request_rules rules, actors::replica& replica,
             const actors::applied_streams& streams)
      : rules_(std::move(rules)), replica_(replica), streams_(streams) {}

  /// Clients send their commands encoded, because a command does not own its bytes. After an error
  /// of the rules, the replica has not seen the write and gives no outcome.
  [[nodiscard]] status submit(actors::client_token client, const append_item& sent) {
    std::vector<proto::command> parts;
    byte_span rest = sent.payload.span();
    const bool parsed = proto::next_write(rest, parts);
    CAIRN_CHECK(parsed && rest.empty(), "a simulated client has sent a malformed write");
    auto item = rules_.prepare_write(parts, &streams_);
    if (!item) return item.error();
    item->id = sent.id;
    item->deadline_ns = sent.deadline_ns;
    replica_.append(client, {*std::move(item)});
    return {};
  }

private:
  actors::request_rules rules_;
  actors::replica& replica_;
  const actors::applied_streams& streams_;
};

}  // namespace cairn::sim
