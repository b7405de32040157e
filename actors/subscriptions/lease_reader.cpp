#include "actors/subscriptions/lease_reader.hpp"

#include "actors/subscriptions/dead_letters.hpp"
#include "actors/subscriptions/gap_survey.hpp"
#include "proto/record_walk.hpp"
#include "storage/base/rfc3339.hpp"
#include "storage/base/text.hpp"

#include <deque>
#include <set>

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_kept_bytes_max = 16 * k_mib_bytes;
/// Short, because the records may expire meanwhile.
constexpr std::uint64_t k_kept_ns = 250'000'000;
/// What an answer adds to each record and lease, at most. gRPC clients refuse more than 4 MiB.
constexpr std::uint64_t k_record_framing_bytes = 32;
constexpr std::uint64_t k_lease_framing_bytes = 1024;

constexpr std::size_t k_bucket_reads_max = 32;
/// Records wait this long for the next read, and those from the disk for all of the bucket's.
constexpr std::uint64_t k_stall_ns = 1'000'000'000;
/// Well below the time after which clients give up.
constexpr std::uint64_t k_gathering_ns_max = 8'000'000'000;

/// 0: the record has no such header. Nothing: that is no time.
std::optional<unix_ms> due_time_of(const proto::record_view& record, std::string_view name) {
  constexpr std::size_t k_seconds_end = 19;
  constexpr std::size_t k_ms_end = 23;
  std::optional<unix_ms> due = 0;
  for (const proto::header_view& header : record.headers) {
    if (!iequals(header.name, name)) continue;
    const std::string_view text = as_text(header.value);
    due = parse_rfc3339(text);
    const std::size_t zone = text.find_first_of("Zz+-", k_seconds_end);
    if (due && text.find_first_not_of('0', k_ms_end) < zone) ++*due;  // rounds a finer fraction up
  }
  return due;
}

bool has_record_at(const record_frame& frame, record_offset offset) {
  proto::record_walk walk(frame, offset);
  byte_span record;
  return walk.next(record) && walk.offset() == offset;
}

}  // namespace

/// Grants are known by their number in `granted`.
struct lease_reader::reading {
  std::pair<request_id, std::uint64_t> key;
  subscription_key of;
  std::size_t leases_max = 0;
  std::shared_ptr<answer_memory> memory;  // may be null
  v1::ConsumerAnswer granted;
  std::uint32_t records = 0;  // wanted in each lease
  bool may_start_again = false;
  completion done;
  std::function<void(bool)> stalls;  // null once it has run
  std::uint64_t begun_ns = 0;
  std::uint64_t progress_ns = begun_ns;
  std::uint64_t hold_at_ns = begun_ns + k_hold_after_ns;
  v1::ConsumerCommand returned = proto::command_for(of);  // acks for leases that are not delivered
  v1::ConsumerCommand expired = returned;   // likewise, because their records are gone
  v1::ConsumerCommand sifted = returned;    // acks because of `due_header`
  v1::ConsumerCommand surveyed = returned;  // gives leases back, with the gaps that they have met
  int next = 0;                             // to look for on the disk
  std::deque<int> in_bucket{};              // not asked for yet
  std::map<int, request_id> reads{};
  std::map<int, std::uint64_t> in_gap{};  // they begin in one, which reaches this offset
  std::map<int, leased_records> delivered{};
  std::uint64_t bytes = 0;       // of these
  std::uint64_t paid_bytes = 0;  // to `memory`
  bool is_full = false;
  bool has_unseen = false;  // among the delivered grants
  bool reads_bucket = false;
  bool has_from_disk = false;  // known once it reads the bucket
  std::optional<error> failure{};
  std::optional<gap_survey> survey{};
  request_id survey_read = 0;
  bool surveys = false;

  void meet_gap(const v1::Grant& grant, std::uint64_t offset) {
    if (!survey) survey.emplace(granted, records);
    survey->add(grant, offset, !reads_bucket);
  }

