// Serves the pulls of one client thread. The leases themselves are decided when a command is
// applied (actors/state/subscriptions/subscription.hpp). This only decides when such a command is
// worth writing, so that a waiting pull writes nothing, and a new record does not make every
// waiting pull write.
//
// The pulls of a subscription stand in one line. The line looks at this node's state, and waits
// there while it shows no work. It then writes an advance if one is needed, and lease commands for
// as many pulls as the work lasts. When these are applied, it looks again.
//
// Ranges in a slow or failing bucket must not hold up the others. So there is a second line, which
// leases only what is on this node's disk. A pull waits there while its reading stalls, and asks
// there once before it fails. For a while after that, new pulls ask there first.
//
// A pull that a suspect holds back moves to a line for its worker alone, so that it waits too.
//
// Invariant: a line that has pulls has a look or a write in flight.
#pragma once

#include "actors/subscriptions/answer_watch.hpp"
#include "actors/subscriptions/lease_reader.hpp"

#include <deque>
#include <set>

namespace cairn::actors {

/// No clock, thread or CAF. Owner: the thread of its log_access, which outlives it.
class dispatcher {
public:
  using completion = lease_reader::completion;
  /// A pull whose wait has ended goes on for this long at most, while there may be work for it.
  static constexpr std::uint64_t k_overtime_ns = 5'000'000'000;

  explicit dispatcher(log_access& log) : log_(log), reader_(log), sending_(log) {}

  /// `done` runs exactly once, and never inside this call. It gets no leases only after the wait,
  /// and after the leader has confirmed that there are none. Errors: subscription_not_found,
  /// subscription_pushes, and those of reads and writes. With outcome_unknown, there may be leases
  /// that nobody has; they end by themselves. @pre `id` is new, and higher than all before.
  void pull(request_id id, pull_request request, completion done);
  /// `done` will not run. Leases that were already asked for are given back. False: no such pull.
  bool cancel(request_id id);
  [[nodiscard]] std::size_t open_count() const { return pulls_.size(); }

private:
  struct line_key {
    subscription_key of;
    bool pushes = false;
    bool on_disk = false;
    std::optional<std::string> worker{};
    auto operator<=>(const line_key&) const = default;
  };
  struct open_pull {
    pull_request request;
    std::uint64_t due_ns = 0;
    completion done;
    bool on_disk = false;            // its line. Always true with one of the next two
    bool stalled = false;            // leases from the first line are still being read
    std::optional<error> failure{};  // its answer, unless the disk has work
    std::uint64_t leaves_ns = 0;     // its place in line::by_due
    bool is_held_back = false;
    std::uint64_t sifted = 0;    // leases of its last command, if they may not have been due
    std::uint32_t commands = 0;  // for leases, so far
    [[nodiscard]] line_key key() const {
      return {request.from, request.pushes, on_disk,
              is_held_back && !on_disk ? std::optional(request.worker) : std::nullopt};
    }
  };
  struct line {
    std::set<request_id> waiting;  // served in this order
    std::set<std::pair<std::uint64_t, request_id>> by_due;
    std::uint64_t leases = 0;  // wanted by `waiting`
    std::uint64_t ready = 0;   // what the last look has seen, less what has been asked for since
    bool counts_records = false;
    std::deque<v1::RangeStart> on_disk;  // what `ready` counts in the second line
    std::size_t writes = 0;
    request_id look = 0;  // 0: none is in flight
    std::uint64_t look_due_ns = 0;
    bool found_nothing = false;  // the last look
  };

  void enter(request_id id);
  void leave(line& l, request_id id);
  /// Takes the pull out of its line. False: it was in none.
  bool withdraw(request_id id);
  void drive(const line_key& key);
  void look(const line_key& key, line& l);
  void take_look(const line_key& key, const read_outcome& got,
                 std::optional<std::uint64_t> asked_ns);
  void advance(const line_key& key, const v1::ConsumerReply::Work& work);
  void lease(const line_key& key, line& l, request_id id);
  void take_leases(const line_key& key, request_id id, const append_outcome& outcome);
  void take_records(const line_key& key, request_id id, result<leases> got);
  void note_trouble(const subscription_key& of);
  /// The disk has nothing for the pulls that have waited in the second line until this time.
  void leave_disk(const line_key& key, std::uint64_t by_ns);
  /// Answers the pulls whose wait has ended by this time.
  void end_waits(line& l, std::uint64_t by_ns, const result<leases>& answer);
  /// Runs completions, which may call this object again. So every callback calls it last.
  void answer_all();

  struct pending_answer {
    request_id id = 0;
    subscription_key from;
    result<leases> what;
  };

  log_access& log_;
  lease_reader reader_;
  answer_watch sending_;
  std::map<request_id, open_pull> pulls_;
  std::map<line_key, line> lines_;
  std::map<std::string, std::uint64_t> troubled_until_ns_;  // by subscription
  std::deque<pending_answer> answers_;
};

}  // namespace cairn::actors
