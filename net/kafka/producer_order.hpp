// Keeps the batches of idempotent producers in order when one of them fails.
//
// The log lets an unknown producer start at any sequence number, because it may have forgotten it.
// If batch 0 were refused and batch 1 stored, batch 0 would be out of order for ever. So a batch
// that follows an unconfirmed one on its connection must not start a producer. And if it is out of
// order only because of that one, it gets an error that the client retries.
//
// A client may also give up a failed batch, and go on with the next number. When its next batch
// first arrives, the client may not have seen the failure yet. But clients repeat their batches in
// order. So if that batch comes again, and the failed one has not, it may skip the failed numbers.
#pragma once

#include "net/kafka/batch.hpp"

#include <map>

namespace cairn::net::kafka {

/// Of one connection. Pure. Holds only producers with a batch in flight, or one that has failed.
class producer_order {
public:
  /// One batch, from begin() to end().
  struct ticket {
    std::tuple<std::string, std::int64_t, std::int16_t> key;  ///< stream, producer, epoch
    std::int32_t sequence = 0;
    bool continues = false;  ///< see append_identity::continues
    bool skips = false;      ///< see append_identity::skips
    bool is_next = false;    ///< it is in order, but other batches were in flight
  };

  /// `count` is 0 for a batch that could not be read.
  [[nodiscard]] ticket begin(const std::string& stream, const batch_producer& from,
                             std::uint32_t count);
  /// Takes the batch's result, and returns what its client is told. `expected`: the number that the
  /// log wanted instead, if the batch is out of order.
  [[nodiscard]] refusal end(const ticket& of, refusal result,
                            std::optional<std::uint64_t> expected = {});

  /// A client can leave failed batches behind without end. It must then connect again.
  [[nodiscard]] bool is_overgrown() const { return failures_ > k_failures_max; }
  /// An upper bound for what it keeps of them.
  [[nodiscard]] std::size_t failure_bytes() const { return failures_ * k_kib_bytes; }

private:
  static constexpr std::size_t k_failures_max = 20'000;

  struct producer {
    std::size_t in_flight = 0;
    std::int32_t next = 0;               // after the latest batch
    std::optional<std::int32_t> failed;  // the first batch that is not known to be stored
    refusal why;
    std::size_t gaps_told = 0;  // to the batches from `failed` on
    bool may_skip = false;      // the client has been told of all that is missing
  };

  [[nodiscard]] static refusal answer_gap(producer& p, const ticket& of, refusal gap,
                                          std::optional<std::uint64_t> expected);

  std::map<decltype(ticket::key), producer> producers_;
  std::size_t failures_ = 0;  // producers with `failed`
};

}  // namespace cairn::net::kafka