  /// Replaces the answer by what the survey has found, if anything.
  void start_again() {
    v1::ConsumerCommand::Acknowledge acks;
    if (survey) survey->report(acks);
    if (acks.gaps().empty()) return;
    if (memory) memory->shrink(std::exchange(paid_bytes, 0));
    std::set<std::uint64_t> reported;
    for (const v1::StreamGaps& found : acks.gaps())
      reported.insert(found.stream_id());
    for (int number = 0; number < granted.leases_size(); ++number) {
      const v1::Grant& grant = granted.leases(number);
      // A lease in a gap that the survey has not reached expires as far as its own read has shown.
      const bool is_reported = reported.contains(grant.stream_id());
      if (delivered.erase(number) > 0 || (is_reported && in_gap.erase(number) > 0))
        (*acks.add_acks() = ack_of(grant, v1::Ack::DONE)).set_next_offset(grant.offset());
    }
    *surveyed.mutable_acknowledge() = std::move(acks);
  }

  void expire(int number, std::uint64_t end) {
    (*expired.mutable_acknowledge()->add_acks() = ack_of(granted.leases(number), v1::Ack::DONE))
        .set_next_offset(end);
  }

  v1::Ack& give_back(int number) {
    const v1::Grant& grant = granted.leases(number);
    v1::Ack& ack = *returned.mutable_acknowledge()->add_acks() = ack_of(grant, v1::Ack::DONE);
    ack.set_next_offset(grant.offset());
    return ack;
  }

  /// True if the answer may grow to this size. If it is the first record, only memory limits that.
  bool admits(std::uint64_t size, bool is_first) {
    is_full = size > proto::k_pull_bytes_max;
    if (is_full && !is_first) return false;
    if (!memory || size <= paid_bytes) return true;
    const std::uint64_t more = std::max(size - paid_bytes, paid_bytes / 8);
    if (memory->grow(more)) {
      paid_bytes += more;
      return true;
    }
    is_full = true;
    failure = error{errc::overloaded, std::string(k_no_memory_for_pull)};
    return false;
  }

  /// The first record from `offset` on, whose own time is `time_ms`, is not due, or has no valid
  /// time.
  void sift(const v1::Grant& grant, std::uint64_t offset, unix_ms time_ms,
            std::optional<unix_ms> due) {
    const bool is_first = offset == grant.offset();
    sifted.mutable_acknowledge()->add_due_ms(static_cast<std::uint64_t>(due.value_or(0)));
    v1::Ack& ack = *sifted.mutable_acknowledge()->add_acks();
    ack.set_lease(proto::lease_id{grant.row(), grant.lease(), is_first ? offset + 1 : offset,
                                  static_cast<std::uint64_t>(time_ms)}
                      .text());
    ack.set_action(!is_first ? v1::Ack::EXTEND : due ? v1::Ack::DELAY : v1::Ack::DEAD);
    if (ack.action() != v1::Ack::DEAD) return;
    ack.set_error("the header '" + granted.due_header() +
                  "' is not an RFC 3339 time with a zone, such as 2026-11-22T21:00:00Z");
  }
};

void lease_reader::read(request_id pull, const pull_request& wanted, v1::ConsumerAnswer granted,
                        bool may_start_again, completion done, std::function<void(bool)> stalls) {
  const auto job = std::make_shared<reading>(reading{{pull, ++last_job_},
                                                     wanted.from,
                                                     wanted.leases,
                                                     wanted.memory,
                                                     std::move(granted),
                                                     wanted.records,
                                                     may_start_again,
                                                     std::move(done),
                                                     std::move(stalls),
                                                     log_.now_ns()});
  jobs_.emplace(job->key, job);
  go_on(job);
  watch();
}

// One read of the disk at a time, so that a pull holds little more than it may deliver.
void lease_reader::go_on(const job_ptr& job) {
  while (!job->is_full && job->next < job->granted.leases_size()) {
    start_read(job, job->next++, true);
    if (!job->reads.empty()) return;
  }
  if (!std::exchange(job->reads_bucket, true)) job->has_from_disk = !job->delivered.empty();
  while (!job->is_full && !job->in_bucket.empty() && job->reads.size() < k_bucket_reads_max) {
    start_read(job, job->in_bucket.front(), false);
    job->in_bucket.pop_front();
  }
  if (job->is_full || (job->reads.empty() && !survey(job))) finish(job);
}

