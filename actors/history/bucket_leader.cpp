#include "actors/history/bucket_leader.hpp"

#include "actors/history/pack_rebuilder.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/state/upkeep/round_ids.hpp"
#include "actors/streams/upkeep/budget.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_tidy_retry_ns = 600'000'000'000;
constexpr std::uint64_t k_readers_look_ns = 100'000'000;
/// After that many failed PUTs, a job makes way for others, which may free space in the bucket.
constexpr int k_upload_attempts_max = 20;
constexpr int k_rewrite_attempts_max = 3;
constexpr std::uint64_t k_search_steps_per_job = 16;
/// Large, because each step of a scan may cost a request to the bucket.
constexpr std::uint64_t k_pack_step_bytes = 8 * k_mib_bytes;

// The stream_store shows readers a new pack a moment after the state has it.
bool readers_use_old_packs(const stream_state& state,
                           const std::shared_ptr<const run_tables>& shown) {
  return std::ranges::any_of(shown->history->packs, [&](const auto& pack) {
    const auto now = state.history().packs().find(pack->info.begin);
    return pack->info.number != k_pack_token_bit &&
           (now == state.history().packs().end() || now->second->token() != pack->info.number);
  });
}

}  // namespace

maybe_command bucket_leader::lead(const history_facts& now, history_effects& out) {
  has_more_ = false;
  if (std::exchange(settings_, now.settings) != now.settings) sweep_.emplace(node_, settings_);
  if (!now.head.takes_over()) planner_.reset();
  if (now.head.takes_over() && !planner_) planner_.emplace(node_, tenure_);
  if (job_ && job_->row.token() != now.head.open_token()) job_ended(now, out);
  // Also without work, so that a wrong setting shows at once, not when the first records are old.
  tenure_.watch(now.head, now.has_catalogs() ? bucket_interval_ms(settings_) : 0);
  // Whoever hears that no pack is missing any more must be able to read.
  if (now.head.findings().missing_packs() != 0 && tenure_.found().missing.empty() &&
      node_.streams->with_state(readers_use_old_packs)) {
    out.due_ns = std::min(out.due_ns, now_ns() + k_readers_look_ns);
    return std::nullopt;
  }
  maybe_command command = tenure_.take_command();
  if (!command) command = step(now, out);
  if (maybe_command learnt = tenure_.take_command(); !command) command = std::move(learnt);

  node_.streams->rounds.set_packs_stalled(!tenure_.may_write() ||
                                          (job_ ? job_->failures > 0 : compactor_.is_stalled()));
  out.due_ns = std::min({out.due_ns, tenure_.due_ns(), compactor_.due_ns()});
  if (now.upload && !uploads_.is_due(now_ns())) out.due_ns = std::min(out.due_ns, uploads_.at_ns);
  return command;
}

maybe_command bucket_leader::step(const history_facts& now, history_effects& out) {
  if (job_ && must_yield(*job_)) job_.reset();
  if (!job_ && now.head.open_token() != 0) {
    v1::HistoryCommand cancel;
    cancel.mutable_begin()->set_last_job(now.head.last_job());
    return cancel;
  }
  const bool has_checks = rewrites_.advance();
  // First, because the bucket may be full.
  if (maybe_command deleted = trash_.collect(settings_)) {
    warn_of_versions(now, out);
    return deleted;
  }
  if (!job_) {
    maybe_command chosen = choose_job(now);
    has_more_ |= has_checks;  // only now, because choose_job() would take it for a search
    return chosen;
  }
  // An expired pack must not wait for the pause after another job's failure.
  if (job_->failures > 0 && !backoff_of(job_->kind).is_due(now_ns())) return std::nullopt;
  return advance_job(now, *job_, out);
}

// In an outage the job stays: a new one would add entries to a disk that may be nearly full.
bool bucket_leader::must_yield(const own_job& job) const {
  if (job.verified || job.kind == job_kind::expire) return false;
  if (job.kind == job_kind::give_up) return tenure_.is_contested();
  if (tenure_.needs_catalog())
    return job.kind != job_kind::catalog &&
           ((job.failures > 0 && cataloguing_.is_due(now_ns())) || !tenure_.may_write());
  return tenure_.is_current() && !tenure_.may_write() && !tenure_.has_taken_over();
}

