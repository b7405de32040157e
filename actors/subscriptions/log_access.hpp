// What the code in this folder needs of a node. A gateway port implements it, and so does the
// simulator.
#pragma once

#include "actors/streams/read/stream_reader.hpp"
#include "proto/gap_list.hpp"
#include "proto/subscriptions.hpp"
#include "storage/base/lease.hpp"

namespace cairn::actors {

/// So often a node looks at the leases that it is still reading or sending.
inline constexpr std::chrono::milliseconds k_hold_check_time{100};
/// It holds them as unseen after this time, which is well below proto::k_lease_ms_min.
inline constexpr std::uint64_t k_hold_after_ns = 150'000'000;
/// So long do the records wait if the node dies.
inline constexpr std::uint64_t k_hold_ms = 6000;
inline constexpr std::uint64_t k_hold_again_ns = k_hold_ms / 3 * 1'000'000;

/// Owner: one thread. `done` runs exactly once, on that thread, and never inside the call. It does
/// not run after cancel(), or once the caller has been destroyed.
class log_access {
public:
  virtual ~log_access() = default;

  /// As read_scheduler::start(). Never returns 0.
  virtual request_id read(read_request request, std::function<void(read_outcome)> done) = 0;
  /// Only for reads.
  virtual void cancel(request_id id) = 0;
  /// Submits a write of one command, and copies what that points to. Writes reach the log in the
  /// order of the calls, unless the leader changes.
  virtual void write(proto::command c, std::function<void(append_outcome)> done) = 0;
  /// On any clock that does not go back.
  [[nodiscard]] virtual std::uint64_t now_ns() const = 0;

  void send(const v1::ConsumerCommand& c, std::function<void(append_outcome)> done) {
    const std::string body = c.SerializeAsString();
    write({.what = proto::op::consumer{body}}, std::move(done));
  }
  /// Sends acks, and repeats them for a while if the cluster cannot take them: a lease that runs
  /// out instead would cost an attempt. `done` may be null, and gets the first outcome.
  void insist(const v1::ConsumerCommand& acks, std::function<void(append_outcome)> done = {},
              int tries = 8) {
    send(acks, [this, acks, tries, done = std::move(done)](append_outcome outcome) {
      if (tries > 1 && (outcome.code == errc::unavailable || outcome.code == errc::overloaded ||
                        outcome.code == errc::outcome_unknown))
        after(std::chrono::milliseconds(250), [this, acks, tries] { insist(acks, {}, tries - 1); });
      if (done) done(std::move(outcome));
    });
  }
  /// A timer. cancel() ends it.
  request_id after(std::chrono::nanoseconds length, std::function<void()> done) {
    return read({pause_query{length}}, [done = std::move(done)](const read_outcome&) { done(); });
  }
};

/// Empty if the outcome has none.
[[nodiscard]] inline v1::ConsumerAnswer answer_of(const append_outcome& outcome) {
  v1::ConsumerAnswer answer;
  if (!answer.ParseFromString(outcome.answer)) answer.Clear();
  return answer;
}

/// A read in the stream of a grant. It may start in a gap.
[[nodiscard]] inline read_request read_from(const v1::Grant& grant, std::uint64_t offset,
                                            std::uint64_t records, std::uint64_t max_bytes,
                                            bool skips_bucket) {
  return {.what = records_query{.stream = grant.stream(),
                                .page = {record_offset(offset), static_cast<std::uint32_t>(records),
                                         max_bytes},
                                .stored_id = grant.stream_id()},
          .skips_bucket = skips_bucket};
}

/// How many records a grant has from `offset` on, unless it has gaps that it does not name.
[[nodiscard]] inline std::uint64_t records_from(const v1::Grant& grant, std::uint64_t offset) {
  const std::uint64_t end = std::max(offset, grant.offset() + grant.count());
  return end - offset -
         (grant.gaps().empty() ? 0 : proto::gap_list(grant.gaps()).within(offset, end).offsets());
}

/// The read for the records of a grant.
[[nodiscard]] inline read_request read_of(const v1::Grant& grant, std::uint64_t max_bytes,
                                          bool skips_bucket) {
  read_request read = read_from(grant, grant.offset(), records_from(grant, grant.offset()),
                                max_bytes, skips_bucket);
  std::get<records_query>(read.what).needs_record = true;
  return read;
}

/// True if such a read has found no record below `got.bounds.lowest`.
[[nodiscard]] inline bool is_gone(const read_outcome& got) {
  return got.code == errc::offset_trimmed || got.code == errc::offset_removed;
}

/// The command that ends leases which no worker has seen. They use no attempt.
[[nodiscard]] inline v1::ConsumerCommand return_of(const subscription_key& of,
                                                   const leases& unseen) {
  v1::ConsumerCommand c = proto::command_for(of);
  for (const leased_records& one : unseen) {
    v1::Ack& ack = *c.mutable_acknowledge()->add_acks();
    ack.set_lease(one.lease);
    ack.set_next_offset(one.frames.at(0).base_offset.value());
  }
  return c;
}

/// An ack for all records of a grant.
[[nodiscard]] inline v1::Ack ack_of(const v1::Grant& grant, v1::Ack::Action action) {
  v1::Ack ack;
  ack.set_lease(proto::lease_id{grant.row(), grant.lease(), grant.offset() + grant.count()}.text());
  ack.set_action(action);
  return ack;
}

}  // namespace cairn::actors
