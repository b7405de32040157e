#include "apps/sim/model/history_checker.hpp"

#include <doctest/doctest.h>

namespace cairn::testing {
namespace {

using namespace cairn::sim;

append_call ok(std::uint64_t invoked, std::uint64_t responded, std::uint64_t base,
               std::vector<std::uint64_t> values) {
  return {invoked, responded, append_fate::ok, std::move(values), base};
}
append_call unknown(std::uint64_t invoked, std::vector<std::uint64_t> values) {
  return {invoked, k_never, append_fate::unknown, std::move(values), 0};
}
append_call failed(std::uint64_t invoked, std::vector<std::uint64_t> values) {
  return {invoked, k_never, append_fate::failed, std::move(values), 0};
}

read_call read(std::uint64_t invoked, std::uint64_t responded, std::uint64_t from,
               const std::vector<std::uint64_t>& values) {
  read_call r;
  r.invoked = invoked;
  r.responded = responded;
  r.from = from;
  r.where = "node 1";
  for (const std::uint64_t value : values)
    r.records.push_back({from + r.records.size(), value});
  return r;
}
read_call linearizable(std::uint64_t invoked, std::uint64_t responded, std::uint64_t from,
                       const std::vector<std::uint64_t>& values, std::uint64_t end) {
  read_call r = read(invoked, responded, from, values);
  r.end = end;
  r.linearizable = true;
  return r;
}
read_call at_the_end(const std::vector<std::uint64_t>& values) {
  read_call r = read(10'000'000, 10'000'001, 0, values);
  r.end = values.size();
  r.final = true;
  return r;
}

std::string rule(const history& h) {
  const auto found = find_violation(h);
  return found ? found->rule : "";
}

}  // namespace

TEST_CASE("history checker: a correct history is accepted") {
  history h;
  h.appends = {ok(1, 5, 0, {10}), ok(2, 6, 1, {11, 12}), unknown(3, {13}), failed(4, {14})};
  h.reads = {linearizable(7, 8, 0, {10, 11, 12}, 3), read(7, 9, 1, {11}),
             linearizable(10, 12, 4, {}, 4), at_the_end({10, 11, 12, 13})};
  CHECK(rule(h) == "");
}

TEST_CASE("history checker: each rule has a history that breaks it alone") {
  history h;
  SUBCASE("two acknowledgements of one offset") {
    h.appends = {ok(1, 5, 0, {10}), ok(2, 6, 0, {11})};
    CHECK(rule(h) == "agreement");
  }
  SUBCASE("two reads that differ") {
    h.appends = {unknown(1, {10}), unknown(1, {11})};
    h.reads = {read(2, 3, 0, {10}), read(4, 5, 0, {11})};
    CHECK(rule(h) == "agreement");
  }
  SUBCASE("a value twice") {
    h.appends = {unknown(1, {10})};
    h.reads = {read(2, 3, 0, {10, 10})};
    CHECK(rule(h) == "duplicate");
  }
  SUBCASE("a value that nobody sent") {
    h.reads = {read(2, 3, 0, {10})};
    CHECK(rule(h) == "origin");
  }
  SUBCASE("a value that was reported as not done") {
    h.appends = {failed(1, {10})};
    h.reads = {read(2, 3, 0, {10})};
    CHECK(rule(h) == "origin");
  }
  SUBCASE("a gap in a read") {
    h.appends = {unknown(1, {10}), unknown(1, {11})};
    h.reads = {read(2, 3, 0, {10, 11})};
    h.reads[0].records[1].offset = 2;
    CHECK(rule(h) == "density");
  }
  SUBCASE("half of a batch, with something else in the other half") {
    h.appends = {ok(1, 9, 0, {10}), unknown(1, {11, 12}), ok(1, 9, 2, {13})};
    h.reads = {read(2, 3, 1, {11})};
    CHECK(rule(h) == "batch");
  }
  SUBCASE("an end within a batch") {
    h.appends = {ok(1, 5, 0, {10, 11})};
    h.reads = {linearizable(2, 3, 0, {10}, 1)};
    CHECK(rule(h) == "batch");
  }
  SUBCASE("records at or past the stated end") {
    h.appends = {ok(1, 5, 0, {10}), ok(1, 5, 1, {11})};
    h.reads = {linearizable(2, 3, 0, {10, 11}, 1)};
    CHECK(rule(h) == "read past end");
  }
  SUBCASE("a node without an acknowledged record at the end") {
    h.appends = {ok(1, 5, 0, {10}), ok(1, 5, 1, {11})};
    h.reads = {at_the_end({10, 11}), at_the_end({10})};
    CHECK(rule(h) == "final read");
  }
  SUBCASE("an offset that was stated, and that no append can have filled") {
    h.appends = {ok(1, 5, 0, {10}), unknown(9, {11})};
    h.reads = {linearizable(6, 7, 2, {}, 2)};
    CHECK(rule(h) == "hole");
  }
  SUBCASE("a length beyond all that was ever sent") {
    h.appends = {ok(1, 5, 0, {10})};
    h.reads = {linearizable(6, 7, 0, {10}, k_never)};
    CHECK(rule(h) == "hole");
  }
  SUBCASE("sent after the other was acknowledged, stored before it") {
    h.appends = {ok(1, 2, 1, {10}), ok(3, 4, 0, {11})};
    CHECK(rule(h) == "order inversion");
  }
  SUBCASE("an acknowledged record that a later read does not count") {
    h.appends = {ok(1, 2, 0, {10})};
    h.reads = {linearizable(3, 4, 0, {}, 0)};
    CHECK(rule(h) == "stale read");
  }
  SUBCASE("a read that sees less than one that ended before it began") {
    h.appends = {unknown(1, {10})};
    h.reads = {linearizable(2, 3, 0, {10}, 1), linearizable(4, 5, 0, {}, 0)};
    CHECK(rule(h) == "non-monotonic reads");
  }
  SUBCASE("a record that was seen before it was sent") {
    h.appends = {ok(4, 5, 0, {10})};
    h.reads = {read(1, 2, 0, {10})};
    CHECK(rule(h) == "read from the future");
  }
}

TEST_CASE("history checker: only a linearizable read must not be stale") {
  history h;
  h.appends = {ok(1, 2, 0, {10}), ok(3, 4, 1, {11})};
  h.reads = {read(5, 6, 0, {10})};
  h.reads[0].end = 1;
  CHECK(rule(h) == "");
  h.reads[0].linearizable = true;
  CHECK(rule(h) == "stale read");
}

TEST_CASE("history checker: a trimmed log is checked from its lowest offset") {
  history h;
  h.appends = {ok(1, 2, 0, {10}), ok(3, 4, 1, {11}), unknown(3, {12}), ok(5, 6, 3, {13})};
  h.reads = {at_the_end({})};
  h.reads[0].from = 3;
  h.reads[0].records = {{3, 13}};
  h.reads[0].end = 4;
  CHECK(rule(h) == "");
  // Nothing is left that could have been at offset 2.
  h.appends[2].fate = append_fate::failed;
  CHECK(rule(h) == "hole");
}

}  // namespace cairn::testing