// An upload must not bring back what a round has removed. Without objects, members take each round
// as passed in the bucket. But a crowded disk may have no room for a round before its first upload.
bool bucket_leader::files_are_behind(const history_facts& now) const {
  const std::uint64_t first =
      now.is_crowded ? std::max(now.finished_round, now.head.round()) : now.round;
  return node_.streams->files_round() < (now.has_objects ? now.packs_round : first);
}

void bucket_leader::job_ended(const history_facts& now, history_effects& out) {
  CAIRN_CHECK(job_.has_value(), "no job has ended");
  const own_job job = *std::move(job_);
  job_.reset();
  if (!job.verified) return;
  if (now.head.catalog().token() == job.row.token()) return tenure_.wrote(now.head.catalog());
  if (now.head.last_commit() != job.row.job()) return;
  if (job.kind != job_kind::adopt)
    compactor_.committed(job.row, job.commit_before, job.kind == job_kind::compact);
  if (!tenure_.found().missing.empty()) tenure_.look_again();
  // The list of streams may be lost too, which no listing shows. A new writer stores it anew.
  if (now.head.last_repair() == job.row.job() && !node_.ages.is_trusted())
    catalogs_.emplace(node_, tenure_);
  const std::string positions =
      fmt::format("positions {} to {}", job.row.begin(), job.row.end() - 1);
  if (job.kind == job_kind::give_up)
    return out.warnings.push_back("dropped the lost packs with " + positions);
  if (job.kind == job_kind::adopt && (job.plan.is_unproven || job.plan.skips_proof)) {
    out.warnings.push_back(fmt::format(
        "rebuilt {} without a proof ({}): keys may be missing or come back, and records may be "
        "the other cluster's",
        positions, job.plan.is_unproven ? "--accept-gaps" : "that needs cluster version 19"));
  }
  if (job.kind != job_kind::adopt && now.head.last_repair() == job.row.job())
    out.warnings.push_back(fmt::format(
        "the bucket had lost the pack with {}, so this node has uploaded it again. Check that the "
        "store syncs its writes",
        positions));
  out.events.push_back(fmt::format("{} {}: {} bytes in the bucket",
                                   job.kind == job_kind::upload ? "uploaded" : "rewrote", positions,
                                   job.bytes.size()));
}

void bucket_leader::warn_of_versions(const history_facts& now, history_effects& out) {
  if (now.settings.erase_within_ms == 0 || std::exchange(asked_for_versions_, true) ||
      !node_.bucket.objects().keeps_versions())
    return;
  out.warnings.emplace_back(
      "the bucket keeps old versions of deleted packs, so their records are not erased. Remove "
      "those versions with a lifecycle rule");
}

std::string bucket_leader::bucket_trouble() const {
  if (planner_ && !planner_->trouble().empty()) return planner_->trouble();
  if (tenure_.has_taken_over() && !uploads_.trouble.empty()) return uploads_.trouble;
  if (tenure_.takes_over() && !cataloguing_.trouble.empty()) return cataloguing_.trouble;
  std::string text = tenure_.trouble();
  const std::vector<pack_row>& missing = tenure_.found().missing;
  // Nobody should give up records that another cluster, or this node, still has.
  if (tenure_.is_contested() || (!tenure_.is_current() && !text.empty()) ||
      (!missing.empty() && missing.back()->begin() >= node_.local_from()))
    return text;
  for (const std::string& more : {tenure_.found().wrong_size, losses_.trouble()})
    text += (text.empty() || more.empty() ? "" : "; ") + more;
  return text;
}

std::string bucket_leader::job_trouble() const {
  for (const std::string* const one : {&uploads_.trouble, &cataloguing_.trouble, &trash_.trouble(),
                                       &tidying_.trouble, &compactor_.trouble()}) {
    if (!one->empty()) return *one;
  }
  return sweep_->trouble().empty() ? rewrites_.trouble() : sweep_->trouble();
}

// --- choosing a job ------------------------------------------------------------------------------

