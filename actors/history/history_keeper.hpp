// Moves old records to the bucket, and keeps the bucket tidy. The leader uploads, rewrites and
// deletes. Every member confirms that it can read a new pack, before its stream_store lets go of
// those records. No CAF and no threads, so both the HistoryActor and the simulator can drive it.
// See docs/adr/0091-history-in-a-bucket.md.
//
// It acts only on applied state, never on the outcome of a command. So a lost answer, a crash or a
// deposed leader can repeat or waste work, but cannot remove an object that is needed.
#pragma once

#include "actors/history/chore.hpp"
#include "actors/history/loss_watch.hpp"
#include "actors/history/owned_bucket.hpp"
#include "actors/history/pack_sweep.hpp"

namespace cairn::actors {

struct history_keeper_config {
  history_config history;  ///< with a target
  pack_limits pack;
  std::string log_directory;
  std::string cluster_id;
};

struct log_store_config;

/// Packs get the size and the span of the log's segments. @pre `log` has a target.
[[nodiscard]] history_keeper_config keeper_config(const log_store_config& log,
                                                  std::string cluster_id);

struct history_effects {
  std::optional<append_item> command;    ///< submit it, and then call command_ended()
  std::optional<record_offset> damaged;  ///< pass it to stream_store::repair()
  std::vector<std::string> events;
  std::vector<std::string> warnings;
  upload_status status;
  log_index idle_at;  ///< with this entry applied, no work is due; 0: some is
  std::uint64_t due_ns = 0;
};

/// Owner: one thread, which may wait for the network. Nothing here is durable.
class history_keeper {
public:
  /// `env` must outlive this. @pre a stream_store has loaded `streams`.
  history_keeper(storage::env& env, history_keeper_config config,
                 std::shared_ptr<applied_streams> streams,
                 std::shared_ptr<const storage::log_reader> log);

  void set_leading(bool leads);
  /// With any outcome.
  void command_ended(errc code);
  /// Does the work that is due, up to about one pack's worth.
  [[nodiscard]] history_effects work();

private:
  enum class job_kind : std::uint8_t { upload, tidy, sweep, drop };
  /// A job that this node has asked for.
  struct own_job {
    job_kind kind = job_kind::upload;
    v1::PackRow row;                  // its number, token and positions
    std::optional<built_pack> built;  // once, so that a late PUT cannot bring other bytes
    std::uint64_t build_ns = 0;
    int failures = 0;
    bool verified = false;
  };
  /// A copy of the applied state.
  struct facts {
    v1::HistoryRow head;
    std::uint64_t packs_end = 0;
    applied_point applied;
    std::uint64_t rules = 0;
    bool has_expired_packs = false;
  };

  [[nodiscard]] facts look() const;
  [[nodiscard]] std::string worst_trouble(const facts& now) const;
  [[nodiscard]] bool is_idle(const facts& now) const;
  void survey(const facts& now);
  [[nodiscard]] bool disk_is_crowded() const;
  void confirm();
  void lead(const facts& now);
  void report(const own_job& job);
  void empty_trash();
  void choose_job(const facts& now);
  void tidy(const facts& now);
  void begin_job(const facts& now, job_kind kind, pack_span positions);
  void advance_job(const facts& now, own_job& job);
  void give_up(const own_job& job, const error& why);
  [[nodiscard]] result<built_pack> build(const own_job& job);
  [[nodiscard]] bool owns_bucket();
  void submit(const v1::HistoryCommand& c);
  [[nodiscard]] chore& chore_of(job_kind kind);
  [[nodiscard]] std::uint64_t now_ns() const { return env_.monotonic_ns(); }

  storage::env& env_;
  const history_keeper_config config_;
  const std::shared_ptr<applied_streams> streams_;
  const stream_reader reader_;
  const std::shared_ptr<pack_reader> packs_;
  owned_bucket bucket_;
  history_effects out_;
  bool has_more_ = false;

  upload_survey survey_;
  bool crowded_ = false;
  bool upload_due_ = false;
  std::uint64_t behind_since_ns_ = 0;
  pack_row lost_;  // the first pack that is not confirmed, if its object is missing or damaged

  std::optional<pack_sweep> sweep_;   // exactly while this node leads
  std::optional<loss_watch> losses_;  // likewise
  std::optional<own_job> job_;
  std::uint64_t command_until_ns_ = 0;  // no other is submitted before
  bool owns_ = false;
  bool asked_for_versions_ = false;
  bool swept_last_ = false;  // the last choice of a job has given the sweep its turn
  std::uint64_t tidy_retry_ns_ = 0;
  // The last commit and first position at which choose_packs() has found nothing.
  std::pair<std::uint64_t, record_offset> tidy_at_;
  chore surveys_;
  chore confirming_;
  chore owning_;
  chore uploads_;
  chore tidying_;
  chore deleting_;
};

}  // namespace cairn::actors
