// A plan as the source of a copy. Private to this folder.
#pragma once

#include "apps/backup/restore.hpp"
#include "apps/copy/writer.hpp"

namespace cairn::backup {

/// Names a restore by its cluster, its point and its choice of streams. Clusters store it.
[[nodiscard]] copying::copy_mark restore_mark(const manifest& source,
                                              const restore_options& options);

/// It has the rules about new and taken names, kept stream ids, and consumers. An undo shares
/// those, and overrides the rest. One thread.
class restore_source : public copying::copy_source {
public:
  /// Applies the options to `plan`. The references outlive it.
  restore_source(const cluster_access& cluster, restore_plan& plan, run_source runs,
                 const restore_options& options, pacer& pace);

  /// Has a writer copy it. `backups` has the plan's events, and is null for an undo. The errors are
  /// those of restore().
  result<restore_summary> run(target* backups = nullptr);

  [[nodiscard]] copying::source_traits traits() const override;
  [[nodiscard]] const copying::copy_contents& contents() const override { return plan_; }
  [[nodiscard]] copying::copy_mark mark_for(std::uint64_t /*id*/) const override { return mark_; }
  status scan(const copying::destination& there, pacer& pace,
              const copying::run_handler& take) override;
  status read(copying::writer& to) override;
  void note_list(const proto::backup_page& page, bool is_first) override;
  status before_finish() override;
  [[nodiscard]] const v1::SavedPlaces::Stream* places_of(std::uint64_t id) const override;

private:
  /// About streams that have just been seen with this copy's mark.
  [[nodiscard]] virtual std::string_view advice_after(errc code) const;
  [[nodiscard]] virtual std::string_view advice_for_taken_name() const { return {}; }
  virtual status find_borders();

  status choose(const copying::destination& there);
  status leave_out_existing(const copying::destination& there);
  void leave_out_partial_topics(const copying::destination& there);
  status require_kafka(std::string_view why);
  status warn_readers(const copying::destination& there);
  [[nodiscard]] status announce(const copying::destination& there) const;
  [[nodiscard]] status refuse_early_readers(copying::writer& to) const;
  status open(copying::writer& to) const;
  status write(copying::writer& to);
  [[nodiscard]] error with_advice(copying::writer& to, error why) const;
  status add_consumers(copying::writer& to);

  const cluster_access& cluster_;
  restore_plan& plan_;
  const run_source runs_;
  const restore_options& options_;
  pacer& pace_;
  const std::string prefix_;  // in the cluster
  const copying::copy_mark mark_;
  target* backups_ = nullptr;                              // of run()
  std::map<std::string, v1::LogCursorRow> saved_cursors_;  // also those that the cluster has
  std::map<std::uint64_t, v1::SavedPlaces::Stream> borders_;
  std::uint64_t gap_offsets_ = 0;
  bool takes_kafka_ = false;  // the cluster has said so
  restore_summary summary_;
  // From the latest list of the cluster.
  std::uint64_t consumer_count_ = 0;
  name_set has_defaults_;
  name_set others_;  // see filled_cluster
};

}  // namespace cairn::backup