maybe_command bucket_leader::choose_job(const history_facts& now) {
  CAIRN_CHECK(!job_ && now.head.open_token() == 0, "a job cannot begin");
  if (now.has_expired_packs && tenure_.may_drop()) return tidy(now);  // needs no PUT
  // Before the catalog, which would stop the other cluster, and hide its catalog from a restore.
  if (now.has_proofs() && tenure_.is_taking_over() && !plan_takeover(now, node_.local_from()))
    return std::nullopt;
  // The look keeps the job's number above those in the bucket.
  if (cataloguing_.is_due(now_ns()) && catalogs_->is_due(now.head) &&
      tenure_.look(bucket_tenure::scope::catalogs) && catalogs_->is_due(now.head))
    return begin_job(now, job_kind::catalog);
  if (tenure_.has_taken_over()) return finish_takeover(now);
  if (maybe_command mended = mend_losses(now)) return mended;
  // A search for losses or holes ends at the newest pack, so it must be faster than the uploads.
  if (has_more_ && ++search_steps_ % k_search_steps_per_job != 0) return std::nullopt;
  if (!tenure_.may_write()) return std::nullopt;
  // A sweep gets a step between two uploads, or a busy cluster would never erase.
  const bool uploads = now.upload && uploads_.is_due(now_ns()) && confirmer_.trouble().empty() &&
                       !tenure_.needs_catalog() && node_.local_from() <= now.packs_end &&
                       !files_are_behind(now);
  if (!uploads || !swept_last_) {
    swept_last_ = true;
    if (maybe_command swept = sweep(now)) return swept;
    if (auto command =
            act_on(now, job_kind::compact, compactor_.advance(now.head, tenure_.found().missing)))
      return command;
  }
  if (!uploads) return tidy(now);
  CAIRN_CHECK(now.upload->first == now.packs_end, "the upload does not follow the last pack");
  swept_last_ = false;
  return begin_job(now, job_kind::upload, *now.upload);
}

bool bucket_leader::plan_takeover(const history_facts& now, std::uint64_t local_from) {
  using stage = takeover_planner::stage;
  if (!planner_) return false;  // the takeover is newer than `now`
  const stage reached = planner_->advance(local_from);
  has_more_ |= reached == stage::reading;
  if (reached != stage::unproven) return reached == stage::ready;
  if (!now.head.accepts_gaps()) tenure_.refuse_takeover(planner_->refusal());
  return now.head.accepts_gaps();
}

maybe_command bucket_leader::finish_takeover(const history_facts& now) {
  const std::uint64_t local_from = node_.local_from();
  if (!plan_takeover(now, local_from) || !planner_) return std::nullopt;
  for (const pack_row& pack : tenure_.found().missing) {
    const bool is_here = pack->begin() >= local_from;
    const rebuild_plan* const plan = is_here ? nullptr : planner_->plan_of(span_of(*pack));
    if (!is_here && plan == nullptr) continue;
    if (!uploads_.is_due(now_ns())) return std::nullopt;
    maybe_command begun =
        begin_job(now, is_here ? job_kind::upload : job_kind::adopt, span_of(*pack));
    if (job_ && plan != nullptr) job_->plan = *plan;
    return begun;
  }
  tenure_.end_takeover();
  return std::nullopt;
}

maybe_command bucket_leader::mend_losses(const history_facts& now) {
  std::vector<pack_row> missing = tenure_.found().missing;
  pack_row still_here = confirmer_.lost();
  const std::uint64_t local_from = node_.local_from();
  for (; tenure_.may_write() && !missing.empty() && missing.back()->begin() >= local_from;
       missing.pop_back())
    still_here = missing.back();
  if (still_here && tenure_.may_write() && uploads_.is_due(now_ns()))
    return begin_job(now, job_kind::upload, span_of(*still_here));
  if (maybe_command repeated = repeat_rewrite(now)) return repeated;
  if (!still_here && !now.upload) uploads_.trouble.clear();
  if (!tenure_.may_drop() || tenure_.is_contested()) return std::nullopt;
  return act_on(now, job_kind::give_up, losses_.advance(missing, now.head));
}

maybe_command bucket_leader::repeat_rewrite(const history_facts& now) {
  if (!tenure_.may_write() || tenure_.is_contested()) return std::nullopt;
  std::vector<pack_row> lost = rewrites_.lost();
  lost.append_range(tenure_.found().missing);
  for (const pack_row& pack : lost) {
    std::vector<pack_row> sources = rewrites_.find_sources(*pack);
    if (sources.empty()) continue;
    maybe_command begun = begin_job(now, job_kind::tidy, span_of(*pack));
    if (job_) job_->plan.sources = std::move(sources);
    return begun;
  }
  return std::nullopt;
}

maybe_command bucket_leader::act_on(const history_facts& now, job_kind kind, search_step searched) {
  has_more_ |= searched.has_more;
  if (searched.job) return begin_job(now, kind, *searched.job);
  return std::move(searched.report);
}

