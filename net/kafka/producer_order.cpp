#include "net/kafka/producer_order.hpp"

#include "proto/command.hpp"

namespace cairn::net::kafka {

producer_order::ticket producer_order::begin(const std::string& stream, const batch_producer& from,
                                             std::uint32_t count) {
  ticket made{{stream, from.id, from.epoch}, from.sequence};
  producer& p = producers_[made.key];
  if (p.failed == from.sequence) {
    p.failed.reset();
    --failures_;
  } else {
    made.continues = p.in_flight > 0 || p.failed;
    made.is_next = p.in_flight > 0 && p.next == from.sequence;
  }
  ++p.in_flight;
  p.next = static_cast<std::int32_t>(
      proto::sequence_after(static_cast<std::uint64_t>(from.sequence), count));
  return made;
}

refusal producer_order::end(const ticket& of, refusal result) {
  const auto found = producers_.find(of.key);
  CAIRN_CHECK(found != producers_.end() && found->second.in_flight > 0, "a batch ends twice");
  producer& p = found->second;
  failures_ -= p.failed ? 1U : 0U;
  if (result.code == error_code::out_of_order_sequence) {
    // A batch before it may be stored, but this one is not.
    if (p.failed && is_passing(p.why.code)) {
      result = p.why;
    } else if (of.is_next && !p.failed && p.in_flight > 1) {
      result = {error_code::not_enough_replicas, "the batch before this one is not stored yet"};
    }
  }
  if (!result) {
    p.failed.reset();  // the log knows the producer now, and keeps the order itself
  } else if (!p.failed) {
    p.failed = of.sequence;
    p.why = result;
  }
  failures_ += p.failed ? 1U : 0U;
  if (--p.in_flight == 0 && !p.failed) producers_.erase(found);
  return result;
}

}  // namespace cairn::net::kafka
