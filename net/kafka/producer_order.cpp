#include "net/kafka/producer_order.hpp"

#include "proto/command.hpp"

namespace cairn::net::kafka {
namespace {

/// Numbers may be missing that this connection has not seen fail. That may be a loss, so the client
/// gets Kafka's error. Most then stop, or take a new epoch. One that goes on after so many never
/// will.
constexpr std::size_t k_gaps_to_tell = 2;

bool comes_before(std::int32_t a, std::int32_t b) {
  return proto::sequence_precedes(static_cast<std::uint64_t>(a), static_cast<std::uint64_t>(b));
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
  const bool has_given_up = p.in_flight == 0 && p.failed &&
                            comes_before(*p.failed, from.sequence) &&
                            comes_before(from.sequence, p.next);
  made.continues = !has_given_up && (p.in_flight > 0 || p.failed);
  made.skips = has_given_up && p.may_skip;
  made.is_next = p.in_flight > 0 && (is_retry || p.next == from.sequence);
  ++p.in_flight;
  p.next = static_cast<std::int32_t>(
      proto::sequence_after(static_cast<std::uint64_t>(from.sequence), count));
  return made;
}

refusal producer_order::answer_gap(producer& p, const ticket& of, refusal gap,
                                   std::optional<std::uint64_t> expected) {
  // A batch before it may be stored, but this one is not.
  bool may_pass = p.failed ? is_passing(p.why.code) : of.is_next;
  if (expected && p.failed && comes_before(*p.failed, of.sequence)) {
    const bool has_cause = p.why.code != error_code::out_of_order_sequence;
    const bool lacks_more =
        proto::sequence_precedes(*expected, static_cast<std::uint64_t>(*p.failed));
    p.may_skip = (has_cause && !lacks_more) || p.gaps_told >= k_gaps_to_tell;
    may_pass = !of.skips && (p.may_skip || (has_cause && of.continues));
  }
  if (!may_pass) return gap;
  if (p.failed && is_passing(p.why.code)) return p.why;
  return {error_code::not_enough_replicas, "the batch before this one is not stored; retry"};
}

refusal producer_order::end(const ticket& of, refusal result,
                            std::optional<std::uint64_t> expected) {
  const auto found = producers_.find(of.key);
  CAIRN_CHECK(found != producers_.end() && found->second.in_flight > 0, "a batch ends twice");
  producer& p = found->second;
  failures_ -= p.failed ? 1U : 0U;
  if (result.code == error_code::out_of_order_sequence)
    result = answer_gap(p, of, std::move(result), expected);
  if (!result) {
    if (p.failed && !comes_before(of.sequence, *p.failed)) p.failed.reset();
  } else if (!p.failed || comes_before(of.sequence, *p.failed)) {  // refusals may overtake
    p.failed = of.sequence;
    p.why = result;
    p.gaps_told = 0;
    p.may_skip = false;
  }
  p.gaps_told += result.code == error_code::out_of_order_sequence ? 1U : 0U;
  failures_ += p.failed ? 1U : 0U;
  if (--p.in_flight == 0 && !p.failed) producers_.erase(found);
  return result;
}

}  // namespace cairn::net::kafka
