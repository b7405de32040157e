#include "actors/subscriptions/lease_reader.hpp"

#include "proto/record_codec.hpp"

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
constexpr std::chrono::milliseconds k_check_time{100};
/// Leases are held for the node after this time, which is well below proto::k_lease_ms_min.
constexpr std::uint64_t k_slow_read_ns = 150'000'000;
/// So long do the records wait if the node dies. It is repeated after a third.
constexpr std::uint64_t k_hold_ms = 6000;
/// Records wait this long for the next read, and those from the disk for all of the bucket's.
constexpr std::uint64_t k_stall_ns = 1'000'000'000;
/// Well below the time after which clients give up.
constexpr std::uint64_t k_gathering_ns_max = 8'000'000'000;

/// Removes records from the front of a frame. @pre it has that many, in that many bytes.
void drop_front(record_frame& frame, std::uint32_t records, std::size_t bytes) {
  frame.base_offset = frame.base_offset.plus(records);
  frame.position = frame.position.plus(records);
  frame.record_count -= records;
  frame.payload = frame.payload.slice(bytes, frame.payload.size() - bytes);
}

/// The ack that gives a lease back unused.
v1::Ack unused(const std::string& lease, std::uint64_t first_offset) {
  v1::Ack ack;
  ack.set_lease(lease);
  ack.set_next_offset(first_offset);
  return ack;
}

}  // namespace

/// Grants are known by their number in `granted`.
struct lease_reader::reading {
  std::pair<request_id, std::uint64_t> key;
  subscription_key of;
  v1::ConsumerAnswer granted;
  completion done;
  std::function<void(bool)> stalls;  // null once it has run
  std::uint64_t begun_ns = 0;
  std::uint64_t progress_ns = begun_ns;
  std::uint64_t hold_at_ns = begun_ns + k_slow_read_ns;
  v1::ConsumerCommand returned = proto::command_for(of);  // acks for leases that are not delivered
  v1::ConsumerCommand expired = returned;  // likewise, because their records are gone
  int next = 0;                            // to look for on the disk
  std::deque<int> in_bucket{};             // not asked for yet
  std::map<int, request_id> reads{};
  std::map<int, leased_records> delivered{};
  std::uint64_t bytes = 0;  // of these
  bool is_full = false;
  bool reads_bucket = false;
  bool has_from_disk = false;  // known once it reads the bucket
  std::optional<error> failure{};

  v1::Ack& give_back(int number) {
    const v1::Grant& grant = granted.leases(number);
    return *returned.mutable_acknowledge()->add_acks() =
               unused(ack_of(grant, v1::Ack::DONE).lease(), grant.offset());
  }
};

