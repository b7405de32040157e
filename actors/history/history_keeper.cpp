#include "actors/history/history_keeper.hpp"

#include "actors/replica/log_store.hpp"
#include "actors/state/stream_state.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_keeper_second_ns = 1'000'000'000;
constexpr std::uint64_t k_command_ns = 10 * k_keeper_second_ns;
constexpr std::uint64_t k_tidy_retry_ns = 600 * k_keeper_second_ns;
constexpr std::uint64_t k_day_ms = 86'400'000;
constexpr int k_deletions_at_once = 100;
/// After that many failed PUTs, a job makes way for others, which may free space in the bucket.
constexpr int k_upload_attempts_max = 20;
constexpr int k_rewrite_attempts_max = 3;
/// A stalled node may still write an object after its deletion, so that is repeated much later.
constexpr std::uint64_t k_graces_to_second_deletion = 7;

std::uint64_t earlier(std::uint64_t time_ms, std::uint64_t by_ms) {
  return time_ms - std::min(time_ms, by_ms);
}

/// Members that lag, and reads that have begun, may still use a replaced pack for this long.
std::uint64_t grace_ms(const history_config& config) {
  const std::uint64_t usual = std::clamp<std::uint64_t>(config.upload_after_ms, 5000, k_day_ms);
  return config.erase_within_ms == 0 ? usual : std::min(usual, config.erase_within_ms / 6);
}

}  // namespace

history_keeper_config keeper_config(const log_store_config& log, std::string cluster_id) {
  const pack_limits pack{std::min(log.log.segment_bytes, applied_streams::k_checkpoint_bytes_max),
                         log.retention.ms == 0 ? 0 : log.retention.segment_ms};
  return {log.history, pack, log.directory, std::move(cluster_id)};
}

history_keeper::history_keeper(storage::env& env, history_keeper_config config,
                               std::shared_ptr<applied_streams> streams,
                               std::shared_ptr<const storage::log_reader> log)
    : env_(env),
      config_(std::move(config)),
      streams_(std::move(streams)),
      reader_(streams_, std::move(log)),
      packs_(streams_->tables()->history->reader),
      bucket_(config_.history.target, config_.cluster_id, *streams_),
      survey_(0, config_.pack) {}

void history_keeper::set_leading(bool leads) {
  if (leads == sweep_.has_value()) return;
  sweep_.reset();
  losses_.reset();
  if (leads) {
    sweep_.emplace(config_.history, *streams_, *packs_);
    losses_.emplace(env_, *streams_, reader_, *packs_);
  }
  job_.reset();
  owns_ = false;
  owning_ = uploads_ = tidying_ = deleting_ = {};
}

void history_keeper::command_ended(errc code) {
  if (code == errc::invalid_argument) job_.reset();  // the state has refused it
  command_until_ns_ = code == errc::none ? 0 : now_ns() + k_keeper_second_ns;
}

history_effects history_keeper::work() {
  has_more_ = false;
  packs_->objects()->close_idle();
  const facts now = look();
  survey(now);
  if (confirming_.is_due(now_ns())) confirm();
  if (sweep_ && now.rules >= proto::k_cluster_version_history && now_ns() >= command_until_ns_)
    lead(now);

  out_.status = {behind_since_ns_, worst_trouble(now)};
  if (out_.status.trouble.empty() && is_idle(now)) out_.idle_at = now.applied.entry.index;
  out_.due_ns = now_ns() + erasure_schedule(config_.history.erase_within_ms).look_ns();
  if (sweep_ && upload_due_ && !uploads_.is_due(now_ns()))
    out_.due_ns = std::min(out_.due_ns, uploads_.at_ns);
  if (has_more_) out_.due_ns = now_ns();
  return std::exchange(out_, {});
}

// A follower also counts the work that it expects of the leader.
bool history_keeper::is_idle(const facts& now) const {
  if (sweep_ && (job_ || now_ns() < command_until_ns_)) return false;
  return !has_more_ && !upload_due_ && !now.has_expired_packs && now.head.open_token() == 0 &&
         streams_->confirmed_to().value() >= now.packs_end;
}

