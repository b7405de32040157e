#include "actors/history/history_keeper.hpp"

#include "actors/replica/log_store.hpp"
#include "actors/state/stream_state.hpp"
#include "storage/base/planted_bug.hpp"
#include "storage/base/text.hpp"

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_keeper_second_ns = 1'000'000'000;
constexpr std::uint64_t k_command_ns = 10 * k_keeper_second_ns;
constexpr std::uint64_t k_retry_ns_max = 15 * k_keeper_second_ns;
constexpr std::uint64_t k_tidy_retry_ns = 600 * k_keeper_second_ns;
constexpr std::uint64_t k_day_ms = 86'400'000;
constexpr int k_deletions_at_once = 100;
constexpr int k_packs_probed_max = 16;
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
      survey_(0, config_.pack) {
  CAIRN_CHECK(config_.history.target != nullptr, "there is no target");
}

void history_keeper::set_leading(bool leads) {
  if (leads == sweep_.has_value()) return;
  sweep_.reset();
  if (leads) sweep_.emplace(config_.history, *streams_, *packs_);
  job_.reset();
  owns_ = false;
  loss_.reset();
  missing_at_.reset();
  owning_ = uploads_ = tidying_ = deleting_ = losses_ = {};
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
  if (is_due(confirming_)) confirm();
  if (sweep_ && now.rules >= proto::k_cluster_version_history && now_ns() >= command_until_ns_)
    lead(now);

  out_.status = {behind_since_ns_, sweep_ ? sweep_->trouble() : ""};
  if (const auto failed = packs_->recent_failure(); failed && out_.status.trouble.empty())
    out_.status.trouble = std::string(k_bucket_read_failed) + failed->why.detail;
  for (const chore* one :
       {&tidying_, &deleting_, &uploads_, &surveys_, &confirming_, &losses_, &owning_}) {
    if (!one->trouble.empty()) out_.status.trouble = one->trouble;
  }
  if (behind_since_ns_ != 0 && now.rules < proto::k_cluster_version_history)
    out_.status.trouble = "uploads need cluster version 6; finish the upgrade";
  out_.due_ns = now_ns() + erasure_schedule(config_.history.erase_within_ms).look_ns();
  if (sweep_ && upload_due_ && !is_due(uploads_))
    out_.due_ns = std::min(out_.due_ns, uploads_.at_ns);
  if (has_more_) out_.due_ns = now_ns();
  return std::exchange(out_, {});
}

history_keeper::facts history_keeper::look() const {
  return streams_->with_state([](const stream_state& state, const auto&) {
    const pack_row oldest = state.history().object_after(0);
    return facts{state.history().head(), state.history().end(), state.applied(), state.rules(),
                 oldest && oldest->end() <= state.applied().first_position.value()};
  });
}

bool history_keeper::settle(chore& which, std::string_view attempted, const status& outcome) const {
  if (outcome) {
    which.pause_ns = 0;
    which.trouble.clear();
    return true;
  }
  which.pause_ns = std::clamp(2 * which.pause_ns, k_keeper_second_ns, k_retry_ns_max);
  which.at_ns = now_ns() + which.pause_ns;
  which.trouble = fmt::format("cannot {}: {}", attempted, outcome.error().detail);
  return false;
}

// --- every member --------------------------------------------------------------------------------

