#include "actors/subscriptions/lease_reader.hpp"

#include "proto/record_codec.hpp"

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_kept_bytes_max = 16 * k_mib_bytes;
/// Short, because the records may expire meanwhile.
constexpr std::uint64_t k_kept_ns = 250'000'000;
/// What an answer adds to each record and lease, at most. gRPC clients refuse more than 4 MiB.
constexpr std::uint64_t k_record_framing_bytes = 32;
constexpr std::uint64_t k_lease_framing_bytes = 1024;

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

struct lease_reader::reading {
  v1::ConsumerAnswer granted;
  completion done;
  v1::ConsumerCommand returned;  // acks for leases that are not delivered
  v1::ConsumerCommand expired;   // likewise, because their records are gone
  int next = 0;                  // the grant that is being read
  leases delivered{};
  std::uint64_t bytes = 0;  // of these
  bool is_full = false;
  std::optional<error> failure{};

  [[nodiscard]] const v1::Grant& grant() const { return granted.leases(next); }
  void give_back() {
    *returned.mutable_acknowledge()->add_acks() =
        unused(ack_of(grant(), v1::Ack::DONE).lease(), grant().offset());
  }
};

void lease_reader::read(const subscription_key& of, v1::ConsumerAnswer granted, completion done) {
  go_on(std::make_shared<reading>(reading{std::move(granted), std::move(done),
                                          proto::command_for(of), proto::command_for(of)}));
}

// One read at a time, so that a pull holds little more than it may deliver.
void lease_reader::go_on(const std::shared_ptr<reading>& job) {
  for (; job->next < job->granted.leases_size(); ++job->next) {
    const v1::Grant& grant = job->grant();
    if (job->is_full || job->failure) {
      job->give_back();
      continue;
    }
    if (const auto kept = kept_.find(grant.stream_id()); kept != kept_.end()) {
      const record_frame& frame = kept->second.frame;
      if (log_.now_ns() < kept->second.until_ns && frame.base_offset.value() <= grant.offset() &&
          grant.offset() + grant.count() <= frame.base_offset.value() + frame.record_count) {
        deliver(*job, {frame});
        continue;
      }
    }
    log_.read(read_of(grant, proto::k_pull_bytes_max - job->bytes), [this, job](read_outcome got) {
      take_read(*job, std::move(got));
      ++job->next;
      go_on(job);
    });
    return;
  }
  finish(job);
}

void lease_reader::take_read(reading& job, read_outcome got) {
  const v1::Grant& grant = job.grant();
  if (got.code == errc::none) {
    kept_.erase(grant.stream_id());
    const record_frame& last = got.reply.frames.back();
    if (last.base_offset.value() + last.record_count > grant.offset() + grant.count())
      keep(grant.stream_id(), last);
    deliver(job, std::move(got.reply.frames));
  } else if (got.code == errc::offset_trimmed) {
    v1::Ack& ack = *job.expired.mutable_acknowledge()->add_acks() = ack_of(grant, v1::Ack::DONE);
    ack.set_next_offset(got.reply.bounds.lowest.value());
  } else if (got.code == errc::corruption) {
    // No member has a good copy. This uses an attempt, so that the record ends up being parked.
    v1::Ack& ack = *job.returned.mutable_acknowledge()->add_acks() = ack_of(grant, v1::Ack::RETRY);
    ack.set_error(proto::short_error(got.detail));
  } else if (got.code != errc::stream_deleted) {  // that has ended the lease
    job.failure = error{got.code, std::move(got.detail)};
    job.give_back();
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

void lease_reader::deliver(reading& job, std::vector<record_frame> frames) {
  const v1::Grant& grant = job.grant();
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
  if (lease.frames.empty()) return job.give_back();
  const auto time_ms = static_cast<std::uint64_t>(lease.frames.back().timestamp_ms);
  lease.lease = proto::lease_id{grant.row(), grant.lease(), next, time_ms}.text();
  job.delivered.push_back(std::move(lease));
}

// If an ack fails, its leases end by themselves.
void lease_reader::finish(const std::shared_ptr<reading>& job) {
  if (job->returned.has_acknowledge()) log_.send(job->returned, [](const append_outcome&) {});
  const auto answer = [job] {
    if (job->delivered.empty() && job->failure) return job->done(*job->failure);
    job->done(std::move(job->delivered));
  };
  if (!job->expired.has_acknowledge()) return answer();
  // Waits, so that a pull that has got nothing finds the records that are left.
  job->expired.mutable_acknowledge()->set_expired(true);
  log_.send(job->expired, [answer](const append_outcome&) { answer(); });
}

void lease_reader::give_back(const subscription_key& of, const leases& unseen) {
  if (unseen.empty()) return;
  v1::ConsumerCommand c = proto::command_for(of);
  for (const leased_records& one : unseen)
    *c.mutable_acknowledge()->add_acks() = unused(one.lease, one.frames[0].base_offset.value());
  log_.send(c, [](const append_outcome&) {});
}

}  // namespace cairn::actors
