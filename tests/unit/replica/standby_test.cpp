// What a leader sends to a standby, and what it says of its lag.
#include "actors/replica/lag_meter.hpp"
#include "actors/replica/standby_batches.hpp"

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