// Slow reads are not done twice, and a slow survey ends early.
bool lease_reader::survey(const job_ptr& job) {
  const bool is_quick = log_.now_ns() < job->begun_ns + k_stall_ns;
  const bool is_first = !std::exchange(job->surveys, true);
  const bool is_worth =
      job->delivered.empty() ? is_quick || is_first : is_quick && job->may_start_again;
  auto request = job->survey && is_worth && !job->failure ? job->survey->next_read() : std::nullopt;
  if (!request) return false;
  job->survey_read = log_.read(*std::move(request), [this, job](const read_outcome& got) {
    job->survey_read = 0;
    if (job->survey) job->survey->take(got);
    go_on(job);
  });
  return true;
}

void lease_reader::start_read(const job_ptr& job, int number, bool skips_bucket) {
  const v1::Grant& grant = job->granted.leases(number);
  if (const auto kept = kept_.find(grant.stream_id()); kept != kept_.end()) {
    const record_frame& frame = kept->second.frame;
    const record_offset first(grant.offset());
    if (log_.now_ns() < kept->second.until_ns && proto::covers(frame, first, grant.count()) &&
        has_record_at(frame, first))
      return deliver(*job, number, {frame}, proto::end_of(frame));
  }
  read_page_of(job, number, read_of(grant, proto::k_pull_bytes_max - job->bytes, skips_bucket));
}

// Gaps spread few records over many rows and files, where pages end early. So it reads on.
void lease_reader::read_page_of(const job_ptr& job, int number, read_request request,
                                std::vector<record_frame> before) {
  auto take = [this, job, number, frames = std::move(before)](read_outcome got) mutable {
    const v1::Grant& grant = job->granted.leases(number);
    job->reads.erase(number);
    if (got.code != errc::unavailable) job->progress_ns = log_.now_ns();
    if (got.code == errc::none) {
      auto& page = reply_as<records_reply>(got.reply);
      page.frames.insert(page.frames.begin(), std::move_iterator(frames.begin()),
                         std::move_iterator(frames.end()));
      const std::uint64_t bytes = job->bytes + payload_bytes(got.reply);
      const std::uint64_t next = proto::gap_list(grant.gaps()).skip(page.searched_to.value());
      const std::uint64_t more = grant.gaps().empty() ? 0 : records_from(grant, next);
      frames = std::move(page.frames);
      if (more > 0 && page.searched_to > page.start && bytes < proto::k_pull_bytes_max &&
          log_.now_ns() < job->begun_ns + k_stall_ns) {
        return read_page_of(
            job, number,
            read_from(grant, next, more, proto::k_pull_bytes_max - bytes, !job->reads_bucket),
            std::move(frames));
      }
    }
    if (frames.empty()) {
      take_failure(*job, number, got);
    } else {
      kept_.erase(grant.stream_id());
      if (proto::end_of(frames.back()).value() > grant.offset() + grant.count())
        keep(grant.stream_id(), frames.back());
      deliver(*job, number, frames,
              got.code == errc::none ? got.as<records_reply>().searched_to : record_offset());
    }
    go_on(job);
  };
  job->reads[number] = log_.read(std::move(request), std::move(take));
}

void lease_reader::take_failure(reading& job, int number, const read_outcome& got) {
  const v1::Grant& grant = job.granted.leases(number);
  if (got.code == errc::would_block) {
    job.in_bucket.push_back(number);
  } else if (got.code == errc::offset_removed) {
    job.meet_gap(grant, grant.offset());
    job.in_gap.emplace(number, got.bounds.lowest.value());
  } else if (got.code == errc::offset_trimmed) {
    job.expire(number, got.bounds.lowest.value());
  } else if (got.code == errc::corruption) {
    // No member has a good copy. This uses an attempt, so that the record ends up being parked.
    v1::Ack& ack = *job.returned.mutable_acknowledge()->add_acks() = ack_of(grant, v1::Ack::RETRY);
    ack.set_error(proto::short_error(got.detail));
  } else if (got.code != errc::stream_deleted) {  // that has ended the lease
    v1::Ack& ack = job.give_back(number);
    // For `last_error`, because a webhook has no client to tell. The store's words may not be
    // UTF-8.
    if (!job.failure && got.detail.starts_with(k_bucket_read_failed))
      ack.set_error(std::string(k_bucket_read_failed) + "run `cairn doctor` for the cause");
    job.failure = error{got.code, got.detail};
  }
}

