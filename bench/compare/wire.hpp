#pragma once
// Encodes requests and parses responses for each kind of server. Each connection has one wire. One
// loop (load_loop.hpp) drives them all on one thread; wires do no I/O.

#include "storage/base/result.hpp"

#include <cstdint>
#include <memory>
#include <random>
#include <string>
#include <string_view>

namespace cairn::bench {

enum class peer_kind : std::uint8_t { cairn, etcd, nats };
enum class work_kind : std::uint8_t {
  append,  ///< one record per request
  batch,   ///< `records_a_request` records per request; NATS pipelines single records instead
  read,    ///< the records [0, end) in order, once, in pages of `records_a_request`
  /// Pulls `records_a_request` records from the subscription or consumer `name`, and waits for the
  /// confirmation of their ack.
  work,
  /// A random one of the records [0, end). With `streams`: the first `records_a_request` records of
  /// a random stream. Not for etcd.
  lookup,
};

/// The workload, which is the same for all connections.
struct work_plan {
  peer_kind peer = peer_kind::cairn;
  work_kind work = work_kind::append;
  std::string name = "default";  ///< stream name
  bool keyed = false;            ///< Cairn: each append has a new idempotency key
  std::uint64_t streams = 0;     ///< use NAME0, NAME1 and so on; NATS: the subjects NAME.0, ...
  std::uint32_t record_bytes = 100;
  std::uint32_t records_a_request = 1;
  std::uint64_t end = 0;  ///< read the records [0, end)
};

/// State that all connections share: the counter for etcd's keys.
struct shared_state {
  std::uint64_t next_key = 0;
};

/// The result of parsing the received bytes.
struct heard {
  std::size_t used_bytes = 0;  ///< the caller may discard these
  std::uint32_t answers = 0;   ///< whole answers, in the order of the requests
  std::uint64_t records = 0;   ///< stored or read, according to these answers
  std::uint32_t refusals = 0;  ///< answers that were refusals
  std::string_view refusal;    ///< text of one refusal; points into the input
};

class wire {
public:
  virtual ~wire() = default;

  /// Starts the handshake. hear() sets `ready` once the server has answered it.
  virtual void greet(std::string& out) = 0;
  [[nodiscard]] virtual bool ready() const = 0;

  /// Appends the bytes of one request.
  virtual void ask(std::string& out) = 0;

  /// Parses unconsumed input and appends any immediate reply to `out`. On invalid input, the error
  /// contains what the server sent.
  virtual result<heard> hear(std::string_view in, std::string& out) = 0;

  /// True once a reader has reached the end of its range.
  [[nodiscard]] virtual bool finished() const { return false; }
};

/// This is connection `index` of `count`. Readers split the log into that many ranges.
[[nodiscard]] std::unique_ptr<wire> make_http_wire(const work_plan& plan, shared_state& shared,
                                                   std::uint32_t index, std::uint32_t count);
[[nodiscard]] std::unique_ptr<wire> make_nats_wire(const work_plan& plan, std::uint32_t index,
                                                   std::uint32_t count);

/// The range of the log for one of several readers.
struct read_share {
  std::uint64_t from;
  std::uint64_t end;
};
[[nodiscard]] inline read_share share_of(const work_plan& plan, std::uint32_t index,
                                         std::uint32_t count) {
  const auto piece = plan.end / count;
  return {piece * index, index + 1 == count ? plan.end : piece * (index + 1)};
}

/// Picks the stream or the record of each lookup. The picks differ from run to run, because a
/// repeated sequence would find its records in the server's caches.
class lookup_picker {
public:
  /// @pre `plan.streams` or `plan.end` is above 0.
  explicit lookup_picker(const work_plan& plan)
      : count_(plan.streams > 0 ? plan.streams : plan.end) {}
  [[nodiscard]] std::uint64_t next() { return random_() % count_; }

private:
  std::uint64_t count_;
  std::mt19937_64 random_{std::random_device{}()};
};

/// A fixed JSON text of `bytes` bytes.
[[nodiscard]] std::string record_of(std::uint32_t bytes);

}  // namespace cairn::bench
