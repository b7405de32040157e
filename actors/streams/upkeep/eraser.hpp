// Erases dead records within a deadline, however few they are. A round rewrites the cleaned
// segments that have any. If a record has died at all, it also moves the whole log into cleaned
// segments, because refused and repeated appends leave copies there that no table lists. See
// docs/internals/adr/0090-compression-and-erasure.md.
//
// Invariant: manifest::erased rises only when no file has a record that was dead there, even after
// a power cut.
#pragma once

#include "actors/streams/upkeep/checkpointer.hpp"
#include "actors/streams/upkeep/cleaner.hpp"
#include "actors/streams/upkeep/erasure_ledger.hpp"

namespace cairn::actors {

class eraser {
public:
  eraser(store_context& store, scrubber& scrubs, live_meter& meter, checkpointer& checkpoints,
         cleaner& cleans)
      : store_(store),
        scrubber_(scrubs),
        meter_(meter),
        checkpoints_(checkpoints),
        cleaner_(cleans) {}

  /// Continues with what the manifest says.
  void resume();
  /// Follows the deadline in the settings, and begins a round if one is due.
  void look();
  [[nodiscard]] std::uint64_t due_ns() const { return round_ ? round_->next_ns : k_never_ns; }
  [[nodiscard]] std::uint64_t urgent_ns() const {
    return round_ ? schedule_.urgent_ns() : k_never_ns;
  }
  [[nodiscard]] bool needs_log_now() const { return round_ && round_->clears_log && is_urgent(); }
  [[nodiscard]] bool is_idle() const { return !round_ && !is_due(store_.applied()); }
  /// Fails only with io_error. Any other failure ends the round. @pre no copy runs.
  [[nodiscard]] result<pace> step();
  /// A copy has replaced the state. True: its state file may have texts that must be erased.
  [[nodiscard]] bool after_copy();

  /// Takes another member's report.
  void hear(raft::node_id from, wire::erasure_report report);
  /// Tells the other members how far this node has erased, and stores how far all have.
  void report(const erased_point& in_bucket, bool copying);
  /// Only this is shown, so that a crash does not lower it.
  [[nodiscard]] record_offset durably_erased_to() const { return durably_erased_to_; }

  erasure_ledger ledger{0};

private:
  /// Erases what was dead at one entry.
  struct round {
    erased_point at;
    std::uint64_t last_number = 0;  // of the files when compaction had passed
    bool clears_log = false;        // the log may have dead records
    std::uint64_t searched_to = 0;  // no cleaned segment below this position has any, or `searched`
    status searched{};              // says why one still has
    std::optional<std::uint64_t> sealed_ns{};
    std::optional<std::uint64_t> trim_asked_ns{};  // when it first waited for the log
    std::uint64_t next_ns = 0;                     // of its next step
    std::uint64_t state_number = 0;                // of the complete checkpoint that it has written
    std::uint64_t compaction = 0;                  // the records of this round of it were dead then
    std::optional<log_index> removals{};  // those up to this entry must end before the search
  };
  enum class progress : std::uint8_t { works, waits, done };

  [[nodiscard]] bool is_due(const applied_point& at) const;
  [[nodiscard]] bool waits_for_removals(const round& now) const;
  [[nodiscard]] bool is_urgent() const { return store_.now_ns() >= urgent_ns(); }
  [[nodiscard]] result<progress> advance(round& now);
  [[nodiscard]] result<progress> clear_next_table(round& now);
  [[nodiscard]] result<progress> clear_log(round& now);
  [[nodiscard]] result<progress> clear_states(round& now);
  [[nodiscard]] status rewrite(std::size_t first, std::size_t end);
  [[nodiscard]] bool erases_error_texts() const;
  [[nodiscard]] std::string activity(bool bucket_lags, bool copying) const;

  store_context& store_;
  file_set& files_ = store_.files;
  scrubber& scrubber_;
  live_meter& meter_;
  checkpointer& checkpoints_;
  cleaner& cleaner_;
  erasure_schedule schedule_{0};
  std::optional<round> round_;
  std::string failure_;  // of the last round
  record_offset durably_erased_to_;
  // change_counts::drops when the last round began. Nothing: the log may have any dead record.
  std::optional<std::uint64_t> drops_seen_;
};

}  // namespace cairn::actors