// Causes come before their effects.
std::string history_keeper::worst_trouble(const facts& now) const {
  if (behind_since_ns_ != 0 && now.rules < proto::k_cluster_version_history)
    return "uploads need cluster version 6; finish the upgrade";
  // A new leader fails once if it has not applied its predecessor's last job yet.
  if (!owning_.trouble.empty() && owning_.pause_ns > chore::k_pause_ns_min) return owning_.trouble;
  if (losses_ && !losses_->trouble().empty()) return losses_->trouble();
  for (const chore* one : {&confirming_, &surveys_, &uploads_, &deleting_, &tidying_}) {
    if (!one->trouble.empty()) return one->trouble;
  }
  if (sweep_ && !sweep_->trouble().empty()) return sweep_->trouble();
  const auto failed = packs_->recent_failure();
  return failed ? std::string(k_bucket_read_failed) + failed->why.detail : "";
}

history_keeper::facts history_keeper::look() const {
  return streams_->with_state([](const stream_state& state, const auto&) {
    const pack_row oldest = state.history().object_after(0);
    return facts{state.history().head(), state.history().end(), state.applied(), state.rules(),
                 oldest && oldest->end() <= state.applied().first_position.value()};
  });
}

// --- every member --------------------------------------------------------------------------------

// A pack that is not full waits for a quarter of the age more, so that a quiet log gets few.
void history_keeper::survey(const facts& now) {
  if (survey_.begin() != now.packs_end) survey_ = {now.packs_end, config_.pack};
  const std::uint64_t age_ms = config_.history.upload_after_ms;
  const std::uint64_t old_ms =
      earlier(static_cast<std::uint64_t>(std::max<unix_ms>(env_.now_ms(), 0)), age_ms);
  crowded_ = disk_is_crowded();
  if (surveys_.is_due(now_ns())) {
    const status found =
        survey_.extend(reader_, now.applied.next_position.value(), crowded_ ? UINT64_MAX : old_ms);
    if (!surveys_.settle(now_ns(), "read local records for an upload", found))
      out_.damaged = record_offset(survey_.end());
  }
  const bool overdue =
      survey_.has_older(earlier(old_ms, std::max<std::uint64_t>(age_ms / 4, 1000)));
  upload_due_ = overdue || survey_.is_full();
  if (!overdue && !(crowded_ && upload_due_)) {
    behind_since_ns_ = 0;
  } else if (behind_since_ns_ == 0) {
    behind_since_ns_ = now_ns();
  }
}

// True if the records that are only on the disk take more of it than is free.
bool history_keeper::disk_is_crowded() const {
  const auto tables = streams_->tables();
  std::uint64_t bytes = 0;
  for (const auto& table : tables->files)
    bytes += table->info.end > survey_.begin() ? table->info.disk_bytes() : 0;
  const auto free = env_.free_bytes(config_.log_directory);
  return free && *free < bytes;
}

// Otherwise a wrong path or key on this node, or a directory that the nodes do not share, would
// cost the cluster a copy of its records.
void history_keeper::confirm() {
  const std::uint64_t from =
      std::max(streams_->confirmed_to().value(), streams_->tables()->local_from);
  const auto [pack, end] = streams_->with_state([from](const stream_state& state, const auto&) {
    return std::pair(state.history().object_after(from), state.history().end());
  });
  status seen;
  if (pack) {
    const auto file = packs_->open(*pack);
    std::vector<storage::run> first;
    seen = file->scan(0, 0, 1, false, first);
    packs_->used(file, seen);
  }
  const bool is_lost = seen.code() == errc::not_found || seen.code() == errc::corruption;
  lost_ = is_lost && pack->begin() >= from ? pack : nullptr;
  if (seen.code() == errc::not_found)
    seen = error{seen.code(),
                 seen.error().detail + "; check that all nodes share this --history-target"};
  if (!confirming_.settle(now_ns(), "read a new pack, so this node keeps its records", seen))
    return;
  streams_->confirm_to(record_offset(std::max(from, pack ? pack->end() : end)));
  has_more_ |= pack != nullptr;
}

// --- the leader ----------------------------------------------------------------------------------

void history_keeper::lead(const facts& now) {
  if (job_ && job_->row.token() != now.head.open_token()) {
    if (job_->verified && now.head.last_commit() == job_->row.job()) report(*job_);
    job_.reset();
    lost_ = nullptr;
    confirming_.at_ns = 0;
  }
  if (!job_ && now.head.open_token() != 0) {
    v1::HistoryCommand cancel;
    cancel.mutable_begin()->set_last_job(now.head.last_job());
    return submit(cancel);
  }
  // Also without work, so that a wrong setting shows at once, not when the first records are old.
  if (!owns_ && !owns_bucket()) return;
  if (deleting_.is_due(now_ns())) empty_trash();  // first, because the bucket may be full
  if (out_.command) return;
  if (!job_) return choose_job(now);
  // An expired pack must not wait for the pause after another job's failure.
  if (job_->failures == 0 || chore_of(job_->kind).is_due(now_ns())) advance_job(now, *job_);
}

