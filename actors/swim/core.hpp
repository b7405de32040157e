#pragma once
// Failure detection: SWIM with suspicion (SWIM 3 and 4) and Lifeguard's local health. Pure: no
// clock, thread, socket or random device. The driver supplies the time, carries messages and calls
// tick() at next_wake_ms().
//
//   core.receive(now, from, message);       // inputs, as they come
//   core.tick(now);                         // at next_wake_ms(), or whenever
//   outputs out = core.take();              // after each of them
//   send(out.messages); tell(out.changes);
//
// The result is advisory: it never adds or removes a voter. Differences from the papers:
// - Failed members stay listed and are probed periodically.
// - A failure overrides only within its incarnation (member_table.hpp), so members can return.
// - Every message to a member not considered alive says so, so that it can refute at once.
//   Lifeguard's buddy system (IV-C) does this only for pings of suspects.
// - Members exchange their full state periodically and when a link comes up, because our links
//   carry large messages. A failure learned this way only makes the member suspect.
// - Time during which this member was stalled does not count: it could not read answers.

#include "actors/swim/config.hpp"
#include "actors/swim/dissemination.hpp"
#include "actors/swim/formulas.hpp"
#include "actors/swim/member_table.hpp"
#include "actors/swim/messages.hpp"
#include "actors/swim/probe_schedule.hpp"
#include "actors/swim/suspicion.hpp"

#include <cstdint>
#include <set>
#include <string>
#include <vector>

namespace cairn::swim {

struct outgoing {
  std::string to;
  message what;
};

/// A member changed state, or is new (then `before` equals `after`).
struct member_changed {
  std::string node;
  member_state before = member_state::alive;
  member_state after = member_state::alive;
  std::uint64_t incarnation = 0;
  std::string by;  ///< who suspected it or declared it failed
  bool is_new = false;
};

struct outputs {
  std::vector<outgoing> messages;
  std::vector<member_changed> changes;
};

struct counters {
  std::uint64_t probes = 0;
  std::uint64_t probes_failed = 0;   ///< unanswered, directly and through others
  std::uint64_t suspicions = 0;      ///< begun by this member
  std::uint64_t objections = 0;      ///< times this member refuted a claim about itself
  std::uint64_t claims_refused = 0;  ///< the incarnation jumped too far, or the table is full
  std::uint64_t stalls = 0;          ///< this member did not run for longer than a probe interval
};

/// Owner: one thread.
class core {
public:
  /// @pre `self` has a name; `random` outlives the core.
  core(const config& settings, member_info self, random_source& random, std::uint64_t now_ms);

  // ---- inputs. `now_ms` never goes back.

  /// Time has passed.
  void tick(std::uint64_t now_ms);
  /// @pre malformed(m) accepts the message, and `from` is the sender as identified by the link.
  void receive(std::uint64_t now_ms, const std::string& from, const message& m);
  /// Adds a member that the driver knows. It counts as alive until it fails to answer. A known
  /// member keeps its state. @pre not null.
  void introduce(std::uint64_t now_ms, info_ptr info);
  /// Marks a member as left, regardless of its own claims, until it is introduced again. No effect
  /// if unknown.
  void retire(std::uint64_t now_ms, const std::string& node);
  /// A hint from the driver. Link up: both members exchange their full state. Link down: probe at
  /// once, through other members.
  void link_changed(std::uint64_t now_ms, const std::string& node, bool up);

  // ---- outputs

  /// Returns the outputs since the last call.
  [[nodiscard]] outputs take();
  /// When tick() is next due. Calling it earlier or later is safe.
  [[nodiscard]] std::uint64_t next_wake_ms() const;

  [[nodiscard]] const member_table& members() const { return members_; }
  [[nodiscard]] const member& self() const { return *members_.find(self_); }
  [[nodiscard]] std::uint32_t health_score() const { return health_.score(); }
  [[nodiscard]] const counters& counted() const { return counters_; }

private:
  // A probe in progress.
  struct probe {
    std::uint64_t sequence = 0;
    std::string target;
    std::uint64_t indirect_ms = 0;  // when others are asked
    std::uint64_t ends_ms = 0;
    bool indirect = false;
    std::vector<std::string> helpers;  // members asked to probe
    std::vector<std::string> silent;   // helpers that have not even sent a nack
  };
  // A ping on behalf of another member.
  struct relay {
    std::uint64_t sequence = 0;  // ours
    std::string target;
    std::string origin;
    std::uint64_t origin_sequence = 0;
    std::uint64_t nack_ms = 0;
    std::uint64_t ends_ms = 0;
    bool nacked = false;
  };
  struct suspect {
    std::string node;
    suspicion clock;
  };

  // core.cpp
  void run(std::uint64_t now_ms);
  [[nodiscard]] std::uint64_t wake() const;
  void sync_with_somebody();
  void ask_failed();
  void forget_left();
  void send(const std::string& to, message_body body);
  void send_all_known(const std::string& to, bool want_answer);
  [[nodiscard]] std::vector<std::string> some_alive(std::size_t count, const std::string& except);

  // core_probe.cpp
  void start_probe(const std::string& target, bool link_is_down);
  void start_round();
  void run_probes();
  void ask_others(probe& p);
  void finish(const probe& p);
  void run_relays();
  void on(const std::string& from, const ping& body);
  void on(const std::string& from, const ping_request& body);
  void on(const std::string& from, const ack& body);
  void on(const std::string& from, const nack& body);
  void on(const std::string& from, const sync& body);
  void on(const std::string& from, const gossip& body);

  // core_merge.cpp
  void merge(const claim& c, const std::string& from, bool from_sync);
  void merge_self(const claim& c);
  void add_unknown(const claim& c, bool is_news);
  void confirm(const claim& c);
  void become(const std::string& node, const claim& c, bool is_news);
  void accuse(const std::string& node);
  void run_suspicions();
  void object(std::uint64_t incarnation);

  config config_;
  std::string self_;
  random_source& random_;
  member_table members_;
  probe_schedule schedule_;
  dissemination news_;
  local_health health_;
  std::vector<probe> probes_;
  std::vector<relay> relays_;
  std::vector<suspect> suspects_;
  std::set<std::string> retired_;
  outputs outputs_;
  counters counters_;
  // Below, "clock" is the driver's time minus the time during which this member was stalled.
  std::uint64_t clock_ms_;
  std::uint64_t lost_ms_ = 0;
  std::uint64_t next_probe_ms_;
  std::uint64_t next_sync_ms_;
  std::uint64_t next_ask_failed_ms_;
  std::uint64_t next_sequence_;
  std::uint64_t introduced_myself_ms_ = 0;  // to a peer that did not seem to know us
};

}  // namespace cairn::swim
