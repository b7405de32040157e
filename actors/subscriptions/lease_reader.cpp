#include "actors/subscriptions/lease_reader.hpp"

#include "actors/subscriptions/dead_letters.hpp"
#include "proto/record_walk.hpp"
#include "storage/base/rfc3339.hpp"
#include "storage/base/text.hpp"

#include <deque>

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

}  // namespace

/// Grants are known by their number in `granted`.
struct lease_reader::reading {
  std::pair<request_id, std::uint64_t> key;
  subscription_key of;
  std::size_t leases_max = 0;
  std::shared_ptr<answer_memory> memory;  // may be null
  v1::ConsumerAnswer granted;
  completion done;
  std::function<void(bool)> stalls;  // null once it has run
  std::uint64_t begun_ns = 0;
  std::uint64_t progress_ns = begun_ns;
  std::uint64_t hold_at_ns = begun_ns + k_hold_after_ns;
  v1::ConsumerCommand returned = proto::command_for(of);  // acks for leases that are not delivered
  v1::ConsumerCommand expired = returned;  // likewise, because their records are gone
  v1::ConsumerCommand sifted = returned;   // acks because of `due_header`
  int next = 0;                            // to look for on the disk
  std::deque<int> in_bucket{};             // not asked for yet
  std::map<int, request_id> reads{};
  std::map<int, leased_records> delivered{};
  std::uint64_t bytes = 0;       // of these
  std::uint64_t paid_bytes = 0;  // to `memory`
  bool is_full = false;
  bool has_unseen = false;  // among the delivered grants
  bool reads_bucket = false;
  bool has_from_disk = false;  // known once it reads the bucket
  std::optional<error> failure{};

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

  /// The record at `offset`, whose own time is `time_ms`, is not due, or has no valid time.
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
                        completion done, std::function<void(bool)> stalls) {
  const auto job = std::make_shared<reading>(reading{{pull, ++last_job_},
                                                     wanted.from,
                                                     wanted.leases,
                                                     wanted.memory,
                                                     std::move(granted),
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
  if (job->is_full || job->reads.empty()) finish(job);
}

void lease_reader::start_read(const job_ptr& job, int number, bool skips_bucket) {
  const v1::Grant& grant = job->granted.leases(number);
  if (const auto kept = kept_.find(grant.stream_id()); kept != kept_.end()) {
    const record_frame& frame = kept->second.frame;
    if (log_.now_ns() < kept->second.until_ns &&
        proto::covers(frame, record_offset(grant.offset()), grant.count()))
      return deliver(*job, number, {frame});
  }
  job->reads[number] = log_.read(read_of(grant, proto::k_pull_bytes_max - job->bytes, skips_bucket),
                                 [this, job, number](const read_outcome& got) {
                                   job->reads.erase(number);
                                   take_read(*job, number, got);
                                   go_on(job);
                                 });
}

void lease_reader::take_read(reading& job, int number, const read_outcome& got) {
  const v1::Grant& grant = job.granted.leases(number);
  if (got.code != errc::unavailable) job.progress_ns = log_.now_ns();
  if (got.code == errc::none) {
    kept_.erase(grant.stream_id());
    const auto& frames = got.as<records_reply>().frames;
    if (proto::end_of(frames.back()).value() > grant.offset() + grant.count())
      keep(grant.stream_id(), frames.back());
    deliver(job, number, frames);
  } else if (got.code == errc::would_block) {
    job.in_bucket.push_back(number);
  } else if (is_gone(got)) {
    v1::Ack& ack = *job.expired.mutable_acknowledge()->add_acks() = ack_of(grant, v1::Ack::DONE);
    ack.set_next_offset(got.bounds.lowest.value());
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

void lease_reader::deliver(reading& job, int number, const std::vector<record_frame>& frames) {
  const v1::Grant& grant = job.granted.leases(number);
  leased_records lease{.lease = {},
                       .stream = grant.stream(),
                       .stream_id = grant.stream_id(),
                       .attempt = grant.attempt(),
                       .expires_ms = job.granted.expires_ms(),
                       .frames = {}};
  record_offset next(grant.offset());
  const record_offset end = next.plus(grant.count());
  const std::string& due_header = job.granted.due_header();
  bool waits = false;
  for (const record_frame& frame : frames) {
    if (job.is_full || waits || !proto::covers(frame, next, 1)) break;
    proto::record_walk walk(frame, next);
    if (!walk.ok()) break;
    bool at_gap = walk.next_offset() != next;
    const auto first = walk.here();
    auto last = first;  // after the records that are admitted
    std::uint32_t count = 0;
    byte_span encoded;
    proto::record_view record;
    while (!at_gap && last.offset < std::min(end, proto::end_of(frame))) {
      const bool found = due_header.empty() ? walk.next(encoded) : walk.next(record);
      at_gap = !found || walk.offset() != last.offset;
      if (at_gap) break;
      const auto due = due_time_of(record, due_header);
      waits = !due || *due > job.granted.time_ms();
      if (waits) job.sift(grant, walk.offset().value(), frame.timestamp_ms, due);
      if (waits || job.delivered.size() == job.leases_max) break;
      const std::size_t longer = walk.here().byte - first.byte;
      const std::uint64_t framing =
          (count + 1) * k_record_framing_bytes + (job.delivered.size() + 1) * k_lease_framing_bytes;
      if (!job.admits(job.bytes + longer + framing, job.bytes == 0 && count == 0)) break;
      ++count;
      last = walk.here();
    }
    if (count > 0) {
      record_frame& taken = lease.frames.emplace_back(walk.slice(first, last));
      taken.payload = shared_bytes::copy_of(taken.payload.span());  // frees a long run
    }
    job.bytes += last.byte - first.byte + count * k_record_framing_bytes;
    next = next.plus(count);
    if (at_gap) {  // only a read tells where it ends
      kept_.erase(grant.stream_id());
      break;
    }
    if (const auto kept = kept_.find(grant.stream_id());
        kept != kept_.end() && kept->second.frame.base_offset <= next) {
      kept->second.frame = walk.slice(last);
      if (next == proto::end_of(frame)) kept_.erase(kept);
    }
  }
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
  if (job->expired.has_acknowledge()) job->expired.mutable_acknowledge()->set_expired(true);
  hand_over(job);
}

void lease_reader::hand_over(const job_ptr& job) {
  // Waits for these, so that a pull that has got nothing finds the records that are left.
  for (v1::ConsumerCommand* const acks : {&job->expired, &job->sifted}) {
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
