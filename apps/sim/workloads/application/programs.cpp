#include "apps/sim/workloads/application/programs.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/subscriptions/log_access.hpp"

#include <fmt/format.h>

namespace cairn::sim {
namespace {

const subscription_key k_site_subscription{"work"};
constexpr std::string_view k_site_group = "billing";

bool is_passing_error(errc code) {
  return code == errc::unavailable || code == errc::not_found;
}

/// Fails the site unless `has` is true for each live record.
void check_all_records(site& on, std::string_view who, std::span<const std::string> streams,
                       const std::function<bool(const site::record&)>& has) {
  for (const std::string& stream : streams) {
    for (const site::record& r : on.records_of(stream)) {
      if (!has(r)) on.fail(fmt::format("{} has skipped offset {} of '{}'", who, r.offset, stream));
    }
  }
}

}  // namespace

void site_writer::step(site& on) {
  const std::string& stream = on.any_stream();
  const auto count = static_cast<std::uint32_t>(1 + on.random.below(3));
  if (on.random.coin()) {
    proto::append_identity who = proto::identity_of_producer("p", 0, sequences_[stream]);
    who.batch = true;
    const append_outcome got = on.append({.stream = stream, .identity = who}, count);
    if (got.code == errc::none) sequences_[stream] += count;
    if (got.replayed || (got.code != errc::none && !is_passing_error(got.code)))
      on.fail(fmt::format("the Kafka producer of '{}' cannot go on: {}", stream, got.detail));
    return;
  }
  place& own = places_[stream];
  for (int attempt = 0; attempt < 2; ++attempt) {
    const append_outcome got = on.append(
        {.stream = stream, .expected = record_offset(own.next), .only_if = {own.stream_id}}, count);
    if (got.code == errc::expected_offset_missed) own = {got.stream_id, got.offset.value(), {}};
    if (got.code != errc::none) continue;
    for (const site::record& r : on.records_of(stream)) {
      if (r.offset + 1 == own.next && !own.last.empty() && r.value != own.last)
        on.fail(fmt::format("a condition on '{}' holds, though offset {} has changed", stream,
                            r.offset));
    }
    own = {got.stream_id, own.next + count, std::to_string(on.last_value)};
    return;
  }
}

void site_reader::step(site& on) {
  const std::string& stream = on.any_stream();
  place& own = places_[stream];
  const read_start start = own.next ? read_start(record_offset(*own.next)) : start_earliest{};
  const actors::read_outcome got = on.read({records_query{stream, own.stream_id, {start, 8}}});
  if (got.code == errc::rolled_back) {
    on.counts.add("application", "rolled back");
    own.next = got.resume.offset.value_or(record_offset{}).value();
    own.stream_id = got.resume.stream_id;
    own.seen.erase(own.seen.lower_bound(*own.next), own.seen.end());
  } else if (got.code == errc::offset_trimmed) {
    own.next.reset();
  } else if (got.code == errc::stream_deleted || got.code == errc::not_found) {
    own = {};
  } else if (got.code == errc::none) {
    for (const site::record& r : on.records_of(stream)) {
      if (own.seen.contains(r.offset) && own.seen.at(r.offset) != r.value)
        on.fail(fmt::format("a reader of '{}' goes on, though offset {} has changed", stream,
                            r.offset));
    }
    const auto& page = got.as<records_reply>();
    for (const site::record& r : site::records_in(page, stream))
      own.seen[r.offset] = r.value;
    own.stream_id = page.stream_id;
    own.next = page.searched_to.value();
  } else if (got.code != errc::unavailable) {
    on.fail(fmt::format("a reader of '{}' cannot go on: {}", stream, got.detail));
  }
}

bool site_projection::step(site& on) {
  const actors::read_outcome got = on.read({log_query{"", {record_offset(position_), 12}}});
  if (got.code == errc::rolled_back && got.resume.position) {
    on.counts.add("application", "rolled back");
    revert_from(position_ = got.resume.position->value());
    return true;
  }
  if (got.code != errc::none) {
    on.fail("the projection cannot go on: " + got.detail);
    return false;
  }
  const auto& page = got.as<records_reply>();
  std::ranges::move(site::records_in(page), std::back_inserter(applied_));
  return std::exchange(position_, page.searched_to.value()) != page.searched_to.value();
}

void site_projection::revert_from(std::uint64_t position) {
  std::erase_if(applied_, [&](const site::record& r) { return r.position >= position; });
}

void site_projection::move(std::uint64_t end, std::uint64_t position,
                           const std::set<std::string>& deleted) {
  revert_from(end);
  std::erase_if(applied_, [&](const site::record& r) { return deleted.contains(r.stream); });
  for (site::record& r : applied_)
    r.position = 0;
  position_ = position;
}

void site_projection::check(site& on) {
  while (step(on)) {
  }
  std::map<std::string, std::map<std::uint64_t, std::string>> built;
  for (const site::record& r : applied_) {
    if (r.deletes) built.erase(r.stream);
    if (!r.value.empty() && !built[r.stream].emplace(r.offset, r.value).second)
      on.fail(fmt::format("the projection has got offset {} of '{}' twice", r.offset, r.stream));
  }
  check_all_records(on, "the projection", k_site_streams, [&](const site::record& r) {
    const auto found = built[r.stream].extract(r.offset);
    return found && found.mapped() == r.value;
  });
  for (const auto& [stream, rest] : built) {
    if (!rest.empty()) on.fail(fmt::format("the projection keeps lost records of '{}'", stream));
  }
}

site_worker::site_worker(site& on) {
  v1::ConsumerCommand c = proto::command_for(k_site_subscription);
  v1::SubscriptionSettings& settings = *c.mutable_create()->mutable_settings();
  settings.set_prefix("");
  settings.set_order(on.random.coin() ? v1::SubscriptionSettings::STREAM
                                      : v1::SubscriptionSettings::NONE);
  settings.set_lease_ms(proto::k_lease_ms_min);
  settings.set_max_attempts(proto::k_attempts_max);
  if (const append_outcome got = on.send(c); got.code != errc::none) on.fail(got.detail);
}

bool site_worker::step(site& on) {
  if (!held_.empty() && (held_.size() > 2 || on.random.coin()))
    finish(on, on.random.below(held_.size()));
  const actors::read_outcome found = on.read({work_query{k_site_subscription}});
  if (found.code != errc::none) return false;  // it is being restored
  const v1::ConsumerReply::Work& work = found.as<consumers_reply>().consumers->work();
  v1::ConsumerCommand c = proto::command_for(k_site_subscription);
  *c.mutable_advance() = work.advance();
  if (work.has_advance()) on.send(c);
  c.mutable_lease()->set_leases(1);
  c.mutable_lease()->set_records(4);
  const v1::ConsumerAnswer answer = actors::answer_of(on.send(c));
  for (const v1::Grant& grant : answer.leases())
    take(on, grant);
  return work.has_advance() || !answer.leases().empty();
}

void site_worker::take(site& on, const v1::Grant& grant) {
  const actors::read_outcome got = on.read(actors::read_of(grant, k_mib_bytes, false));
  if (got.code != errc::none) return on.fail("cannot read a lease: " + got.detail);
  held_lease& lease = held_.emplace_back(held_lease{grant, {}});
  const std::uint64_t id = grant.shown_id() != 0 ? grant.shown_id() : grant.stream_id();
  for (const site::record& r : site::records_in(got.as<records_reply>(), grant.stream())) {
    if (r.offset >= grant.offset() + grant.count()) break;
    lease.values.push_back(r.value);
    if (by_key_.emplace(std::tuple(r.stream, id, r.offset), r.value).first->second != r.value)
      on.fail(fmt::format("offset {} of '{}' has the key of a lost record", r.offset, r.stream));
    if (on.told.finished.contains(r.value) && !may_repeat.contains(r.value))
      on.fail(fmt::format("the finished offset {} of '{}' comes again", r.offset, r.stream));
  }
  lease.grant.set_count(static_cast<std::uint32_t>(lease.values.size()));
}

void site_worker::finish(site& on, std::size_t number) {
  const held_lease lease = held_.at(number);
  held_.erase(held_.begin() + static_cast<std::ptrdiff_t>(number));
  v1::ConsumerCommand c = proto::command_for(k_site_subscription);
  *c.mutable_acknowledge()->add_acks() = actors::ack_of(lease.grant, v1::Ack::DONE);
  const append_outcome got = on.send(c);
  if (got.code == errc::none && actors::answer_of(got).lost().empty())
    on.told.finished.insert(lease.values.begin(), lease.values.end());
}

void site_worker::check(site& on) {
  on.node->rest(2 * proto::k_lease_ms_min);  // a recovery may have brought back old leases
  v1::ConsumerCommand c = proto::command_for(k_site_subscription);
  c.mutable_tick()->set_ends_leases(true);
  on.send(c);
  while (on.failure.empty() && (step(on) || !held_.empty())) {
  }
  check_all_records(on, "the worker", k_site_streams,
                    [&](const site::record& r) { return on.told.finished.contains(r.value); });
}

bool site_consumer::is_member(const site& on) const {
  return on.node->store().streams()->with_table<actors::group_table>([this](const auto& groups) {
    const auto* const group = groups.find(k_site_group);
    return group != nullptr && !group->is_empty() && group->row.expelled().empty() &&
           group->row.generation().members(0).id() == member_;
  });
}

void site_consumer::join(site& on) {
  offsets_.clear();
  generation_ += 2;  // a recovery takes one number
  member_ = std::to_string(generation_);
  v1::KafkaCommand c;
  c.mutable_store()->set_group(std::string(k_site_group));
  v1::Generation& generation = *c.mutable_store()->mutable_generation();
  generation.set_number(generation_);
  generation.add_members()->set_id(member_);
  generation.mutable_members(0)->set_assignment(std::string{0, 6} + "orders");
  on.send(c);
}

void site_consumer::heartbeat(site& on) {
  if (!is_member(on)) join(on);
  for (const std::string& stream : std::span(k_site_streams).first(3)) {
    if (!offsets_.contains(stream)) fetch(on, stream);
    commit(on, stream);
  }
}

bool site_consumer::step(site& on) {
  if (!is_member(on)) join(on);
  const std::string& stream = k_site_streams.at(on.random.below(3));
  const bool has_got = fetch(on, stream);
  if (on.random.coin()) commit(on, stream);
  return has_got;
}

bool site_consumer::fetch(site& on, const std::string& stream) {
  const auto partition = on.node->store().streams()->topic_of(stream);
  if (!partition || partition->is_unfinished) return false;
  if (!offsets_.contains(stream)) {
    const actors::read_outcome got =
        on.read({cursors_query{stream, proto::cursor_of_group(k_site_group)}});
    offsets_[stream] =
        got.code == errc::none ? got.as<cursors_reply>().cursors.at(0).offset.value() : 0;
    return true;
  }
  std::uint64_t& offset = offsets_.at(stream);
  const actors::read_outcome got = on.read({records_query{stream, 0, {record_offset(offset), 6}}});
  if (got.code != errc::none) {  // out of range
    offset = got.bounds.lowest.value();
    return true;
  }
  const auto& page = got.as<records_reply>();
  for (const site::record& r : site::records_in(page, stream))
    seen_.insert(r.value);
  offset = page.searched_to.value();
  return !page.frames.empty();
}

void site_consumer::commit(site& on, const std::string& stream) {
  if (!offsets_.contains(stream)) return;
  v1::KafkaCommand c;
  v1::KafkaCommand::Commit& commit = *c.mutable_commit();
  commit.set_group(std::string(k_site_group));
  commit.set_generation(generation_);
  commit.set_member(member_);
  commit.add_offsets()->set_stream(stream);
  commit.mutable_offsets(0)->set_offset(static_cast<std::int64_t>(offsets_.at(stream)));
  on.send(c);
}

void site_consumer::check(site& on) {
  const auto partitions = std::span(k_site_streams).first(3);
  heartbeat(on);
  for (const std::string& stream : partitions) {
    while (fetch(on, stream)) {
    }
  }
  check_all_records(on, "the Kafka consumer", partitions,
                    [this](const site::record& r) { return seen_.contains(r.value); });
}

}  // namespace cairn::sim
