// Says what one leader may do in the bucket. A copy of the cluster has the same id and the same
// packs, so only the bucket can tell the two about each other:
//
// 1. A new leader writes a catalog, and may then upload. It deletes only after a wait of three
//    intervals.
// 2. Every leader lists the catalogs each interval, and before it deletes. It deletes nothing while
//    one is foreign, and writes nothing while one lacks its answer.
// 3. The leader that was there first answers. The other one withdraws its catalog.
// 4. A takeover is a new wait that disregards the foreign catalogs from before it.
//
// A deposed leader takes its successor's catalog for a foreign one. That does no harm: it stops
// deleting, and the state refuses its commands, because they name the last job that it has seen.
// See docs/internals/adr/0091-history-in-a-bucket.md.
#pragma once

#include "actors/history/bucket_listing.hpp"
#include "actors/history/history_context.hpp"

namespace cairn::actors {

inline constexpr std::uint64_t k_interval_ms_max = 10'000;
inline constexpr std::uint64_t k_intervals_to_wait = 3;

/// A foreign catalog that cannot be decoded is kept as an empty one.
[[nodiscard]] inline bool is_damaged_catalog(const v1::Catalog& catalog) {
  return catalog.interval_ms() == 0;
}

/// Owner: one thread, which waits for the network. Nothing here is durable. Errors of the bucket go
/// to trouble().
class bucket_tenure {
public:
  enum class scope : std::uint8_t { catalogs, all_objects };

  explicit bucket_tenure(history_context& node) : node_(node) {}

  /// Call it first in each step. Looks if that is due. An interval of 0 stands for a cluster
  /// version without catalogs, where `owner` alone decides.
  void watch(const v1::HistoryRow& head, std::uint64_t interval_ms);
  /// Reads `owner` and lists the bucket. False: that has failed, now or a moment ago.
  bool look(scope at);
  /// What the log should learn from the last look. A later look repeats it if necessary.
  [[nodiscard]] maybe_command take_command() { return std::exchange(command_, std::nullopt); }
  [[nodiscard]] std::uint64_t due_ns() const;

  // As of the last look.
  /// It has succeeded.
  [[nodiscard]] bool is_current() const { return is_current_; }
  [[nodiscard]] bool may_write() const { return is_current_ && obstacle_.empty(); }
  /// Jobs without an object need no more. A copy must not catch up with the job in `owner`.
  [[nodiscard]] bool may_drop() const { return is_current_ && !has_other_owner_; }
  [[nodiscard]] bool may_delete() const;
  [[nodiscard]] bool has_waited() const { return has_waited_; }
  /// Another cluster may have the records of missing packs, so none may be given up.
  [[nodiscard]] bool is_contested() const { return !found_.foreign.empty(); }
  /// For operators: may_write(), but not before the log has the findings, and also in an outage.
  [[nodiscard]] bool writes() const { return writes_; }
  /// Likewise: a takeover runs, or the log lacks the findings from after it.
  [[nodiscard]] bool takes_over() const { return takes_over_; }
  /// What concerns packs is as of the last look at all objects.
  [[nodiscard]] const bucket_difference& found() const { return found_; }
  /// The foreign catalogs by name, without their lists of streams.
  [[nodiscard]] const std::map<std::string, v1::Catalog>& foreign() const { return foreign_; }
  /// Empty: none.
  [[nodiscard]] std::string trouble() const;

  /// True if this leader must write a catalog even though no pack has changed.
  [[nodiscard]] bool needs_catalog() const;
  /// A job above all in the log and in the bucket.
  [[nodiscard]] std::uint64_t catalog_job() const;
  /// Sets `interval_ms`, `answers` and `seen`.
  void address(v1::Catalog& catalog) const;
  /// It was read back and committed.
  void wrote(const v1::CatalogRow& catalog);
  /// The bucket answers, but does not take a catalog.
  void catalog_was_refused();
  /// The state no longer has the packs or the trash that found() names.
  void look_again() { look_at_ns_ = list_all_at_ns_ = 0; }
  /// Names the last job in `owner`, if this leader may.
  void renew_owner();

  /// The last look has succeeded, and a takeover was running.
  [[nodiscard]] bool is_taking_over() const { return is_current_ && takeover_.has_value(); }
  /// True when nobody has answered a takeover. Rebuild the missing packs, then call end_takeover().
  [[nodiscard]] bool has_taken_over() const;
  void end_takeover();
  /// Ends it without a change in the bucket. `why` becomes the trouble.
  void refuse_takeover(const std::string& why);

private:
  enum class takeover_stage : std::uint8_t {
    announcing,   // it writes a catalog, and waits for an answer
    bucket_full,  // the bucket has refused that catalog for as long as a wait
    unanswered,   // the wait is over
  };
  struct takeover {
    std::set<std::string> displaced;  // the foreign catalogs when it began
    std::uint64_t begun_ns = 0;
    takeover_stage stage = takeover_stage::announcing;
  };

  [[nodiscard]] bool is_at(takeover_stage stage) const {
    return takeover_ && takeover_->stage == stage;
  }
  [[nodiscard]] status try_to_look(scope at);
  void replace_lost_owner();
  [[nodiscard]] status list(scope at);
  [[nodiscard]] status read_foreign();
  void follow_takeover(std::uint64_t looked_ns);
  [[nodiscard]] status check_place(bool lacks_owner, bool may_lag) const;
  [[nodiscard]] bool has_lost_last_writes(bool lacks_owner) const;
  [[nodiscard]] status claim();
  [[nodiscard]] status judge_foreign();
  [[nodiscard]] std::string about_foreign() const;
  [[nodiscard]] std::uint64_t wait_ns() const;
  [[nodiscard]] std::uint64_t now_ns() const { return node_.now_ns(); }

  history_context& node_;
  std::uint64_t interval_ms_ = 0;
  backoff looking_;
  std::uint64_t look_at_ns_ = 0;
  std::uint64_t list_all_at_ns_ = 0;

  // The last look.
  bool is_current_ = false;
  v1::HistoryRow head_;
  bucket_difference found_;
  std::map<std::string, v1::Catalog> foreign_;  // the content of found_.foreign
  std::string obstacle_;                        // why this leader may not write
  bool has_other_owner_ = false;
  bool must_answer_ = false;
  maybe_command command_;
  std::uint64_t looks_in_trouble_ = 0;  // in a row

  std::string catalog_;  // the one with which the wait began; empty: it has not
  std::uint64_t wait_until_ns_ = 0;
  std::uint64_t listed_by_ns_ = 0;  // some stores list a new object late
  bool has_waited_ = false;
  bool writes_ = false;
  bool takes_over_ = false;
  std::optional<takeover> takeover_;
  bool inherits_takeover_ = true;    // any that runs was asked of an earlier leader
  bool has_tried_takeover_ = false;  // since it last saw an owner
};

}  // namespace cairn::actors