maybe_command bucket_leader::sweep(const history_facts& now) {
  const bool rounds_are_stuck =
      compactor_.is_stalled() || node_.streams->rounds.progress().misses_member;
  search_step swept = sweep_->advance(node_.env.now_ms(), now_ns(), rounds_are_stuck);
  if (swept.report && now.has_catalogs() && !has_no_other_packs()) {
    swept.report->mutable_swept()->clear_erased_index();
    swept.report->mutable_swept()->clear_erased_position();
  }
  return act_on(now, job_kind::sweep, std::move(swept));
}

// A sweep has read only the packs that the state names. Any other may have erased records.
bool bucket_leader::has_no_other_packs() {
  if (!tenure_.look(bucket_tenure::scope::all_objects) || !tenure_.may_write()) return false;
  const bucket_difference& found = tenure_.found();
  return found.returned.empty() && std::ranges::all_of(found.unknown, is_catalog) &&
         node_.history([](const history_table& history) {
           return std::ranges::none_of(history.trash(), [](const auto& row) {
             return row.second.token() == 0 && !row.second.deleted();
           });
         });
}

maybe_command bucket_leader::tidy(const history_facts& now) {
  const std::pair version(now.head.last_commit(), now.applied.expired_below);
  if (!now.has_expired_packs && (version == tidy_at_ || now_ns() < tidy_retry_ns_))
    return std::nullopt;
  // A node could not upload a merged pack again from its own copy of one half.
  bool waits = false;
  const auto may_rewrite = [&](const v1::PackRow& pack) {
    const bool is_safe =
        node_.ages.is_trusted() ||
        (node_.ages.is_settled(pack) && pack.end() <= node_.streams->confirmed_to().value());
    waits |= !is_safe;
    return is_safe;
  };
  if (const auto chosen =
          choose_packs(node_.packs_in(now.has_expired_packs ? 0 : tidy_from_, UINT64_MAX),
                       now.applied.kept_below, now.applied.expired_below, now.pack, may_rewrite))
    return begin_job(
        now, chosen->second <= now.applied.kept_below.value() ? job_kind::expire : job_kind::tidy,
        *chosen);
  if (std::exchange(tidy_from_, 0) != 0) {
    tidy_retry_ns_ = now_ns() + backoff::k_pause_ns_max;
    return std::nullopt;
  }
  if (waits) {
    tidy_retry_ns_ =
        now_ns() + std::min(node_.config.settle_ms * 1'000'000, backoff::k_pause_ns_max);
  } else {
    tidy_at_ = version;
  }
  tidying_ = {};
  return std::nullopt;
}

// --- running it ----------------------------------------------------------------------------------

maybe_command bucket_leader::begin_job(const history_facts& now, job_kind kind,
                                       pack_span positions) {
  if (!now.has_catalogs() && !tenure_.look(bucket_tenure::scope::catalogs)) return std::nullopt;
  CAIRN_CHECK(!job_, "job {} has not ended", job_->row.job());
  own_job& job = job_.emplace(own_job{kind});
  job.row.set_job(kind == job_kind::catalog ? tenure_.catalog_job() : now.head.last_job() + 1);
  job.row.set_token(node_.env.random_u64() >> 2U | k_pack_token_bit);
  job.row.set_begin(positions.first);
  job.row.set_end(positions.second);
  job.row.set_spared(now.has_catalogs() && positions.second <= now.applied.expired_below.value());
  v1::HistoryCommand c;
  c.mutable_begin()->set_last_job(now.head.last_job());
  c.mutable_begin()->set_token(job.row.token());
  if (kind == job_kind::catalog) c.mutable_begin()->set_catalog_job(job.row.job());
  // The other writer may be a clone of this process, which numbers its jobs in the same tenure.
  if (now.has_proofs() && tenure_.is_contested()) {
    const std::string& newest = *tenure_.found().foreign.rbegin();
    if (std::exchange(last_foreign_, newest) != newest) has_begun_ = false;
  }
  c.mutable_begin()->set_opens_tenure(!has_begun_ && now.rules >= proto::k_cluster_version_breaks);
  if (now.has_proofs()) c.mutable_begin()->set_cluster_id(node_.bucket.cluster_id());
  return c;
}

