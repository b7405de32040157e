// What a leader sends to a standby, what a recovery concludes from that, and the lag.
#include "actors/replica/lag_meter.hpp"
#include "actors/replica/promotion.hpp"
#include "actors/replica/standby_batches.hpp"
#include "actors/replica/survivor.hpp"
#include "tests/support/members.hpp"
#include "tests/unit/replica/trio.hpp"

#include <doctest/doctest.h>

namespace cairn::actors::standby_test {

constexpr raft::node_id k_voter{2};
constexpr raft::node_id k_far{4};
constexpr std::uint64_t k_second_ns = 1'000'000'000;

TEST_CASE("standby batches: only a standby's entries wait, and all arrive in their order") {
  standby_batches batches;
  batches.set_standbys({k_far});
  std::uint64_t now_ns = 1;
  std::uint64_t number = 0;
  const auto send = [&](raft::node_id to, auto body) {
    std::vector<raft::message> out{{raft::node_id(1), to, term_id(++number), std::move(body)}};
    batches.filter(out, term_id(number), log_index(1), now_ns);
    std::string passed;
    for (const raft::message& m : out)
      passed += std::to_string(m.term.value());
    return passed;
  };
  CHECK(send(k_far, raft::append_request{}) == "1");
  CHECK(send(k_far, raft::commit_notice{}).empty());
  CHECK(send(k_far, raft::append_request{}).empty());
  CHECK(send(k_voter, raft::append_request{}) == "4");
  CHECK(batches.due_ns({}) == now_ns + standby_batches::k_pause_ns);
  SUBCASE("the pause ends") {
    now_ns += standby_batches::k_pause_ns;
    CHECK(send(k_voter, raft::append_request{}) == "523");
  }
  SUBCASE("a heartbeat") {
    CHECK(send(k_far, raft::heartbeat_request{}) == "235");
  }
  SUBCASE("the batch is full") {
    raft::append_request large;
    large.entries.emplace_back().payload =
        shared_bytes::from(std::string(standby_batches::k_full_bytes, 'x'));
    CHECK(send(k_far, large) == "235");
  }
  SUBCASE("its clients wait") {
    batches.awaited_by(k_far, now_ns);
    CHECK(send(k_far, raft::append_request{}) == "235");
  }
  SUBCASE("it loses the flag") {
    batches.set_standbys({});
    CHECK(send(k_far, raft::append_request{}) == "235");
    CHECK(send(k_far, raft::append_request{}) == "6");
  }
  CHECK_FALSE(batches.due_ns({}).has_value());
}

TEST_CASE("standby batches: an entry waits for its commit, and then says that it is committed") {
  standby_batches batches;
  batches.set_standbys({k_far});
  std::uint64_t now_ns = 0;
  const auto pass = [&](std::uint64_t term, std::uint64_t commit, auto... bodies) {
    std::vector<raft::message> out{
        raft::message{raft::node_id(1), k_far, term_id(term), bodies}...};
    batches.filter(out, term_id(term), log_index(commit), now_ns += k_second_ns);
    return out;
  };
  const raft::append_request sixth{{log_index(5), term_id(1)}, {raft::entry{}}, log_index(5)};
  CHECK(pass(1, 5, sixth).empty());
  CHECK_FALSE(batches.due_ns({}).has_value());
  CHECK(pass(1, 5, raft::heartbeat_request{}).size() == 1);
  SUBCASE("it is committed") {
    CHECK(std::get<raft::append_request>(pass(1, 6).at(0).body).commit == log_index(6));
  }
  SUBCASE("another leader commits that index") {
    CHECK(pass(2, 6).empty());
  }
  SUBCASE("the standby catches up while nothing commits") {
    const auto only = [](const std::vector<raft::message>& out) {
      REQUIRE(out.size() == 1);
      return std::get<raft::append_request>(out[0].body);
    };
    const raft::append_request probe{{log_index(6), term_id(1)}, {}, log_index(5)};
    CHECK(only(pass(1, 5, probe)).prev == sixth.prev);
    raft::entry e;
    e.term = term_id(1);
    const raft::append_request again{{log_index(3), term_id(1)}, {e, e, e}, log_index(5)};
    CHECK(only(pass(1, 5, again)).entries.size() == 2);
    const raft::append_request rest = only(pass(1, 6));
    CHECK(rest.prev == sixth.prev);
    CHECK(rest.entries.size() == 1);
  }
  SUBCASE("the node loses the flag") {
    batches.set_standbys({});
    CHECK(std::get<raft::append_request>(pass(1, 5).at(0).body).commit == log_index(5));
  }
}

/// Three voters, and the learner k_far.
raft::configuration with_learner(bool is_standby,
                                 std::uint32_t version = proto::k_cluster_version_proofs) {
  raft::configuration members = testing::voters_of({1, 2, 3});
  members.learners = {k_far};
  proto::cluster_context context = *proto::decode_cluster_context(members.context.span());
  context.members.emplace_back(testing::member_of(k_far.value())).standby = is_standby;
  context.version = version;
  members.context = proto::encode(context);
  return members;
}

TEST_CASE("standby: it gets no uncommitted entry while its removal or promotion may still fail") {
  using action = raft::member_change::action;
  testing::replica_group group(4);
  group.isolate(k_far.value());
  testing::replica_host& leader = group.elect();
  group.heal(k_far.value());
  leader.it.change_membership(1, {{action::add_learner, k_far}}, with_learner(true).context);
  group.tick(8);
  const auto last_of = [](const testing::replica_host& host) {
    return host.it.core().log().last_index();
  };
  const testing::replica_host& standby = group[k_far.value()];
  const log_index committed = leader.it.core().commit_index();
  REQUIRE(last_of(standby) == committed);
  const auto hold_followers = [&](bool holds_writes) {
    for (std::uint64_t number = 1; number <= 3; ++number)
      group[number].hold_writes = holds_writes && number != group.number_of(leader);
  };
  hold_followers(true);
  leader.it.append(1, {testing::item_of(1)});
  group.tick();
  REQUIRE(last_of(leader) > committed);

  SUBCASE("it is removed") {
    leader.it.change_membership(2, {{action::remove, k_far}}, with_learner(true).context);
    group.tick();
    REQUIRE_FALSE(leader.it.members().contains(k_far));
    CHECK(last_of(standby) == committed);
  }
  SUBCASE("it loses the flag") {
    leader.it.change_membership(2, {}, with_learner(false).context);
    group.tick();
    REQUIRE(standbys_of(leader.it.members()).empty());
    CHECK(last_of(standby) == committed);

    hold_followers(false);
    group.tick(2);
    hold_followers(true);
    leader.it.append(1, {testing::item_of(2)});
    group.tick();
    CHECK(last_of(standby) > leader.it.core().commit_index());  // like any learner
  }
}

TEST_CASE("standby: a leader with an old commit index holds entries back, but not from a voter") {
  raft::config_history configs({log_index(1), testing::voters_of({1, 2, 3})});
  configs.append(log_index(3), with_learner(true));
  configs.append(log_index(7), with_learner(false));
  CHECK(raft::holds(standbys_since(configs, log_index(1)), k_far));
  CHECK(raft::holds(standbys_since(configs, log_index(6)), k_far));
  CHECK(standbys_since(configs, log_index(7)).empty());
  configs.append(log_index(9), testing::voters_of({1, 2, 3, 4}));
  CHECK(standbys_since(configs, log_index(1)).empty());
}

TEST_CASE("standby: its tail is trusted only if it has been a standby since its commit index") {
  const auto is_doubted = [](const raft::configuration& first, std::uint64_t changed_at,
                             const raft::configuration& second) {
    raft::boot_state boot;
    boot.start_config = first;
    boot.configs = {{log_index(changed_at), second}};
    boot.committed = log_index(5);
    boot.last = log_index(7);
    return has_doubtful_tail(boot, k_far);
  };
  const raft::configuration standby = with_learner(true);
  CHECK_FALSE(is_doubted(standby, 6, standby));
  for (const raft::configuration& other :
       {with_learner(false), with_learner(true, proto::k_cluster_version_breaks),
        testing::voters_of({1, 2, 3}), testing::voters_of({1, 2, 3, 4})}) {
    CHECK_FALSE(is_doubted(other, 5, standby));
    CHECK(is_doubted(other, 6, standby));
    CHECK(is_doubted(standby, 5, other));
    CHECK(is_doubted(standby, 6, other));
  }
}

TEST_CASE("lag meter: idle time is no lag, and a new leader does not start from zero") {
  lag_meter lags;
  lags.committed(log_index(10), k_second_ns);
  lags.link_changed(k_far, false);
  CHECK(lags.lag_ms(k_far, log_index(10), 100 * k_second_ns) == 0);
  lags.committed(log_index(11), 100 * k_second_ns);
  CHECK(lags.lag_ms(k_far, log_index(10), 102 * k_second_ns) == 2000);
  lags.leads_from(log_index(12));
  lags.committed(log_index(12), 200 * k_second_ns);
  CHECK(lags.lag_ms(k_far, {}, 201 * k_second_ns) == 101'000);
  CHECK(lags.lag_ms(k_voter, {}, 201 * k_second_ns) == 1000);
  lags.sends_old(k_far, log_index(5), 900'000, 201 * k_second_ns);
  CHECK(lags.lag_ms(k_far, log_index(4), 202 * k_second_ns) == 901'000);
  CHECK(lags.lag_ms(k_far, log_index(11), 202 * k_second_ns) == 2000);
}

TEST_CASE("lag meter: old ages stay within a few percent") {
  constexpr std::uint64_t k_count = 500'000;
  lag_meter lags;
  for (std::uint64_t i = 1; i <= k_count; ++i)
    lags.committed(log_index(i), i * k_second_ns);
  for (std::uint64_t age_s = 1; age_s < k_count; age_s *= 2) {
    const auto lag_ms = lags.lag_ms(k_far, log_index(k_count - age_s - 1), k_count * k_second_ns);
    CHECK(lag_ms >= age_s * 1000);
    CHECK(lag_ms <= age_s * 1050);
  }
}

}  // namespace cairn::actors::standby_test