void lease_reader::read(request_id pull, const subscription_key& of, v1::ConsumerAnswer granted,
                        completion done, std::function<void(bool)> stalls) {
  const auto job = std::make_shared<reading>(reading{{pull, ++last_job_},
                                                     of,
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
    if (log_.now_ns() < kept->second.until_ns && frame.base_offset.value() <= grant.offset() &&
        grant.offset() + grant.count() <= frame.base_offset.value() + frame.record_count)
      return deliver(*job, number, {frame});
  }
  job->reads[number] = log_.read(read_of(grant, proto::k_pull_bytes_max - job->bytes, skips_bucket),
                                 [this, job, number](read_outcome got) {
                                   job->reads.erase(number);
                                   take_read(*job, number, std::move(got));
                                   go_on(job);
                                 });
}

void lease_reader::take_read(reading& job, int number, read_outcome got) {
  const v1::Grant& grant = job.granted.leases(number);
  if (got.code != errc::unavailable) job.progress_ns = log_.now_ns();
  if (got.code == errc::none) {
    kept_.erase(grant.stream_id());
    const record_frame& last = got.reply.frames.back();
    if (last.base_offset.value() + last.record_count > grant.offset() + grant.count())
      keep(grant.stream_id(), last);
    deliver(job, number, std::move(got.reply.frames));
  } else if (got.code == errc::would_block) {
    job.in_bucket.push_back(number);
  } else if (got.code == errc::offset_trimmed) {
    v1::Ack& ack = *job.expired.mutable_acknowledge()->add_acks() = ack_of(grant, v1::Ack::DONE);
    ack.set_next_offset(got.reply.bounds.lowest.value());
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
    job.failure = error{got.code, std::move(got.detail)};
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

void lease_reader::deliver(reading& job, int number, std::vector<record_frame> frames) {
  const v1::Grant& grant = job.granted.leases(number);
  leased_records lease{.lease = {},
                       .stream = grant.stream(),
                       .stream_id = grant.stream_id(),
                       .attempt = grant.attempt(),
                       .expires_ms = job.granted.expires_ms(),
                       .frames = {}};
  std::uint64_t next = grant.offset();
  for (record_frame& frame : frames) {
    proto::batch_reader records(frame.payload.span());
    const std::uint64_t before = next - frame.base_offset.value();
    if (job.is_full || before >= frame.record_count || !records.skip(before)) break;
    drop_front(frame, static_cast<std::uint32_t>(before),
               frame.payload.size() - records.rest().size());
    const auto wanted =
        std::min<std::uint64_t>(frame.record_count, grant.offset() + grant.count() - next);
    std::uint32_t count = 0;
    std::size_t bytes = 0;
    while (count < wanted && records.skip(1)) {
      const std::size_t longer = frame.payload.size() - records.rest().size();
      const std::uint64_t framing =
          (count + 1) * k_record_framing_bytes + (job.delivered.size() + 1) * k_lease_framing_bytes;
      job.is_full = job.bytes + longer + framing > proto::k_pull_bytes_max;
      if (job.is_full && job.bytes + bytes > 0) break;
      ++count;
      bytes = longer;
    }
    if (count == 0) break;
    record_frame& taken = lease.frames.emplace_back(frame);
    taken.record_count = count;
    taken.payload = shared_bytes::copy_of(frame.payload.span().first(bytes));  // frees a long run
    job.bytes += bytes + count * k_record_framing_bytes;
    next += count;
    drop_front(frame, count, bytes);
    if (const auto kept = kept_.find(grant.stream_id());
        kept != kept_.end() && kept->second.frame.base_offset <= frame.base_offset) {
      kept->second.frame = frame;
      if (frame.record_count == 0) kept_.erase(kept);
    }
  }
  if (lease.frames.empty()) return void(job.give_back(number));
  const auto time_ms = static_cast<std::uint64_t>(lease.frames.back().timestamp_ms);
  lease.lease = proto::lease_id{grant.row(), grant.lease(), next, time_ms}.text();
  job.delivered.emplace(number, std::move(lease));
}

// All jobs share one timer, so that a quick one costs none.
void lease_reader::watch() {
  if (jobs_.empty() || std::exchange(watches_, true)) return;
  log_.after(k_check_time, [this] {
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
    job->hold_at_ns = now_ns + k_hold_ms / 3 * 1'000'000;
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
  if (job.returned.has_acknowledge()) log_.send(job.returned, [](const append_outcome&) {});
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
  const auto answer = [this, job] {
    leases found;
    found.reserve(job->delivered.size());
    for (auto& [number, lease] : job->delivered)
      found.push_back(std::move(lease));
    if (found.empty() && job->failure) return job->done(*job->failure);
    if (found.empty() || log_.now_ns() < job->begun_ns + k_slow_read_ns)
      return job->done(std::move(found));
    renew(job, std::move(found));
  };
  if (!job->expired.has_acknowledge()) return answer();
  // Waits, so that a pull that has got nothing finds the records that are left.
  job->expired.mutable_acknowledge()->set_expired(true);
  log_.send(job->expired, [answer](const append_outcome&) { answer(); });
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
  if (unseen.empty()) return;
  v1::ConsumerCommand c = proto::command_for(of);
  for (const leased_records& one : unseen)
    *c.mutable_acknowledge()->add_acks() = unused(one.lease, one.frames[0].base_offset.value());
  log_.send(c, [](const append_outcome&) {});
}

}  // namespace cairn::actors
