// The leader's work in the bucket: it chooses one job at a time, and takes it from its `begin` to
// its commit. A bucket_tenure says what it may do.
#pragma once

#include "actors/history/catalog_writer.hpp"
#include "actors/history/loss_watch.hpp"
#include "actors/history/pack_compactor.hpp"
#include "actors/history/pack_confirmer.hpp"
#include "actors/history/pack_sweep.hpp"
#include "actors/history/takeover_planner.hpp"
#include "actors/history/trash_collector.hpp"
#include "actors/streams/live/rewriter.hpp"

namespace cairn::actors {

/// A copy of the applied state, and what a member has found on its disk.
struct history_facts {
  v1::HistoryRow head;
  std::uint64_t packs_end = 0;
  applied_point applied;
  std::uint64_t rules = 0;
  cluster_settings settings;
  pack_limits pack;
  bool has_expired_packs = false;
  bool has_objects = false;
  std::uint64_t round = 0;  ///< of compaction
  std::uint64_t finished_round = 0;
  std::uint64_t packs_round = 0;    ///< see round_of_packs()
  std::optional<pack_span> upload;  ///< the positions that are due
  bool is_crowded = false;          ///< the disk needs the room

  [[nodiscard]] bool has_catalogs() const { return rules >= proto::k_cluster_version_settings; }
  [[nodiscard]] bool has_proofs() const { return rules >= proto::k_cluster_version_proofs; }
};

struct history_effects {
  std::optional<append_item> command;    ///< submit it, and then call command_ended()
  std::optional<record_offset> damaged;  ///< pass it to stream_store::repair()
  std::vector<std::string> events;
  std::vector<std::string> warnings;
  upload_status status;
  log_index idle_at;  ///< with this entry applied, no work is due; 0: some is
  std::uint64_t due_ns = 0;
};

/// Lives as long as its node leads. Owner: one thread, which waits for the network. Nothing here is
/// durable.
class bucket_leader {
public:
  /// `confirmer` must outlive this.
  bucket_leader(history_context& node, const pack_confirmer& confirmer)
      : node_(node), confirmer_(confirmer) {}

  /// Does up to about one pack's worth of work. Adds events, warnings and damage to `out`, and may
  /// lower its `due_ns`. @pre the last command has ended.
  [[nodiscard]] maybe_command lead(const history_facts& now, history_effects& out);
  /// The last lead() has left work that is due.
  [[nodiscard]] bool has_more() const { return has_more_; }
  void command_refused() { job_.reset(); }

  [[nodiscard]] const bucket_tenure& tenure() const { return tenure_; }
  /// What is wrong with the bucket or its content. Empty: nothing.
  [[nodiscard]] std::string bucket_trouble() const;
  /// Why some work fails. Empty: none does.
  [[nodiscard]] std::string job_trouble() const;

private:
  enum class job_kind : std::uint8_t {
    catalog,
    upload,   // from this node's files: new positions, or those of a lost pack
    adopt,    // a lost pack, from the packs of a foreign catalog
    tidy,     // see choose_packs()
    sweep,    // a pack without its dead records
    compact,  // likewise, for a round of compaction
    expire,   // no object for packs whose positions are all dead
    give_up,  // no object for lost packs that no stream needs
  };
  /// A job that this node has asked for.
  struct own_job {
    job_kind kind = job_kind::upload;
    v1::PackRow row{};    // its number, token and positions
    rebuild_plan plan{};  // to adopt, or to repeat a rewrite whose pack is lost
    // Built once, so that a late PUT cannot bring other bytes.
    maybe_command commit{};
    shared_bytes bytes{};
    std::uint64_t build_ns = 0;
    std::uint64_t commit_before = 0;  // HistoryRow.last_commit when it was built
    int failures = 0;
    bool verified = false;
  };

  [[nodiscard]] maybe_command step(const history_facts& now, history_effects& out);
  void job_ended(const history_facts& now, history_effects& out);
  [[nodiscard]] bool must_yield(const own_job& job) const;
  [[nodiscard]] bool files_are_behind(const history_facts& now) const;
  void warn_of_versions(const history_facts& now, history_effects& out);

  [[nodiscard]] maybe_command choose_job(const history_facts& now);
  /// True if all missing packs below `local_from` have a plan, and the takeover may continue.
  [[nodiscard]] bool plan_takeover(const history_facts& now, std::uint64_t local_from);
  [[nodiscard]] maybe_command finish_takeover(const history_facts& now);
  [[nodiscard]] maybe_command mend_losses(const history_facts& now);
  [[nodiscard]] maybe_command repeat_rewrite(const history_facts& now);
  [[nodiscard]] maybe_command act_on(const history_facts& now, job_kind kind, search_step searched);
  [[nodiscard]] maybe_command sweep(const history_facts& now);
  [[nodiscard]] bool has_no_other_packs();
  [[nodiscard]] maybe_command tidy(const history_facts& now);

  [[nodiscard]] maybe_command begin_job(const history_facts& now, job_kind kind,
                                        pack_span positions = {});
  [[nodiscard]] maybe_command advance_job(const history_facts& now, own_job& job,
                                          history_effects& out);
  [[nodiscard]] status build(const history_facts& now, own_job& job, history_effects& out);
  [[nodiscard]] status add_packs(const history_facts& now, own_job& job, rewriter& to);
  /// Call these before and after a pack's records are read.
  void inherit_origin(own_job& job) const;
  void note_compaction(own_job& job) const;
  void upload_failed(const history_facts& now, own_job& job, const error& why);
  void abandon(const own_job& job, const error& why);
  [[nodiscard]] backoff& backoff_of(job_kind kind);
  [[nodiscard]] std::uint64_t now_ns() const { return node_.now_ns(); }

  history_context& node_;
  const pack_confirmer& confirmer_;
  bucket_tenure tenure_{node_};
  std::optional<catalog_writer> catalogs_{std::in_place, node_, tenure_};  // never empty
  rewrite_watch rewrites_{node_, tenure_};
  trash_collector trash_{node_, tenure_, rewrites_};
  loss_watch losses_{node_};
  pack_compactor compactor_{node_};
  cluster_settings settings_ = node_.streams->settings();
  std::optional<pack_sweep> sweep_{std::in_place, node_, settings_};  // with settings_; never empty
  std::optional<takeover_planner> planner_;                           // while a takeover runs

  std::optional<own_job> job_;
  bool has_more_ = false;
  bool has_begun_ = false;    // the log has had a job of this leader's current tenure
  std::string last_foreign_;  // the foreign catalog for which it last began a new tenure
  bool asked_for_versions_ = false;
  bool swept_last_ = false;      // the last choice of a job has given the sweep its turn
  std::uint64_t tidy_from_ = 0;  // an expired pack below this position could not be rewritten
  std::uint64_t search_steps_ = 0;
  std::uint64_t tidy_retry_ns_ = 0;
  // The last commit and first position at which choose_packs() has found nothing.
  std::pair<std::uint64_t, record_offset> tidy_at_;
  backoff cataloguing_;
  backoff uploads_;
  backoff tidying_;
};

}  // namespace cairn::actors
