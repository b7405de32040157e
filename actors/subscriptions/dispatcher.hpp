// Serves the pulls of one client thread. The leases themselves are decided when a command is
// applied (actors/state/subscription.hpp). This only decides when such a command is worth writing,
// so that a waiting pull writes nothing, and a new record does not make every waiting pull write.
//
// The pulls of a subscription stand in one line. The line looks at this node's state, and waits
// there while it shows no work. It then writes an advance if one is needed, and lease commands for
// as many pulls as the work lasts. When these are applied, it looks again.
//
// Invariant: a line that has pulls has a look or a write in flight.
#pragma once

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

  explicit dispatcher(log_access& log) : log_(log), reader_(log) {}

  /// `done` runs exactly once, and never inside this call. It gets no leases only after the wait,
  /// and after the leader has confirmed that there are none. Errors: subscription_not_found,
  /// subscription_pushes, and those of reads and writes. With outcome_unknown, there may be leases
  /// that nobody has; they end by themselves. @pre `id` is new, and higher than all before.
  void pull(request_id id, pull_request request, completion done);
  /// `done` will not run. Leases that were already asked for are given back. False: no such pull.
  bool cancel(request_id id);
  [[nodiscard]] std::size_t open_count() const { return pulls_.size(); }

private:
  using line_key = std::pair<subscription_key, bool>;  // with pull_request::pushes
  struct open_pull {
    pull_request request;
    std::uint64_t due_ns = 0;
    completion done;
    [[nodiscard]] line_key key() const { return {request.from, request.pushes}; }
  };
  struct line {
    std::set<request_id> waiting;  // served in this order
    std::set<std::pair<std::uint64_t, request_id>> by_due;
    std::uint64_t leases = 0;  // wanted by `waiting`
    std::uint64_t ready = 0;   // what the last look has seen, less what has been asked for since
    bool counts_records = false;
    std::size_t writes = 0;
    request_id look = 0;  // 0: none is in flight
    std::uint64_t look_due_ns = 0;
    bool found_nothing = false;  // the last look
  };

  void enter(request_id id);
  void leave(line& l, request_id id);
  void drive(const line_key& key);
  void look(const line_key& key, line& l);
  void take_look(const line_key& key, const read_outcome& got,
                 std::optional<std::uint64_t> asked_ns);
  void advance(const line_key& key, const v1::ConsumerReply::Work& work);
  void lease(const line_key& key, line& l, request_id id);
  void take_leases(const line_key& key, request_id id, const append_outcome& outcome);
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
  std::map<request_id, open_pull> pulls_;
  std::map<line_key, line> lines_;
  std::deque<pending_answer> answers_;
};

}  // namespace cairn::actors
