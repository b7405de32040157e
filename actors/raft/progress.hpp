#pragma once
// What a leader knows of one peer (paper, figure 2: nextIndex, matchIndex), and how it sends to it.

#include "actors/raft/archive.hpp"
#include "actors/raft/types.hpp"

#include <cstdint>
#include <deque>

namespace cairn::raft {

enum class send_state : std::uint8_t {
  probe,      ///< the match point is unknown: one message at a time
  replicate,  ///< it is known: messages are pipelined, up to the byte window
  snapshot,   ///< the peer needs trimmed entries: waits for a snapshot
};

/// The state of a probe.
enum class probe_step : std::uint8_t {
  fresh,    ///< no probe has been sent for this index
  waiting,  ///< waiting for the answer
  retry,    ///< the peer is alive, but has not answered the probe
};

/// Invariants: match < next. match never decreases within a term, even with late, duplicate or
/// reordered replies. The window holds what was sent beyond match in state replicate.
class progress {
public:
  explicit progress(log_index next) : next_(next) {}

  [[nodiscard]] send_state state() const { return state_; }
  [[nodiscard]] log_index match() const { return match_; }
  [[nodiscard]] log_index next() const { return next_; }
  [[nodiscard]] std::uint64_t window_bytes() const { return window_bytes_; }
  [[nodiscard]] std::size_t window_messages() const { return window_.size(); }
  [[nodiscard]] log_index snapshot_index() const { return snapshot_index_; }

  /// True if an append may be sent now.
  [[nodiscard]] bool may_send(std::uint64_t window_bytes_max) const;

  /// Records that entries up to `last`, `size_bytes` in total, were sent. `last` is before next()
  /// for an empty message.
  void sent(log_index last, std::uint64_t size_bytes);
  /// The peer has everything up to `index`. @returns true if this is new information.
  bool acknowledged(log_index index);
  /// The peer refused an append after `prev`; it may agree at `agreement`. @returns false if that
  /// is an old answer, which changes nothing.
  bool refused(log_index prev, log_index agreement);
  /// Storage could not read the next entries. Nothing is sent until resume().
  void pause() { paused_ = true; }
  /// The peer is alive, so a lost probe or a failed read may be retried.
  void resume();
  /// A probe was already sent, and is more likely late than lost. The retry carries no entries, so
  /// a peer that answers many heartbeats at once does not get many copies.
  [[nodiscard]] bool asks_again() const {
    return state_ == send_state::probe && probe_step_ == probe_step::retry;
  }

  void enter_probe(log_index next);
  void enter_snapshot(std::uint64_t request, log_index at_least);

  // Maintained by the replication code. No invariant links these fields.
  bool active = false;               ///< heard from since the last quorum check
  bool was_active = true;            ///< heard from between the last two checks
  bool moved = false;                ///< data has reached it since commits stalled
  log_index received;                ///< it has entries up to here, durably or not
  log_index sent_commit;             ///< highest commit index sent
  std::uint64_t round = 0;           ///< highest heartbeat round answered
  std::uint64_t request = 0;         ///< of the load or snapshot in flight; 0: none
  bool snapshot_sent = false;        ///< the snapshot was sent and is not answered yet
  std::uint32_t snapshot_ticks = 0;  ///< since the snapshot was requested
  log_index match_at_heartbeat;      ///< match at the last heartbeat answered

  template <class Archive, class Self>
  static void fields(Archive& archive, Self& x) {
    pass_enum(archive, x.state_, send_state::snapshot);
    pass(archive, x.match_, x.next_, x.snapshot_index_, x.window_, x.window_bytes_);
    pass_enum(archive, x.probe_step_, probe_step::retry);
    pass(archive, x.paused_, x.active, x.was_active, x.moved, x.received, x.sent_commit, x.round,
         x.request, x.snapshot_sent, x.snapshot_ticks, x.match_at_heartbeat);
  }

private:
  struct in_window {
    log_index last;
    std::uint64_t size_bytes;

    template <class Archive, class Self>
    static void fields(Archive& archive, Self& x) {
      pass(archive, x.last, x.size_bytes);
    }
  };

  void clear_window();

  send_state state_ = send_state::probe;
  log_index match_;
  log_index next_;
  log_index snapshot_index_;
  std::deque<in_window> window_;
  std::uint64_t window_bytes_ = 0;
  probe_step probe_step_ = probe_step::fresh;
  bool paused_ = false;
};

template <>
[[nodiscard]] inline progress blank<progress>() {
  return progress(log_index(1));
}

}  // namespace cairn::raft
