#include "net/kafka/producer_order.hpp"

#include "proto/command.hpp"

namespace cairn::net::kafka {
namespace {

/// Numbers wrap, so the nearer way counts.
bool comes_before(std::int32_t a, std::int32_t b) {
  const std::uint64_t ahead =
      static_cast<std::uint64_t>(std::int64_t{b} - a) % proto::k_batch_sequence_limit;
  return ahead != 0 && ahead < proto::k_batch_sequence_limit / 2;
}

}  // namespace

producer_order::ticket producer_order::begin(const std::string& stream, const batch_producer& from,
                                             std::uint32_t count) {
  ticket made{{stream, from.id, from.epoch}, from.sequence};
  producer& p = producers_[made.key];
  const bool is_retry = p.failed == from.sequence;
  if (is_retry) {
    p.failed.reset();
    --failures_;
  }
  made.continues = p.in_flight > 0 || p.failed;
  made.is_next = p.in_flight > 0 && (is_retry || p.next == from.sequence);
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
    } else if (of.is_next && !p.failed) {
      result = {error_code::not_enough_replicas, "the batch before this one is not stored yet"};
    }
  }
  if (!result) {
    if (p.failed && !comes_before(of.sequence, *p.failed)) p.failed.reset();
  } else if (!p.failed || comes_before(of.sequence, *p.failed)) {  // refusals may overtake
    p.failed = of.sequence;
    p.why = result;
  }
  failures_ += p.failed ? 1U : 0U;
  if (--p.in_flight == 0 && !p.failed) producers_.erase(found);
  return result;
}

}  // namespace cairn::net::kafka
