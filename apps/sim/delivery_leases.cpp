// The checker's account of leases: which may be granted, and what ends them.
#include "apps/sim/delivery_checker.hpp"
#include "apps/sim/records.hpp"

#include <fmt/format.h>

namespace cairn::sim {
namespace {

proto::lease_id lease_of(const v1::Ack& ack) {
  return proto::lease_id::parse(ack.lease()).value_or(proto::lease_id{});
}

bool is_failure(const v1::Ack& ack) {
  return ack.action() == v1::Ack::RETRY || ack.action() == v1::Ack::DEAD;
}

std::string_view header_of(const proto::record_view& record, std::string_view name) {
  for (const proto::header_view& header : record.headers) {
    if (header.name == name) return as_text(header.value);
  }
  return {};
}

}  // namespace

errc delivery_checker::refusal_of(const v1::ConsumerCommand& c, bool all) {
  const account* const a = find(c);
  if (a == nullptr) return errc::subscription_not_found;
  errc code = errc::none;
  for (const v1::Ack& ack : c.acknowledge().acks()) {
    const proto::lease_id id = lease_of(ack);
    const auto held = a->leases.find(id.lease);
    if (held == a->leases.end()) {
      if (all) return errc::lease_lost;
    } else if (ack.has_next_offset() && !c.acknowledge().expired() &&
               (ack.next_offset() < held->second.next ||
                ack.next_offset() + (is_failure(ack) ? 1 : 0) > id.end)) {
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
  const bool keeps_order = a.settings.order() == v1::SubscriptionSettings::STREAM;
  for (const auto& [number, other] : a.leases) {
    if (other.stream == id && (keeps_order || (other.next < end && first < other.end)))
      violate(a, id, first, fmt::format("is leased while offset {} is leased", other.next));
  }
  auto& records = a.open[id];
  if (keeps_order && !records.empty() && records.begin()->first < first)
    violate(a, id, first, fmt::format("is leased before offset {}", records.begin()->first));
  for (std::uint64_t offset = std::max(first, stream->lowest); offset < end; ++offset) {
    const auto found = records.find(offset);
    if (found == records.end()) return violate(a, id, offset, "is leased after it was finished");
    open_record& record = found->second;
    if (record.parked) violate(a, id, offset, "is leased while it is parked");
    if (dying && !record.used_up) violate(a, id, offset, "is given up with attempts left");
    if (dying) continue;
    record = {.deliveries = record.deliveries + 1};
    if (offset == first && (given.attempt() == 0 || given.attempt() > record.deliveries))
      violate(a, id, offset, fmt::format("has not had {} attempts", given.attempt()));
  }
  a.leased_to = std::max(a.leased_to, stream->records[end - 1].position + 1);
  const std::uint64_t lease_ms = dying ? actors::subscription::k_dying_ms : a.settings.lease_ms();
  a.leases[given.lease()] = {id, first, end, time_ms_ + lease_ms, dying};
  if (!dying) undelivered_[given.lease()] = given;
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
    if (held) end_lease(a, acks.acks(i), acks.expired());
    if (const auto kept = a.leases.find(lease_of(acks.acks(i)).lease); kept != a.leases.end())
      kept->second.unseen = acks.unseen() && state_.rules() >= proto::k_cluster_version_settings;
    counts_.lost_acks += !held;
  }
}

void delivery_checker::end_lease(account& a, const v1::Ack& ack, bool expired) {
  const proto::lease_id id = lease_of(ack);
  held_lease lease = a.leases.extract(id.lease).mapped();
  if (expired) {
    if (ack.next_offset() > model_.find(lease.stream)->lowest)
      violate(a, lease.stream, ack.next_offset() - 1, "counts as expired, but is retained");
    return;
  }
  if (lease.dying) return ack.action() == v1::Ack::DONE ? end_dying(a, lease) : void();
  const bool done = ack.action() == v1::Ack::DONE;
  const std::uint64_t next = ack.has_next_offset() ? ack.next_offset() : done ? id.end : lease.next;
  auto& records = a.open[lease.stream];
  records.erase(records.lower_bound(lease.next), records.lower_bound(next));
  a.done += next - lease.next;
  counts_.done += next - lease.next;
  lease.next = next;
  if (done || next == id.end) {
    for (auto it = records.lower_bound(next); it != records.lower_bound(lease.end); ++it)
      --it->second.deliveries;
  } else if (ack.action() == v1::Ack::EXTEND) {
    lease.due_ms = time_ms_ + (ack.has_lease_ms() ? ack.lease_ms() : a.settings.lease_ms());
    a.leases[id.lease] = lease;
  } else {
    const bool gives_up = ack.action() == v1::Ack::DEAD;
    blame(a, lease, gives_up || ack.has_next_offset() || next + 1 == id.end, gives_up);
  }
}

// This finishes the record, and a finished record gets no lease. So it has one dead letter.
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
  if (!right) violate(a, lease.stream, lease.next, "is dead without its dead letter");
  a.open[lease.stream].erase(lease.next);
  ++a.dead;
  ++counts_.dead_letters;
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
    const held_lease& lease = held.second;
    if (lease.due_ms > time_ms_ || !(lease.dying || ends_leases)) return false;
    if (lease.unseen) {
      auto& records = a.open[lease.stream];
      for (auto it = records.lower_bound(lease.next); it != records.lower_bound(lease.end); ++it)
        --it->second.deliveries;
    } else if (!lease.dying) {
      blame(a, lease, lease.next + 1 == lease.end, false);
    }
    ++counts_.timeouts;
    return true;
  });
}

}  // namespace cairn::sim
