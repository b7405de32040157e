// The checker's account of leases: which may be granted, and what ends them.
#include "apps/sim/model/records.hpp"
#include "apps/sim/workloads/subscriptions/delivery_checker.hpp"

#include <fmt/format.h>

namespace cairn::sim {
namespace {

proto::lease_id lease_of(const v1::Ack& ack) {
  return proto::lease_id::parse(ack.lease()).value_or(proto::lease_id{});
}

bool names_a_record(const v1::Ack& ack) {
  return ack.action() == v1::Ack::RETRY || ack.action() == v1::Ack::DEAD ||
         ack.action() == v1::Ack::DELAY;
}

}  // namespace

errc delivery_checker::refusal_of(const v1::ConsumerCommand& c, bool all) {
  const account* const a = find(c);
  if (a == nullptr) return errc::subscription_not_found;
  constexpr unix_ms k_slack_ms = 250;
  if (c.seek().from_position() > position_ ||
      c.seek().from_time_ms() > static_cast<unix_ms>(time_ms_) + k_slack_ms ||
      (c.has_redrive() && a->settings.dead_letter().empty()))
    return errc::invalid_argument;
  errc code = errc::none;
  for (const v1::Ack& ack : c.acknowledge().acks()) {
    const proto::lease_id id = lease_of(ack);
    const auto held = a->leases.find(id.lease);
    if (held == a->leases.end()) {
      if (all) return errc::lease_lost;
    } else if (ack.has_next_offset() && !c.acknowledge().expired() &&
               (ack.next_offset() < held->second.next ||
                ack.next_offset() + (names_a_record(ack) ? 1 : 0) > id.end)) {
      code = errc::invalid_argument;
    }
  }
  return code;
}

// Only a read shows that records have expired by age, so a lease may still include them.
void delivery_checker::grant(account& a, const v1::Grant& given, bool dying) {
  const std::uint64_t id = given.stream_id();
  const std::uint64_t first = given.offset();
  const std::uint64_t end = first + given.count();
  const model::stream* const stream = model_.find(id);
  if (stream == nullptr || end > stream->records.size() || first == end || !a.open.contains(id))
    return violate(a, id, first, "is leased, but the subscription has no such record");
  if (end > stream->fates.first_open())
    violate(a, id, end - 1, "is leased behind an open transaction");
  const bool keeps_order = a.settings.order() == v1::SubscriptionSettings::STREAM;
  for (const auto& [number, other] : a.leases) {
    if (other.stream == id && (keeps_order || (other.next < end && first < other.end)))
      violate(a, id, first, fmt::format("is leased while offset {} is leased", other.next));
  }
  const proto::gap_list gaps(given.gaps());
  counts_.add("leases", "spanned gaps", gaps.size());
  if (!gaps.empty() && !a.settings.span_gaps()) violate(a, id, first, "is leased with gaps");
  auto& records = a.open[id];
  // A dead letter only continues a lease. Earlier records may have been redriven during that.
  if (keeps_order && !dying && !records.empty() && records.begin()->first < first)
    violate(a, id, first, fmt::format("is leased before offset {}", records.begin()->first));
  for (std::uint64_t offset = std::max(first, stream->lowest); offset < end; ++offset) {
    if (stream->fates.is_dead(offset)) continue;
    if (gaps.skip(offset) != offset) violate(a, id, offset, "counts as a gap, but is retained");
    const auto found = records.find(offset);
    if (found == records.end()) return violate(a, id, offset, "is leased after it was finished");
    open_record& record = found->second;
    if (record.parked) violate(a, id, offset, "is leased while it is parked");
    if (dying && !record.used_up) violate(a, id, offset, "is given up with attempts left");
    if (dying) continue;
    if (time_ms_ < record.delayed_to_ms) violate(a, id, offset, "is leased during its delay");
    record = {.deliveries = record.deliveries + 1};
    if (offset == first && (given.attempt() == 0 || given.attempt() > record.deliveries))
      violate(a, id, offset, fmt::format("has not had {} attempts", given.attempt()));
  }
  if (const model_record& last = stream->records[end - 1];
      last.time_ms >= a.from_ms && end > stream->lowest && !stream->fates.is_dead(end - 1))
    a.leased_to = std::max(a.leased_to, last.position + 1);
  const std::uint64_t lease_ms = dying ? actors::subscription::k_dying_ms : a.settings.lease_ms();
  a.leases[given.lease()] = {id, first, end, time_ms_ + lease_ms, dying, given.unseen(), gaps};
  if (!dying)
    undelivered_[given.lease()] = {
        given, a.settings.has_due_header() ? time_ms_ : delivery_notes::k_never_ms};
}

// The id fences, not the clock: an ack is lost only if a command has ended its lease.
void delivery_checker::acknowledge(account& a, const v1::ConsumerCommand::Acknowledge& acks,
                                   const v1::ConsumerAnswer& answer) {
  for (int i = 0; i < acks.acks_size(); ++i) {
    const bool held = a.leases.contains(lease_of(acks.acks(i)).lease);
    if (held == (std::ranges::count(answer.lost(), static_cast<std::uint32_t>(i)) > 0)) {
      violate(fmt::format("ack {} at position {} {}", i, position_,
                          held ? "is lost, although nothing has ended its lease"
                               : "succeeds, although its lease has ended"));
    }
    if (held && acks.only_unseen() && has_redelivery() &&
        !a.leases.at(lease_of(acks.acks(i)).lease).unseen)
      continue;
    if (held) end_lease(a, acks, i);
    if (const auto kept = a.leases.find(lease_of(acks.acks(i)).lease); kept != a.leases.end())
      kept->second.unseen = acks.unseen() && state_.rules() >= proto::k_cluster_version_settings;
    counts_.add("leases", "lost acks", held ? 0 : 1);
  }
}

void delivery_checker::give_back(account& a, const held_lease& lease, std::uint64_t from) {
  auto& records = a.open[lease.stream];
  for (auto it = records.lower_bound(from); it != records.end() && it->first < lease.end; ++it)
    --it->second.deliveries;
}

void delivery_checker::end_lease(account& a, const v1::ConsumerCommand::Acknowledge& acks,
                                 int number) {
  const v1::Ack& ack = acks.acks(number);
  const bool is_about_due = number < acks.due_ms_size();
  const proto::lease_id id = lease_of(ack);
  held_lease lease = a.leases.extract(id.lease).mapped();
  if (acks.expired()) {
    const model::stream& s = *model_.find(lease.stream);
    for (auto offset = std::max(s.lowest, lease.next); offset < ack.next_offset(); ++offset) {
      if (!s.fates.is_dead(offset))
        violate(a, lease.stream, offset, "counts as expired, but is retained");
    }
    return;
  }
  if (lease.dying) return ack.action() == v1::Ack::DONE ? end_dying(a, lease) : void();
  const bool done = ack.action() == v1::Ack::DONE;
  std::uint64_t next = ack.has_next_offset() ? ack.next_offset() : done ? id.end : lease.next;
  if (ack.action() != v1::Ack::EXTEND) next = lease.gaps.skip(next);
  auto& records = a.open[lease.stream];
  records.erase(records.lower_bound(lease.next), records.lower_bound(next));
  for (; lease.next < next; ++lease.next) {
    if (lease.gaps.skip(lease.next) != lease.next) continue;
    ++a.done;
    counts_.add("records", "done");
  }
  if (done || next == id.end) {
    give_back(a, lease, next);
  } else if (ack.action() == v1::Ack::DELAY) {
    give_back(a, lease, next);
    counts_.add("records", is_about_due ? "not due" : "delayed");
    if (const auto first = records.find(next); first != records.end()) {
      first->second.delayed_to_ms = is_about_due
                                        ? std::max(time_ms_, notes_.due_ms(lease.stream, next))
                                        : time_ms_ + ack.delay_ms();
    }
  } else if (ack.action() == v1::Ack::EXTEND) {
    if (is_about_due) {
      give_back(a, lease, id.end);
      lease.end = id.end;
    }
    lease.due_ms = time_ms_ + (ack.has_lease_ms() ? ack.lease_ms() : a.settings.lease_ms());
    a.leases[id.lease] = lease;
  } else {
    const bool gives_up = ack.action() == v1::Ack::DEAD;
    if (is_about_due && notes_.due_ms(lease.stream, next) != delivery_notes::k_never_ms)
      violate(a, lease.stream, next, "is given up for its due time, which is valid");
    blame(a, lease, gives_up || ack.has_next_offset() || next + 1 == id.end, gives_up);
  }
}

// This finishes the record, and a finished record gets no lease. So each death has one letter.
void delivery_checker::end_dying(account& a, const held_lease& lease) {
  const model_record& original = model_.find(lease.stream)->records[lease.next];
  const std::vector<std::uint64_t> values = decode_records(write_->body().records);
  proto::record_view letter;
  const bool right = proto::batch_reader(write_->body().records).next(letter) &&
                     write_->stream == k_dead_stream && values.size() == 1 &&
                     (values[0] == original.value || values[0] == k_pointer_value) &&
                     header_of(letter, "dead-subscription") == a.key.name &&
                     header_of(letter, "dead-stream") == original.stream &&
                     header_of(letter, "dead-offset") == std::to_string(lease.next);
  if (!right) return violate(a, lease.stream, lease.next, "is dead without its dead letter");
  notes_.add_letter({a.key.name, lease.stream, lease.next});
  a.open[lease.stream].erase(lease.next);
  ++a.dead;
  counts_.add("records", "dead");
}

// A record must not be given up for the failure of a neighbour in its lease.
void delivery_checker::blame(account& a, const held_lease& lease, bool named, bool gives_up) {
  const auto first = a.open[lease.stream].find(lease.next);
  if (first == a.open[lease.stream].end()) return;
  first->second.used_up =
      gives_up || (named && first->second.deliveries >= a.settings.max_attempts());
}

void delivery_checker::tick(account& a, bool ends_leases) {
  std::erase_if(a.leases, [&](const auto& held) {
    held_lease lease = held.second;
    lease.next = lease.gaps.skip(lease.next);
    if (lease.due_ms > time_ms_ || !(lease.dying || ends_leases)) return false;
    if (lease.unseen) {
      give_back(a, lease, lease.next);
    } else if (!lease.dying) {
      blame(a, lease, lease.next + 1 == lease.end, false);
    }
    counts_.add("leases", "timeouts");
    return true;
  });
}

}  // namespace cairn::sim