void lease_reader::keep(std::uint64_t stream_id, record_frame rest) {
  if (kept_.empty() || kept_bytes_ > k_kept_bytes_max) {
    kept_.clear();
    kept_bytes_ = 0;
  }
  kept_bytes_ += rest.payload.size() + sizeof(kept_run);
  kept_[stream_id] = {std::move(rest), log_.now_ns() + k_kept_ns};
}

void lease_reader::deliver(reading& job, int number, const std::vector<record_frame>& frames,
                           record_offset searched_to) {
  const v1::Grant& grant = job.granted.leases(number);
  leased_records lease{.lease = {},
                       .stream = grant.stream(),
                       .stream_id = grant.shown_id() != 0 ? grant.shown_id() : grant.stream_id(),
                       .attempt = grant.attempt(),
                       .expires_ms = job.granted.expires_ms(),
                       .frames = {}};
  const proto::gap_list gaps(grant.gaps());
  record_offset next(grant.offset());  // after the records that are admitted
  record_offset wanted = next;         // of the next record
  const record_offset end = next.plus(grant.count());
  const std::string& due_header = job.granted.due_header();
  bool waits = false;
  bool stops = job.is_full;
  for (const record_frame& frame : frames) {
    if (stops || wanted >= end || wanted < frame.base_offset) break;
    if (wanted >= proto::end_of(frame)) continue;
    proto::record_walk walk(frame, wanted);
    if (!walk.ok()) break;
    auto first = walk.here();
    auto last = first;  // between the two, all records are admitted
    const auto cut = [&] {
      if (first.offset == last.offset) return;
      record_frame& taken = lease.frames.emplace_back(walk.slice(first, last));
      taken.payload = shared_bytes::copy_of(taken.payload.span());  // frees a long run
    };
    byte_span encoded;
    proto::record_view record;
    while (wanted < std::min(end, proto::end_of(frame)) &&
           (due_header.empty() ? walk.next(encoded) : walk.next(record)) &&
           walk.offset() <= wanted) {
      if (walk.offset() < wanted) {  // another member has removed it already
        cut();
        first = last = walk.here();
        continue;
      }
      const auto due = due_time_of(record, due_header);
      waits = !due || *due > job.granted.time_ms();
      if (waits) job.sift(grant, next.value(), frame.timestamp_ms, due);
      const std::uint64_t bytes = job.bytes + walk.here().byte - last.byte + k_record_framing_bytes;
      stops =
          waits || job.delivered.size() == job.leases_max ||
          !job.admits(bytes + (job.delivered.size() + 1) * k_lease_framing_bytes, job.bytes == 0);
      if (stops) break;
      job.bytes = bytes;
      last = walk.here();
      next = wanted.plus(1);
      wanted = gaps.empty() ? next : record_offset(gaps.skip(next.value()));
    }
    cut();
    if (const auto kept = kept_.find(grant.stream_id());
        kept != kept_.end() && kept->second.frame.base_offset <= last.offset) {
      kept->second.frame = walk.slice(last);
      if (last.offset == proto::end_of(frame)) kept_.erase(kept);
    }
  }
  if (!stops && wanted < std::min(end, searched_to)) job.meet_gap(grant, wanted.value());
  if (lease.frames.empty()) return waits ? void() : void(job.give_back(number));
  job.has_unseen |= grant.unseen();
  const auto time_ms = static_cast<std::uint64_t>(lease.frames.back().timestamp_ms);
  lease.lease = proto::lease_id{grant.row(), grant.lease(), next.value(), time_ms}.text();
  job.delivered.emplace(number, std::move(lease));
}

// All jobs share one timer, so that a quick one costs none.
void lease_reader::watch() {
  if (jobs_.empty() || std::exchange(watches_, true)) return;
  log_.after(k_hold_check_time, [this] {
    watches_ = false;
    for (const auto& [key, job] : decltype(jobs_)(jobs_)) {
      if (jobs_.contains(key)) check(job);
    }
    watch();
  });
}