maybe_command bucket_leader::advance_job(const history_facts& now, own_job& job,
                                         history_effects& out) {
  CAIRN_CHECK(job.row.token() == now.head.open_token(), "job {} is not open", job.row.job());
  has_begun_ = true;
  if (job.verified) return job.commit;
  if (!job.commit) {
    if (job.kind == job_kind::upload && files_are_behind(now)) return std::nullopt;
    job.commit_before = now.head.last_commit();
    const std::uint64_t begun_ns = now_ns();
    if (const status built = build(now, job, out); !built) {
      ++job.failures;
      abandon(job, built.error());
      return std::nullopt;
    }
    job.build_ns = now_ns() - begun_ns;
  }
  backoff& own = backoff_of(job.kind);
  status sent;
  if (!job.bytes.empty() || !now.has_catalogs()) {
    if (job.kind != job_kind::catalog)
      tenure_.look(bucket_tenure::scope::catalogs);  // a job can take minutes
    if (!tenure_.is_current() || must_yield(job)) return std::nullopt;
    if (job.kind != job_kind::catalog) tenure_.renew_owner();
    if (!job.bytes.empty()) sent = node_.bucket.upload(open_name(now.head), job.bytes.text());
  }
  if (!own.settle(now_ns(), job.kind == job_kind::catalog ? "upload a catalog" : "upload a pack",
                  sent)) {
    upload_failed(now, job, sent.error());
    return std::nullopt;
  }
  CAIRN_CHECK(job.commit.has_value(), "job {} was not built", job.row.job());
  job.verified = true;
  if (planted(79) && job.kind != job_kind::upload && !job.bytes.empty()) {
    for (const pack_row& old : node_.packs_in(job.row.begin(), job.row.end()))
      static_cast<void>(node_.bucket.objects().remove(name_of(*old)));
  }
  // Building keeps a core busy, so it gets a tenth of the time, unless the disk needs the room.
  if (job.kind == job_kind::upload && !now.is_crowded)
    own.at_ns = now_ns() + std::min(rest_after(pace::compress, job.build_ns), k_rest_ns_max);
  return job.commit;
}

status bucket_leader::build(const history_facts& now, own_job& job, history_effects& out) {
  if (job.kind == job_kind::catalog) {
    job.bytes = catalogs_->build(now.head, *job.commit.emplace().mutable_catalog(), out.warnings);
    return {};
  }
  rewriter to(job.row.token(), job.row.begin());
  const bool uploads = job.kind == job_kind::upload;
  const bool adopts = job.kind == job_kind::adopt;
  if (now.has_proofs()) inherit_origin(job);
  if (uploads) {
    live_scan scan(*node_.streams, job.row.begin(), job.row.end(), node_.log.get());
    if (status added = to.add(scan); !added) {
      if (added.code() != errc::unavailable) out.damaged = record_offset(scan.position());
      return added;
    }
    // Checked last, because it may rise meanwhile, and the scan skips silently.
    if (node_.local_from() > job.row.begin())
      return error{errc::unavailable, "this node does not have those records"};
  } else if (status added = add_packs(now, job, to); !added) {
    return added;
  }
  // The new source of a lost pack may have passed more rounds than the pack had.
  if (now.has_proofs() && (uploads || adopts) && job.row.begin() < now.packs_end)
    note_compaction(job);
  job.bytes = shared_bytes::from(to.finish(job.row));
  if (adopts && job.bytes.empty()) return error{errc::not_found, {}};
  v1::HistoryCommand::Commit& c = *job.commit.emplace().mutable_commit();
  *c.mutable_pack() = job.row;
  c.set_open_bytes(now.head.open_bytes());
  const bool is_unread =
      uploads || adopts || job.kind == job_kind::give_up || !job.plan.sources.empty();
  c.set_repairs(now.has_catalogs() && is_unread && job.row.begin() < now.packs_end);
  c.set_may_have_holes(adopts);
  return {};
}

void bucket_leader::inherit_origin(own_job& job) const {
  v1::PackOrigin& to = *job.row.mutable_origin();
  for (const pack_row& pack : node_.packs_in(job.row.begin(), job.row.end())) {
    const v1::PackOrigin& from = pack->origin();
    to.set_unproven_job(std::max(to.unproven_job(), from.unproven_job()));
    if (from.compacted_job() <= to.compacted_job()) continue;
    to.set_compacted_job(from.compacted_job());
    *to.mutable_round() = from.round();
  }
  // This node's files may still have records that the lost pack had dropped.
  if (job.plan.is_unproven || job.plan.skips_proof ||
      (job.kind == job_kind::upload && node_.streams->files_round() < to.round().round()))
    to.set_unproven_job(job.row.job());
  to.set_has_open_transaction(node_.with_state([&job](const stream_state& state) {
    const auto& open = state.transactions().open();
    return !open.empty() && open.begin()->first < job.row.end();
  }));
}