void history_keeper::report(const own_job& job) {
  const std::string positions =
      fmt::format("positions {} to {}", job.row.begin(), job.row.end() - 1);
  if (job.kind == job_kind::drop)
    return out_.warnings.push_back("dropped the lost packs with " + positions);
  out_.events.push_back(fmt::format("{} {}: {} bytes in the bucket",
                                    job.kind == job_kind::upload ? "uploaded" : "rewrote",
                                    positions, job.built ? job.built->bytes.size() : 0));
}

bool history_keeper::owns_bucket() {
  owns_ = owning_.is_due(now_ns()) && owning_.settle(now_ns(), "use the bucket", bucket_.check());
  return owns_;
}

void history_keeper::empty_trash() {
  const std::uint64_t grace = grace_ms(config_.history);
  const unix_ms wall_ms = std::max<unix_ms>(env_.now_ms(), 0);
  std::vector<std::pair<std::uint64_t, v1::TrashRow>> due;
  streams_->with_state([&](const stream_state& state, const auto&) {
    for (const auto& [job, row] : state.history().trash()) {
      // A clock that is wrong in either direction must not keep the object for ever.
      const auto age_ms = static_cast<std::uint64_t>(std::abs(wall_ms - row.since_ms()));
      if (age_ms >= (row.deleted() ? k_graces_to_second_deletion * grace : grace))
        due.emplace_back(job, row);
      if (std::ssize(due) == k_deletions_at_once) break;
    }
  });
  if (due.empty()) deleting_ = {};
  if (due.empty() || !owns_bucket()) return;
  v1::HistoryCommand c;
  status removed;
  for (const auto& [job, row] : due) {
    removed = bucket_.remove(job, row.token());
    if (!removed) break;
    row.deleted() ? c.mutable_deleted()->add_twice(job) : c.mutable_deleted()->add_once(job);
  }
  deleting_.settle(now_ns(), "delete an old pack", removed);
  if (!c.has_deleted()) return;
  submit(c);
  if (config_.history.erase_within_ms != 0 && !std::exchange(asked_for_versions_, true) &&
      bucket_.keeps_versions()) {
    out_.warnings.emplace_back(
        "the bucket keeps old versions of deleted packs, so their records are not erased. Remove "
        "those versions with a lifecycle rule");
  }
}

chore& history_keeper::chore_of(job_kind kind) {
  return kind == job_kind::upload ? uploads_ : tidying_;
}

void history_keeper::choose_job(const facts& now) {
  CAIRN_CHECK(sweep_ && losses_ && now.head.open_token() == 0, "a job cannot begin");
  if (lost_ && uploads_.is_due(now_ns())) {
    const pack_row lost = std::exchange(lost_, nullptr);
    return begin_job(now, job_kind::upload, {lost->begin(), lost->end()});
  }
  if (now.has_expired_packs) return tidy(now);  // needs no PUT
  const loss_watch::step searched = losses_->advance();
  has_more_ |= searched.has_more;
  if (searched.unneeded) return begin_job(now, job_kind::drop, *searched.unneeded);
  // A sweep gets a step between two uploads, or a busy cluster would never erase.
  const bool uploads = upload_due_ && uploads_.is_due(now_ns()) && confirming_.trouble.empty() &&
                       streams_->tables()->local_from <= now.packs_end;
  if (!uploads || !swept_last_) {
    const pack_sweep::step swept = sweep_->advance(env_.now_ms(), now_ns());
    swept_last_ = true;
    has_more_ |= swept.has_more;
    if (swept.report) return submit(*swept.report);
    if (swept.rewrite) return begin_job(now, job_kind::sweep, *swept.rewrite);
  }
  if (uploads) {
    swept_last_ = false;
    return begin_job(now, job_kind::upload, {survey_.begin(), survey_.end()});
  }
  tidy(now);
}

void history_keeper::tidy(const facts& now) {
  const std::pair version(now.head.last_commit(), now.applied.first_position);
  if (!now.has_expired_packs && (version == tidy_at_ || now_ns() < tidy_retry_ns_)) return;
  const auto packs = streams_->with_state([](const stream_state& state, const auto&) {
    return state.history().packs_in(0, UINT64_MAX);
  });
  if (const auto chosen = choose_packs(packs, now.applied.first_position, config_.pack))
    return begin_job(now, job_kind::tidy, *chosen);
  tidy_at_ = version;
  tidying_ = {};
}