void lease_reader::check(const job_ptr& job) {
  const std::uint64_t now_ns = log_.now_ns();
  if (now_ns >= job->hold_at_ns) {
    job->hold_at_ns = now_ns + k_hold_again_ns;
    v1::ConsumerCommand c = proto::command_for(job->of);
    c.mutable_acknowledge()->set_unseen(true);
    for (const v1::Grant& grant : job->granted.leases())
      (*c.mutable_acknowledge()->add_acks() = ack_of(grant, v1::Ack::EXTEND))
          .set_lease_ms(k_hold_ms);
    log_.send(c, [](const append_outcome&) {});
  }
  if (now_ns < job->progress_ns + k_stall_ns &&
      now_ns < job->begun_ns + (job->has_from_disk ? k_stall_ns : k_gathering_ns_max))
    return;
  const bool goes_on = job->delivered.empty() && !job->failure;
  if (job->stalls) std::exchange(job->stalls, nullptr)(goes_on);
  if (!goes_on) finish(job);
}

// If an ack fails, its leases end by themselves. A download that has begun still fills the cache.
void lease_reader::stop(reading& job) {
  CAIRN_CHECK(jobs_.erase(job.key) == 1, "the reading for pull {} ends twice", job.key.first);
  for (const auto& [number, id] : job.reads) {
    log_.cancel(id);
    job.give_back(number);
  }
  if (job.survey_read != 0) log_.cancel(job.survey_read);
  for (const int number : job.in_bucket)
    job.give_back(number);
  while (job.next < job.granted.leases_size())
    job.give_back(job.next++);
  if (job.returned.has_acknowledge()) log_.insist(job.returned);
}

void lease_reader::abandon(request_id pull) {
  for (auto it = jobs_.lower_bound({pull, 0}); it != jobs_.end() && it->first.first == pull;) {
    const job_ptr job = (it++)->second;
    for (const auto& [number, lease] : std::exchange(job->delivered, {}))
      job->give_back(number);
    job->done = [](const result<leases>&) {};
    finish(job);
  }
}

void lease_reader::finish(const job_ptr& job) {
  stop(*job);
  job->start_again();
  for (const auto& [number, end] : job->in_gap)
    job->expire(number, end);
  if (!job->in_gap.empty()) job->expired.mutable_acknowledge()->set_in_gap(true);
  if (job->expired.has_acknowledge()) job->expired.mutable_acknowledge()->set_expired(true);
  hand_over(job);
}

void lease_reader::hand_over(const job_ptr& job) {
  // Waits for these, so that a pull that has got nothing finds the records that are left.
  for (v1::ConsumerCommand* const acks : {&job->expired, &job->sifted, &job->surveyed}) {
    if (!acks->has_acknowledge()) continue;
    return log_.insist(std::exchange(*acks, {}), [this, job](const append_outcome& outcome) {
      store_dead_letters(log_, answer_of(outcome), [this, job] { hand_over(job); });
    });
  }
  leases found;
  found.reserve(job->delivered.size());
  for (auto& [number, lease] : job->delivered)
    found.push_back(std::move(lease));
  job->memory.reset();  // from here on, the puller decides how long it is held
  if (found.empty() && job->failure) return job->done(*job->failure);
  if (found.empty() || (!job->has_unseen && log_.now_ns() < job->begun_ns + k_hold_after_ns))
    return job->done(std::move(found));
  renew(job, std::move(found));
}

void lease_reader::renew(const job_ptr& job, leases found) {
  v1::ConsumerCommand c = proto::command_for(job->of);
  for (leased_records& lease : found) {
    v1::Ack& ack = *c.mutable_acknowledge()->add_acks();
    ack.set_lease(lease.lease);
    ack.set_action(v1::Ack::EXTEND);
    lease.expires_ms += static_cast<unix_ms>((log_.now_ns() - job->begun_ns) / 1'000'000);
  }
  log_.send(c, [this, job, held = std::move(found)](const append_outcome& outcome) mutable {
    if (outcome.code != errc::none) {
      give_back(job->of, held);
      return job->done(error{outcome.code, outcome.detail});
    }
    const v1::ConsumerAnswer answer = answer_of(outcome);
    for (const std::uint32_t lost : answer.lost())
      held.at(lost).frames.clear();
    std::erase_if(held, [](const leased_records& lease) { return lease.frames.empty(); });
    job->done(std::move(held));
  });
}

void lease_reader::give_back(const subscription_key& of, const leases& unseen) {
  if (!unseen.empty()) log_.insist(return_of(of, unseen));
}

}  // namespace cairn::actors
