// A distant member: its say in rounds of compaction, and its copies.
#include "tests/unit/streams/stored_streams.hpp"

namespace cairn::testing::standby_test {

const raft::node_id k_near(1);
const raft::node_id k_far(2);
constexpr std::uint64_t k_second_ns = 1'000'000'000;

TEST_CASE("standby: it holds up only the end of a round, and not if that would stop writes") {
  for (const bool stands_by : {true, false}) {
    for (const bool by_aborts : {true, false}) {
      actors::round_ledger ledger;
      ledger.set_members(k_near, std::vector{k_near, k_far},
                         std::vector(stands_by ? 1U : 0U, k_far));
      actors::round_ledger::own_facts own{.report = {.passed = 2, .begun = 2}, .round = 2};
      const auto at = [&](std::uint64_t seconds) {
        ledger.hear(k_far,
                    {.works = true, .begun = 1, .needs_room = true, .ends_through = log_index(9)},
                    seconds * k_second_ns);
        static_cast<void>(ledger.update(own, seconds * k_second_ns));
        return ledger.progress();
      };
      CHECK(at(1).settled == (stands_by ? 2 : 0));
      CHECK(at(2).needs_room == !stands_by);
      CHECK(at(3).ends_through == log_index(stands_by ? 0 : 9));
      CHECK(at(4).passed_by.contains(k_far) == !stands_by);
      CHECK(at(4000).passed == 0);
      CHECK(at(4001).begun == 1);
      own.is_pressing = by_aborts;
      CHECK(at(4001).passed == 0);  // it still works
      (by_aborts ? own.is_critical : own.report.needs_room) = true;
      at(4002);
      CHECK(at(4003).passed == (stands_by ? 2 : 0));
      CHECK(at(4004).begun == (stands_by ? 2 : 1));
      CHECK(at(4005).standby_is_behind == stands_by);
    }
  }
}

TEST_CASE("standby: its memory limits nobody, and a voter's does while it can hold the state") {
  for (const bool stands_by : {true, false}) {
    actors::round_ledger ledger;
    ledger.set_members(k_near, std::vector{k_near, k_far}, std::vector(stands_by ? 1U : 0U, k_far));
    ledger.hear(k_far, {.state_bytes_max = 1000}, k_second_ns);
    const auto budget = [&](std::uint64_t state_bytes, std::uint64_t seconds) {
      static_cast<void>(ledger.update({.state_bytes = state_bytes}, seconds * k_second_ns));
      return ledger.progress().state_bytes_max;
    };
    CHECK(budget(1250, 2) == (stands_by ? 0 : 1000));
    CHECK(budget(2000, 3) == 0);
    CHECK(budget(500, 30) == (stands_by ? 0 : 1000));
    CHECK(budget(500, 100) == 0);
  }
}

TEST_CASE("standby: it is asked until it has applied the awaited entry") {
  actors::round_ledger ledger;
  ledger.set_members(k_near, std::vector{k_near, k_far}, std::vector{k_far});
  std::uint64_t now_ns = 0;
  const auto questions = [&](log_index awaited) {
    return ledger.update({.awaited = awaited}, now_ns += k_second_ns).size();
  };
  CHECK(questions({}) == 0);
  for (const log_index awaited : {log_index(5), log_index(9)}) {
    CHECK(questions(awaited) == 1);
    ledger.hear_answer(k_far, 0, raft::prior(awaited));
    CHECK(questions(awaited) == 1);
    ledger.hear_answer(k_far, 0, awaited);
    ledger.hear(k_far, {}, now_ns);
    CHECK(questions(awaited) == 0);
    CHECK(ledger.progress().applied_by.at(k_far) == awaited);
  }
}

TEST_CASE("standby: a copy takes several portions in a round trip, whatever becomes of them") {
  stored_streams leader;
  std::string all;
  for (char letter = 'a'; letter < 'u'; ++letter) {
    const std::string text(actors::k_portion_bytes, letter);
    leader.write(append_of(text, "kept"));
    all += text;
  }
  REQUIRE(leader.store->save().ok());

  // Returns the most answers to one request.
  const auto copy = [&](unix_ms round_trip_ms, const auto& disturb) {
    stored_streams far;
    far.store->set_members(k_near, {});
    far.store->catch_up(offer_of(leader));
    std::size_t most = 0;
    for (int turn = 0; turn < 1000 && !far.copied; ++turn) {
      const actors::stream_effects out = far.store->work();
      far.copied = out.copied && out.copied->done;
      far.env.advance_ms(round_trip_ms);
      for (const auto& [to, request] : out.messages) {
        REQUIRE(leader.store->receive(to, request.kind, request.head, request.body).ok());
        auto answers = leader.store->work().messages;
        most = std::max(most, answers.size());
        disturb(answers);
        for (const auto& [from, answer] : answers)
          REQUIRE(far.store->receive(from, answer.kind, answer.head, answer.body).ok());
      }
    }
    REQUIRE(far.copied);
    std::string got;
    for (std::uint64_t offset = 0; offset < 20; ++offset)
      got += far.read(offset, 1).as<records_reply>().frames.at(0).payload.text();
    CHECK((got == all));
    return most;
  };
  CHECK(copy(1, [](auto&) {}) == 1);
  CHECK(copy(100, [](auto&) {}) == actors::k_portions_max);
  CHECK(copy(1500, [](auto&) {}) == 1);
  // The first answer alone brings the next request, long before a timeout.
  std::vector<std::size_t> counts;
  copy(100, [&](auto& answers) {
    counts.push_back(answers.size());
    answers.resize(1);
  });
  CHECK(!std::ranges::search_n(counts, 2, actors::k_portions_max).empty());
  copy(100, [](auto& answers) { std::ranges::reverse(answers); });
  copy(100, [](auto& answers) { answers.insert(answers.begin(), answers.front()); });
  copy(100, [](auto& answers) {
    if (answers.size() > 2) answers.erase(answers.begin() + 1);
  });
}

}  // namespace cairn::testing::standby_test