void history_keeper::begin_job(const facts& now, job_kind kind, pack_span positions) {
  if (!owns_bucket()) return;
  own_job& job = job_.emplace(own_job{kind, {}, {}});
  job.row.set_job(now.head.last_job() + 1);
  job.row.set_token(env_.random_u64() >> 2U | k_pack_token_bit);
  job.row.set_begin(positions.first);
  job.row.set_end(positions.second);
  v1::HistoryCommand c;
  c.mutable_begin()->set_last_job(now.head.last_job());
  c.mutable_begin()->set_token(job.row.token());
  submit(c);
}

// A failed upload retries its job: a new job would add entries to a disk that may be nearly full.
void history_keeper::advance_job(const facts& now, own_job& job) {
  chore& own = chore_of(job.kind);
  const std::uint64_t begun_ns = now_ns();
  if (!job.built) {
    auto built = build(job);
    job.failures += built ? 0 : 1;
    if (!built) return give_up(job, built.error());
    job.built = *std::move(built);
    job.build_ns = now_ns() - begun_ns;
  }
  if (const status sent = job.verified ? status() : bucket_.upload(*job.built);
      !own.settle(now_ns(), "upload a pack", sent)) {
    const bool is_new = job.kind == job_kind::upload;
    if (++job.failures < (is_new ? k_upload_attempts_max : k_rewrite_attempts_max) &&
        !now.has_expired_packs)
      return;
    return is_new ? job_.reset() : give_up(job, sent.error());
  }
  job.verified = true;
  if (planted(79) && job.kind != job_kind::upload) {
    const pack_row old = streams_->with_state([&](const stream_state& state, const auto&) {
      return state.history().object_after(job.row.begin());
    });
    if (old) static_cast<void>(bucket_.remove(old->job(), old->token()));
  }
  // Building keeps a core busy, so it gets a tenth of the time, unless the disk needs the room.
  if (job.kind == job_kind::upload && !crowded_)
    own.at_ns = now_ns() + std::min(9 * job.build_ns, 5 * k_keeper_second_ns);
  v1::HistoryCommand c;
  *c.mutable_commit()->mutable_pack() = job.built->row;
  c.mutable_commit()->set_open_bytes(now.head.open_bytes());
  submit(c);
}

// A rewrite that cannot read its packs must not keep uploads waiting.
void history_keeper::give_up(const own_job& job, const error& why) {
  if (job.kind == job_kind::upload) {
    uploads_.settle(now_ns(), "read local records for an upload", why);
    if (streams_->tables()->local_from <= job.row.begin()) return;  // a repair will help
  } else if (job.kind == job_kind::sweep && sweep_) {
    sweep_->skip(job.row.end(), why);
  } else {
    tidying_.trouble = "cannot merge packs: " + why.detail;
    tidy_retry_ns_ =
        now_ns() + (why.code == errc::unavailable ? chore::k_pause_ns_max : k_tidy_retry_ns);
  }
  job_.reset();
  has_more_ = true;
}

result<built_pack> history_keeper::build(const own_job& job) {
  pack_builder builder(job.row, *streams_, reader_);
  if (job.kind == job_kind::drop) return builder.finish();
  if (job.kind == job_kind::upload) {
    const status added = builder.add_own();
    if (added) return builder.finish();
    if (added.code() != errc::unavailable) out_.damaged = builder.failed_at();
    return added.error();
  }
  const auto [packs, first_position] =
      streams_->with_state([&job](const stream_state& state, const auto&) {
        return std::pair(state.history().packs_in(job.row.begin(), job.row.end()),
                         state.applied().first_position);
      });
  for (const pack_row& pack : packs) {
    if (pack->end() <= first_position.value()) continue;
    const auto file = packs_->open(*pack);
    const status added = builder.add_pack(*file);
    packs_->used(file, added);
    if (!added) return added.error();
  }
  return builder.finish();
}

void history_keeper::submit(const v1::HistoryCommand& c) {
  const std::string body = c.SerializeAsString();
  const proto::command write{.what = proto::op::history{body}};
  out_.command = proto::encode_write({&write, 1});
  command_until_ns_ = now_ns() + k_command_ns;
  out_.command->deadline_ns = command_until_ns_;
}

}  // namespace cairn::actors
