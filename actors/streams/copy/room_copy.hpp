// Makes room on a follower that is behind. Its own cleaner cannot: the entries that deleted its
// records are those that it has no room for. So it asks the leader how much of each table is still
// live, and then replaces the stale ones. It never gives up a live record.
#pragma once

#include "actors/streams/copy/copy_receiver.hpp"

namespace cairn::actors {

class room_copy final : public copy_receiver {
public:
  room_copy(store_context& store, pack_follower& packs) : copy_receiver(store, packs, 4) {}

  /// k_nobody: no room is wanted any more.
  void want(raft::node_id leader) { leader_ = leader; }
  [[nodiscard]] bool is_due() const {
    return leader_ != raft::k_nobody && store_.now_ns() >= at_ns_;
  }
  /// A catch-up starts after the cleaned segments, and would store the log's records a second time.
  /// So `for_catch_up` moves them all out of the log.
  void begin(bool for_catch_up);
  void stop() override;

private:
  struct pass {
    std::deque<std::shared_ptr<storage::run_file>> unmeasured{};
    std::deque<std::shared_ptr<storage::run_file>>
        stale{};                   // cleaned ones first: they gain at once
    run_files in_front{};          // in the log; they become stale if a later one does
    std::uint64_t live_bytes = 0;  // of the first unmeasured one, so far
    std::uint64_t room_bytes = 0;  // for the new file
    std::uint64_t begun_ns = 0;
    std::uint32_t waits = 0;
    bool gained = false;
  };

  status take(const wire::copy_answer& answer) override;
  void failed(const error& why, bool was_silent) override;
  [[nodiscard]] status take_measured(const wire::copy_answer& answer);
  [[nodiscard]] status go_on();
  [[nodiscard]] status replace_stale(std::uint64_t end);

  raft::node_id leader_;
  std::uint64_t at_ns_ = 0;  // of the next pass
  pass pass_;
};

}  // namespace cairn::actors
