// An applied state with subscriptions, for tests.
#pragma once

#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/subscriptions/log_access.hpp"
#include "tests/unit/streams/checked_state.hpp"

namespace cairn::testing {

using actors::ack_of;

/// The settings of a subscription to all streams with the prefix "s".
[[nodiscard]] inline v1::SubscriptionSettings to_prefix_s(
    v1::SubscriptionSettings::Order order = v1::SubscriptionSettings::STREAM) {
  v1::SubscriptionSettings settings;
  settings.set_prefix("s");
  settings.set_order(order);
  return settings;
}

[[nodiscard]] inline v1::ConsumerCommand creation_of(const std::string& name,
                                                     const v1::SubscriptionSettings& settings) {
  v1::ConsumerCommand c = proto::command_for({name});
  *c.mutable_create()->mutable_settings() = settings;
  return c;
}

[[nodiscard]] inline v1::ConsumerCommand acks_of(const std::vector<v1::Ack>& acks) {
  v1::ConsumerCommand c = proto::command_for({"sub"});
  for (const v1::Ack& ack : acks)
    *c.mutable_acknowledge()->add_acks() = ack;
  return c;
}

[[nodiscard]] inline v1::Ack ack_at(const v1::Grant& grant, v1::Ack::Action action,
                                    std::uint64_t next_offset) {
  v1::Ack ack = ack_of(grant, action);
  ack.set_next_offset(next_offset);
  return ack;
}

/// An append of one byte for each record.
[[nodiscard]] inline proto::command records_for(std::string_view stream, std::uint32_t count) {
  static const std::string bytes(2 * proto::k_ranges_max, 'x');
  return append_of(std::string_view(bytes).substr(0, count), stream, count);
}

/// Has the subscription "sub".
struct subscribed_state : checked_state {
  explicit subscribed_state(const v1::SubscriptionSettings& settings = to_prefix_s()) {
    apply({log_index(1), term, raft::entry_kind::control, 0, 0, record_offset(0), now_ms,
           actors::encode_control({.begin = {}, .rules = proto::k_cluster_version_consumers})});
    run(creation_of("sub", settings));
  }

  append_outcome send(const v1::ConsumerCommand& c, subject_id who = k_no_subject) {
    const std::string body = c.SerializeAsString();
    return (*this)({.what = proto::op::consumer{body}, .subject = who});
  }
  /// It must succeed.
  v1::ConsumerAnswer run(const v1::ConsumerCommand& c) {
    const append_outcome outcome = send(c);
    REQUIRE_MESSAGE(outcome.code == errc::none, outcome.detail);
    return actors::answer_of(outcome);
  }

  /// Appends records, and advances over them.
  void add(std::string_view stream, std::uint32_t count) {
    const append_outcome stored = (*this)(records_for(stream, count));
    v1::ConsumerCommand c = proto::command_for({"sub"});
    c.mutable_advance()->set_from(sub().position());
    c.mutable_advance()->set_to(plain.applied().next_position.value());
    v1::Advance::Records& records = *c.mutable_advance()->add_records();
    records.set_stream_id(plain.find(stream)->id);
    records.set_offset(stored.offset.value());
    records.set_count(count);
    run(c);
  }

  std::vector<v1::Grant> lease(std::uint32_t leases, std::uint32_t records) {
    v1::ConsumerCommand c = proto::command_for({"sub"});
    c.mutable_lease()->set_leases(leases);
    c.mutable_lease()->set_records(records);
    const v1::ConsumerAnswer answer = run(c);
    return {answer.leases().begin(), answer.leases().end()};
  }
  v1::Grant lease_one(std::uint32_t records = 100) { return lease(1, records).at(0); }
  v1::ConsumerAnswer ack(const v1::Ack& ack) { return run(acks_of({ack})); }

  /// Lets time pass, and ends what is due.
  v1::ConsumerAnswer pass_ms(unix_ms ms, bool ends_leases = true) {
    now_ms += ms;
    v1::ConsumerCommand c = proto::command_for({"sub"});
    c.mutable_tick()->set_ends_leases(ends_leases);
    return run(c);
  }
  void trim(std::string_view stream, std::uint64_t before) {
    REQUIRE((*this)({.stream = stream, .what = proto::op::trim{before}}).code == errc::none);
  }

  [[nodiscard]] const actors::subscription& sub() const {
    return *loaded->subscriptions().find({"sub"});
  }
  [[nodiscard]] v1::Subscription about() const { return sub().describe(0); }
};

/// "s/1 4+2 #1": two records of s/1 from offset 4, at the first attempt.
[[nodiscard]] inline std::string shown(const v1::Grant& grant) {
  return fmt::format("{} {}+{} #{}", grant.stream(), grant.offset(), grant.count(),
                     grant.attempt());
}

[[nodiscard]] inline std::string shown(const std::vector<v1::Grant>& grants) {
  std::string text;
  for (const v1::Grant& grant : grants)
    text += (text.empty() ? "" : ", ") + shown(grant);
  return text;
}

}  // namespace cairn::testing
