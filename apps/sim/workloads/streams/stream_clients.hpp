// Plain clients that append and read. Each has one call in flight at a time, to any node, and gives
// up after a while. The history of each stream that is never deleted must be linearizable.
#pragma once

#include "apps/sim/cluster/part.hpp"
#include "apps/sim/workloads/streams/append_book.hpp"
#include "apps/sim/workloads/streams/read_checker.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option clients{"clients", 4};
inline constexpr option think_ms{"think_ms", 100, 1};  ///< between two calls of a client, at most
inline constexpr option streams{"streams", 1, 1};
inline constexpr option lasting_streams{"lasting_streams", 1, 1, &streams};  ///< are never deleted
inline constexpr option batch_records_max{"batch_records_max", 4, 1};
inline constexpr option record_bytes_max{"record_bytes_max", 200};
inline constexpr option large_one_in{"large_one_in"};  ///< of so many records, one fills a run
inline constexpr option conditional_percent{"conditional_percent", 10};  ///< of appends
/// Of appends have a key or a producer's number.
inline constexpr option identity_percent{"identity_percent"};
/// Of those are not retried after a lost answer.
inline constexpr option give_up_percent{"give_up_percent", 10};
inline constexpr option read_percent{"read_percent", 40};                  ///< of calls
inline constexpr option linearizable_percent{"linearizable_percent", 50};  ///< of reads
inline constexpr option leader_percent{"leader_percent", 50};  ///< of calls go to the leader

}  // namespace opt

class stream_clients final : public part {
public:
  /// An attempt that a quota has refused, while its node stayed in one term.
  struct quota_refusal {
    std::uint64_t value = 0;      ///< of its first record
    raft::log_position last{};    ///< of the node's log when it was called
    record_offset next_position;  ///< likewise
  };

  static void draw(swarm& s, dice& d);
  using part::part;

  void start() override;
  /// They go on until a new append is acknowledged, and the cluster is at rest.
  void settle() override;
  void check_member(node& n) override;
  void check() override;
  void count(counters& to) const override;
  [[nodiscard]] bool is_busy() const override { return !calls_.empty(); }
  void stopped(node& n) override;
  void reads_woken(node& n) override;

  [[nodiscard]] std::uint64_t receipts() const { return appends_.receipts(); }
  [[nodiscard]] const std::vector<quota_refusal>& quota_refusals() const { return refusals_; }

private:
  /// An append as it is sent, perhaps several times.
  struct sent_append {
    std::size_t number = 0;  // in appends_
    append_item item{};      // without id and deadline
    bool has_identity = false;
    bool is_numbered = false;  // by a producer
    bool expects_id = false;
  };
  struct client {
    bool is_calling = false;
    std::map<std::uint64_t, std::uint64_t> ends;  // of each stream, as far as this client knows
    std::map<std::uint64_t, std::uint64_t> ids;   // likewise
    std::optional<sent_append> unanswered;        // has an identity, and will be retried
    bool has_missed = false;                      // the expected offset, in its last attempt
    std::uint64_t epoch = 0;                      // as a producer
    std::uint64_t next_seq = 0;
  };
  struct open_call {
    request_id id = 0;
    std::uint64_t client = 0;
    node* at = nullptr;
    record_offset acknowledged;  // before the call
    std::uint64_t invoked = 0;   // in the history's time
    std::uint64_t begun_ns = 0;
    bool is_awaited = true;  // the client has not given up
    // Of a read.
    std::map<std::uint64_t, std::uint64_t> from{};  // offsets by stream; several only in a set
    bool is_of_set = false;
    bool is_linearizable = false;
    bool may_fail = false;
    std::uint64_t wait_ms = 0;
  };

  void call_soon(std::uint64_t number);
  void call(std::uint64_t number);
  void give_up(request_id id);
  void end_call(request_id id);

  void call_append(const open_call& open);
  [[nodiscard]] sent_append new_append(std::uint64_t number);
  void attempt(const open_call& open, const sent_append& sent);
  void append_ended(const open_call& open, std::size_t number, const append_outcome& outcome);

  void call_read(open_call& open);
  void start_read(const open_call& open);
  void read_ended(open_call& open, const actors::read_outcome& got);
  /// The places of the call's streams, counted from 0, that do not end at its offset.
  [[nodiscard]] static std::vector<std::size_t> ready_streams(const open_call& open);

  std::vector<client> clients_{options_[opt::clients]};
  std::uint64_t think_ns_ = ns_of(opt::think_ms);
  std::map<request_id, open_call> calls_;
  append_book appends_{cluster_};
  read_checker reads_{cluster_};
  std::vector<quota_refusal> refusals_;
  std::map<std::uint64_t, history> histories_;  // by stream; appends are added at the end
  std::uint64_t history_time_ = 0;
};

}  // namespace cairn::sim
