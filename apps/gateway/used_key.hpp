// Tells a client what became of the first request with its idempotency key. Applying cannot do
// that: its outcomes must be the same in all releases.
#pragma once

#include "actors/streams/applied_streams.hpp"
#include "net/service/failure.hpp"
#include "proto/command.hpp"
#include "storage/base/append.hpp"

#include <optional>
#include <span>
#include <string>

namespace cairn::apps {

/// What is kept of a write with a key until its outcome arrives.
struct sent_key {
  hash128 name{};
  std::string only_stream{};  ///< empty: the write has several streams
  bool retries_conflicts = false;

  /// Nothing: the write has no key.
  [[nodiscard]] static std::optional<sent_key> of(std::span<const proto::command> write);
};

/// Completes `failed`, which was made from `outcome`, if an earlier use of the key has caused it.
/// A client that retries conflicts needs to know whether that use was stored. If this node cannot
/// tell yet, its failure becomes unavailable. Thread-safe; takes the state's lock.
void explain_used_key(const sent_key& key, const append_outcome& outcome,
                      const actors::applied_streams& streams, net::failure& failed);

}  // namespace cairn::apps
