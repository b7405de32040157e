// Copies the leader's checkpoint and records to a node that is too far behind for its log. It asks
// for the size first, so that a copy which cannot fit costs the leader next to nothing. Finished
// files wait in manifest::copied, where a later copy goes on. One edit then makes them the tables.
#pragma once

#include "actors/streams/copy/room_copy.hpp"

namespace cairn::actors {

class catch_up_copy final : public copy_receiver {
public:
  /// Calls `replaced` when it has replaced the applied state.
  catch_up_copy(store_context& store, pack_follower& packs, room_copy& room,
                std::function<void()> replaced)
      : copy_receiver(store, packs, 6), room_(room), replaced_(std::move(replaced)) {}

  /// Stops `running`, which may be null, unless that makes room for this copy.
  void begin(const copy_wanted& wanted, copy_receiver* running);
  void stop() override;
  /// Tells the node if a copy is done. @pre the files are committed.
  void report();
  /// Fails the copy if the log has brought later entries, as it can after a change of leader. No
  /// table is cleaned during a copy, so a useless one must not wait for a silent member.
  void end_if_overtaken();
  /// Removes the copied files that end after `position`.
  void drop_copied(std::uint64_t position = 0);
  /// Removes them all if the log has brought their records meanwhile.
  void drop_overtaken();
  /// This node's log ends at `last_entry`, and no other node will send it more.
  void give_up(log_index last_entry);
  [[nodiscard]] bool is_needed() const { return store_.applied().entry.index < offered_; }
  /// True if the last copy has not fitted on the disk.
  [[nodiscard]] bool lacks_room() const { return is_needed() && lacks_room_; }
  /// Why this node may lack records. Empty: it has all.
  [[nodiscard]] std::string why_behind() const;

private:
  status take(const wire::copy_answer& answer) override;
  void failed(const error& why, bool was_silent) override;
  [[nodiscard]] std::uint64_t copied_end() const;
  [[nodiscard]] std::uint64_t copied_round() const;
  [[nodiscard]] bool follow_origin(std::uint64_t origin);
  [[nodiscard]] status take_size(const wire::copy_answer& answer);
  [[nodiscard]] status take_state(const wire::copy_answer& answer);
  [[nodiscard]] status finish();
  [[nodiscard]] status load_state(const table_files& tables, applied_point& at);

  room_copy& room_;
  const std::function<void()> replaced_;
  const run_files& copied_ = files_.content().copied;
  log_index offered_;                 // the newest checkpoint that this node was told to copy
  std::string trouble_;               // why the last copy has failed
  std::optional<log_index> done_to_;  // for report()
  bool lacks_room_ = false;
  // Of the running copy.
  copy_wanted wanted_;
  std::uint64_t needed_bytes_ = 0;
  std::uint64_t origin_ = 0;
  std::uint64_t round_ = 0;    // the lowest of its portions
  bool replaces_all_ = false;  // it keeps no cleaned segment of this node
  state_file_info state_;
  std::unique_ptr<storage::block_writer> state_writer_;
};

}  // namespace cairn::actors
