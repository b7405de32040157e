#pragma once
// Sends a producer's next appends before the earlier ones are answered (HTTP pipelining).
//
// Their sequence numbers keep the order: the cluster stores an append only after the one before it.
// So after any failure the oldest append is retried alone, and then the others are sent again.

#include "net/client/log_client.hpp"

#include <deque>

namespace cairn::net {

/// Not thread-safe. The client must get no other append while this has any.
class append_pipeline {
public:
  explicit append_pipeline(log_client& client) : client_(client) {}

  /// Adds an append, and sends it if the connection has room. Its views must stay valid until it
  /// is removed. It has no idempotency key.
  /// @pre It is the next append of its producer and stream, and this client has a receipt for an
  /// earlier one. (A new producer may start at 0 or 1, so 1 could be stored although 0 is refused.)
  void push(const append_call& call);

  /// Removes the oldest append, and completes it like log_client::append(). After an error, call
  /// clear(). @pre not empty
  result<receipt> pop();

  /// Removes all appends, and returns how many of the first were sent. Those can be stored only if
  /// the one that failed is.
  std::size_t clear();

private:
  struct entry {
    append_call call;
    unsigned sent_count = 0;
  };

  void send_more();

  log_client& client_;
  // Invariant: the link's unanswered requests are the first of these.
  std::deque<entry> entries_;
};

}  // namespace cairn::net