void bucket_leader::note_compaction(own_job& job) const {
  job.row.mutable_origin()->set_compacted_job(job.row.job());
  *job.row.mutable_origin()->mutable_round() = node_.with_state(
      [](const stream_state& state) { return last_round_id(state.compaction().head()); });
}

status bucket_leader::add_packs(const history_facts& now, own_job& job, rewriter& to) {
  if (job.kind == job_kind::give_up) return {};
  const std::vector<pack_row> own = node_.packs_in(job.row.begin(), job.row.end());
  CAIRN_CHECK(!own.empty(), "no pack has position {}", job.row.begin());
  if (own.front()->begin() != job.row.begin() || own.back()->end() != job.row.end())
    return error{errc::unavailable, "another leader has changed the packs"};
  if (job.kind == job_kind::adopt) {
    return pack_rebuilder(node_, *own.front(), tenure_.found().missing, job.plan, to)
        .run(k_pack_step_bytes);
  }
  for (const pack_row& pack : job.plan.sources.empty() ? own : job.plan.sources) {
    if (pack->end() <= now.applied.kept_below.value()) continue;
    live_scan scan = node_.scan_of(*pack);
    if (job.kind == job_kind::compact) compactor_.filter(scan);
    if (status added = to.add(scan, k_pack_step_bytes); !added) return added;
    // Merges and sweeps drop purged tombstones too.
    if (now.has_proofs() && scan.totals().thinned_runs != 0) note_compaction(job);
  }
  return {};
}

void bucket_leader::upload_failed(const history_facts& now, own_job& job, const error& why) {
  const bool rewrites =
      job.kind == job_kind::tidy || job.kind == job_kind::sweep || job.kind == job_kind::compact;
  const int attempts_max =
      rewrites || why.code == errc::disk_full ? k_rewrite_attempts_max : k_upload_attempts_max;
  const bool retries =
      ++job.failures < attempts_max && !(now.has_expired_packs && tenure_.may_drop());
  if (job.kind == job_kind::catalog) {
    if (why.code == errc::disk_full || why.code == errc::io_error) tenure_.catalog_was_refused();
    // It may be an answer, which must come within a copy's wait.
    if (retries) cataloguing_.at_ns = std::min(cataloguing_.at_ns, tenure_.due_ns());
  }
  if (!retries) rewrites ? abandon(job, why) : job_.reset();
}

// A rewrite that cannot read its packs must not keep uploads waiting.
void bucket_leader::abandon(const own_job& job, const error& why) {
  if (job.kind == job_kind::upload) {
    uploads_.fail(now_ns(), "read local records for an upload", why);
    if (node_.local_from() <= job.row.begin()) return;  // a repair will help
  } else if (job.kind == job_kind::adopt && why.code != errc::not_found) {
    uploads_.fail(now_ns(), "rebuild a missing pack", why);
    if (why.code == errc::corruption)
      uploads_.trouble += ". To go on without that object, delete it";
    return;
  } else if (job.kind == job_kind::adopt) {
    if (planner_) planner_->give_up(span_of(job.row));
  } else if (job.kind == job_kind::sweep) {
    sweep_->skip(job.row.end(), why);
  } else if (job.kind == job_kind::compact) {
    compactor_.failed(job.row.begin(), why);
  } else if (job.row.spared()) {  // the packs after it may need no PUT
    tidying_.trouble = "cannot rewrite an expired pack: " + why.detail;
    tidy_from_ = job.row.end();
  } else {
    tidy_from_ = 0;
    tidying_.trouble = "cannot merge packs: " + why.detail;
    tidy_retry_ns_ =
        now_ns() + (why.code == errc::unavailable ? backoff::k_pause_ns_max : k_tidy_retry_ns);
  }
  job_.reset();
  has_more_ = true;
}

backoff& bucket_leader::backoff_of(job_kind kind) {
  if (kind == job_kind::catalog) return cataloguing_;
  return kind == job_kind::upload || kind == job_kind::adopt ? uploads_ : tidying_;
}

}  // namespace cairn::actors