// A pack that is not full waits for a quarter of the age more, so that a quiet log gets few.
void history_keeper::survey(const facts& now) {
  if (survey_.begin() != now.packs_end) survey_ = {now.packs_end, config_.pack};
  const std::uint64_t age_ms = config_.history.upload_after_ms;
  const std::uint64_t old_ms =
      earlier(static_cast<std::uint64_t>(std::max<unix_ms>(env_.now_ms(), 0)), age_ms);
  crowded_ = disk_is_crowded();
  if (is_due(surveys_)) {
    const status found =
        survey_.extend(reader_, now.applied.next_position.value(), crowded_ ? UINT64_MAX : old_ms);
    if (!settle(surveys_, "read local records for an upload", found))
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
  if (!settle(confirming_, "read a new pack, so this node keeps its records", seen)) return;
  streams_->confirm_to(record_offset(std::max(from, pack ? pack->end() : end)));
  has_more_ |= pack != nullptr;
}

// --- the leader ----------------------------------------------------------------------------------

void history_keeper::lead(const facts& now) {
  if (job_ && job_->row.token() != now.head.open_token()) {
    if (job_->verified && now.head.last_commit() == job_->row.job()) {
      (job_->kind == job_kind::drop ? out_.warnings : out_.events)
          .push_back(fmt::format("{} positions {} to {}: {} bytes in the bucket",
                                 job_->kind == job_kind::upload ? "uploaded"
                                 : job_->kind == job_kind::drop ? "gave up the lost"
                                                                : "rewrote",
                                 job_->row.begin(), job_->row.end() - 1,
                                 job_->built ? job_->built->bytes.size() : 0));
    }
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
  if (is_due(deleting_)) empty_trash();  // first, because the bucket may be full
  if (out_.command) return;
  if (!job_) return choose_job(now);
  // An expired pack must not wait for the pause after another job's failure.
  if (job_->failures == 0 || is_due(chore_of(job_->kind))) advance_job(now, *job_);
}

bool history_keeper::owns_bucket() {
  owns_ = is_due(owning_) && settle(owning_, "use the bucket", check_owner());
  return owns_;
}

// If two new clusters claim a path at the same moment, both may upload a pack. That does no harm:
// the names differ, and each deletes only its own trash.
status history_keeper::check_owner() {
  if (!bucket_) {
    auto opened = config_.history.target->open(storage::object_target::patience::background);
    if (!opened) return opened.error();
    bucket_ = *std::move(opened);
  }
  const std::string own = config_.cluster_id + "\n";
  auto owner = bucket_->get(k_owner_name);
  if (owner.code() == errc::not_found) {
    if (auto found = find_some_pack(); !found) return found;
    if (auto claimed = bucket_->put(k_owner_name, own); !claimed) return claimed;
    owner = bucket_->get(k_owner_name);
  }
  if (!owner) return owner.error();
  const std::string_view named = owner->text();
  if (named == own) return {};
  // With packs here, this cluster comes from a recovery, and another path would hide them.
  return error{errc::locked,
               fmt::format("{} names cluster {}, and this is cluster {}. {} that cluster is gone "
                           "for good, delete this object",
                           bucket_->describe(k_owner_name),
                           clean_text(named.substr(0, named.find('\n')), 64), config_.cluster_id,
                           look().packs_end == 0 ? "Use another path; or, if" : "If")};
}

// A place without the packs is the wrong one. A few of them may be lost, most likely the oldest.
status history_keeper::find_some_pack() {
  const auto packs = streams_->with_state([](const stream_state& state, const auto&) {
    return state.history().packs_in(0, UINT64_MAX);
  });
  status found;
  int attempts = 0;
  for (auto it = packs.rbegin(); it != packs.rend() && attempts < k_packs_probed_max; ++it) {
    if ((*it)->file_bytes() == 0) continue;
    ++attempts;
    const auto byte = bucket_->get_range(pack_name((*it)->job(), (*it)->token()), 0, 1);
    if (byte) return {};
    found = byte.error();
    if (byte.code() != errc::not_found) break;
  }
  return found;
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
    removed = bucket_->remove(pack_name(job, row.token()));
    if (!removed) break;
    row.deleted() ? c.mutable_deleted()->add_twice(job) : c.mutable_deleted()->add_once(job);
  }
  settle(deleting_, "delete an old pack", removed);
  if (!c.has_deleted()) return;
  submit(c);
  if (config_.history.erase_within_ms != 0 && !std::exchange(asked_for_versions_, true) &&
      bucket_->keeps_versions()) {
    out_.warnings.emplace_back(
        "the bucket keeps old versions of deleted packs, so their records are not erased. Remove "
        "those versions with a lifecycle rule");
  }
}

history_keeper::chore& history_keeper::chore_of(job_kind kind) {
  return kind == job_kind::upload ? uploads_ : tidying_;
}

void history_keeper::choose_job(const facts& now) {
  CAIRN_CHECK(sweep_.has_value() && now.head.open_token() == 0, "a job cannot begin");
  if (lost_ && is_due(uploads_)) {
    const pack_row lost = std::exchange(lost_, nullptr);
    return begin_job(now, job_kind::upload, {lost->begin(), lost->end()});
  }
  if (now.has_expired_packs) return tidy(now);  // needs no PUT
  if (const auto unneeded = search_loss()) return begin_job(now, job_kind::drop, *unneeded);
  // A sweep gets a step between two uploads, or a busy cluster would never erase.
  const bool uploads = upload_due_ && is_due(uploads_) && confirming_.trouble.empty() &&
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

// A search costs as much as a sweep, so it is repeated only when records may have died.
std::optional<pack_span> history_keeper::search_loss() {
  const auto failed = packs_->recent_failure();
  if (!missing_at_ && failed && failed->why.code == errc::not_found &&
      failed->at_ns > searched_ns_ &&
      failed->position < streams_->tables()->local_from)  // otherwise it is uploaded again
    missing_at_ = failed->position;
  if (!missing_at_ || !is_due(losses_)) return std::nullopt;
  if (!loss_) {
    const std::uint64_t removals = streams_->with_state(
        [](const stream_state& state, const auto&) { return state.removals(); });
    if (!losses_.trouble.empty() && removals == searched_removals_ &&
        now_ns() < searched_ns_ + k_tidy_retry_ns)
      return std::nullopt;
    searched_removals_ = removals;
    searched_ns_ = now_ns();
    loss_.emplace(*missing_at_, *streams_, reader_, *packs_);
  }
  const auto ended = loss_->advance();
  if (!ended) settle(losses_, "search for the streams of a lost pack", ended.error());
  has_more_ |= ended.ok();
  if (!ended || !*ended) return std::nullopt;
  const auto lost = loss_->lost();
  const bool is_needed = !loss_->needed().empty();
  losses_ = {now_ns() + k_keeper_second_ns + 4 * (now_ns() - searched_ns_), 0,
             is_needed ? loss_->advice() : ""};
  loss_.reset();
  if (!lost) missing_at_.reset();
  return is_needed ? std::nullopt : lost;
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

// A failed upload keeps its job for a while. Another would take entries, and the disk may be nearly
// full.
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
  if (const status sent = job.verified ? status() : upload(*job.built);
      !settle(own, "upload a pack", sent)) {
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
    if (old) static_cast<void>(bucket_->remove(pack_name(old->job(), old->token())));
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
    settle(uploads_, "read local records for an upload", why);
    if (streams_->tables()->local_from <= job.row.begin()) return;  // a repair will help
  } else if (job.kind == job_kind::sweep && sweep_) {
    sweep_->skip(job.row.end(), why);
  } else {
    tidying_.trouble = "cannot merge packs: " + why.detail;
    tidy_retry_ns_ = now_ns() + (why.code == errc::unavailable ? k_retry_ns_max : k_tidy_retry_ns);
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

// Not every store checks what it receives.
status history_keeper::upload(const built_pack& pack) {
  if (pack.bytes.empty()) return {};
  const std::string name = pack_name(pack.row.job(), pack.row.token());
  if (auto put = bucket_->put(name, pack.bytes); !put) return put;
  const auto back = bucket_->get(name);
  if (!back) return back.error();
  if (back->text() == pack.bytes) return {};
  return error{errc::corruption,
               bucket_->describe(name) + ": the bytes read back differ from those sent"};
}

void history_keeper::submit(const v1::HistoryCommand& c) {
  const std::string body = c.SerializeAsString();
  const proto::command write{.what = proto::op::history{body}};
  out_.command = proto::encode_write({&write, 1});
  command_until_ns_ = now_ns() + k_command_ns;
  out_.command->deadline_ns = command_until_ns_;
}

}  // namespace cairn::actors
