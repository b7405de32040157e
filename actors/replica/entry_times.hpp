#pragma once
// Timestamps of the leader's latest entries, in a fixed-size ring with one element per entry. Feeds
// append_times and traces. Pure: the caller supplies all times, from this node's
// env::monotonic_ns().

#include "actors/raft/configuration.hpp"
#include "actors/raft/messages.hpp"
#include "actors/raft/types.hpp"
#include "actors/replica/append_times.hpp"
#include "storage/base/errc.hpp"
#include "storage/base/ids.hpp"

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace cairn::actors {

/// An entry built from appends.
struct proposed_entry {
  log_index index;
  std::uint32_t appends = 0;
  std::uint32_t records = 0;
  std::uint64_t payload_bytes = 0;
  std::uint64_t received_ns = 0;  ///< arrival of its first append; 0: unknown
};

/// One write of the LogActor.
struct write_times {
  std::uint64_t begun_ns = 0;
  std::uint64_t written_ns = 0;
  std::uint64_t synced_ns = 0;
};

/// Timestamps of an entry's replication to one peer. 0: not yet.
struct peer_trace {
  raft::node_id node;
  std::uint64_t sent_ns = 0;  ///< for the first time
  std::uint64_t acked_ns = 0;
};

/// Timestamps of an entry. 0: not yet, or unknown.
struct entry_trace {
  proposed_entry entry;
  term_id term;
  std::uint64_t proposed_ns = 0;
  write_times write;
  std::uint64_t quorum_ns = 0;  ///< durable on a quorum, counting the leader
  std::uint64_t committed_ns = 0;
  std::uint64_t published_ns = 0;
  std::uint64_t answered_ns = 0;
  std::vector<peer_trace> peers;
};

/// Asks a RaftActor about an entry that this node has proposed in `term`. Answered with
/// entry_timeline.
struct ask_timeline {
  log_index index;
  term_id term;
};
/// `code` is not_found if this node did not propose the entry, or proposed it too long ago.
struct entry_timeline {
  errc code = errc::none;
  std::string detail;
  entry_trace way;
  std::vector<std::string> peers;  ///< node ids of `way.peers`; empty: not known
  std::uint32_t voters = 0;
  log_index segment;  ///< base index of the segment that the last write went to
};

/// Owner: the RaftActor's thread. Memory: k_entries_max elements, at most 128 KiB, allocated when
/// the node first becomes leader.
class entry_times {
public:
  static constexpr std::size_t k_entries_max = 512;
  /// Most peers with timestamps in the ring. Others count only toward the quorum.
  static constexpr std::size_t k_peers_max = 7;

  explicit entry_times(std::shared_ptr<append_times> times);

  /// Call when this node becomes leader, and when the members change. `name_of` returns a peer's
  /// id; a peer with an empty id gets no histogram.
  void lead(term_id term, raft::node_id self, const raft::configuration& members,
            const std::function<std::string(raft::node_id)>& name_of);
  /// Call when this node loses leadership. Unfinished entries are no longer measured.
  void follow();
  [[nodiscard]] bool leads() const { return leads_; }

  // Events. Ignored if this node is not the leader or the entry is not in the ring. The indexes
  // passed to each function never decrease.
  void proposed(const std::vector<proposed_entry>& entries, std::uint64_t now_ns);
  /// [first, last] were handed to the link to `to`.
  void sent(raft::node_id to, log_index first, log_index last, std::uint64_t now_ns);
  void persisted(log_index first, log_index last, const write_times& write);
  /// `from` has everything up to `index` on its disk.
  void acknowledged(raft::node_id from, log_index index, std::uint64_t now_ns);
  void committed(log_index index, std::uint64_t now_ns);
  void published(log_index index, std::uint64_t now_ns);
  void answered(log_index index, std::uint64_t now_ns);

  /// Adds a tally from the replica.
  void count(append_stage stage, const time_tally& tally) { counts_->of(stage).add(tally); }

  /// Empty unless this node proposed the entry in `term` and it is still in the ring.
  [[nodiscard]] std::optional<entry_trace> trace_of(log_index index, term_id term) const;

private:
  struct peer_times {
    std::uint64_t sent_ns = 0;
    std::uint64_t acked_ns = 0;
  };
  struct element {
    proposed_entry entry;  // index 0: unused
    term_id term;
    std::uint64_t proposed_ns = 0;
    write_times write;
    std::uint64_t quorum_ns = 0;
    std::uint64_t committed_ns = 0;
    std::uint64_t published_ns = 0;
    std::uint64_t answered_ns = 0;
    std::uint32_t acks = 0;  // of voters
    std::array<peer_times, k_peers_max> peers{};
  };
  static_assert(k_entries_max * sizeof(element) <= 128 * 1024, "as documented");
  struct peer {
    raft::node_id node;
    bool voter = false;
    std::size_t column = k_peers_max;  // in element::peers; k_peers_max: none
    log_index acked;                   // up to here
    std::shared_ptr<time_counts> counts;
  };

  [[nodiscard]] peer* find_peer(raft::node_id node);
  template <class F>
  void each(log_index after, log_index last, F visit);

  std::shared_ptr<append_times> times_;
  std::shared_ptr<stage_counts> counts_;
  std::vector<element> ring_;  // by index modulo size; empty until first elected
  std::vector<peer> peers_;
  bool leads_ = false;
  term_id term_;
  std::uint32_t acks_needed_ = 0;  // of peers, for a quorum with this node; 0: none
  log_index newest_;               // proposed
  log_index committed_;            // cursors: last entry that has the timestamp
  log_index published_;
  log_index answered_;
};

}  // namespace cairn::actors
