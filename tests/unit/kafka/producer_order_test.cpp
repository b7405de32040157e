#include "net/kafka/producer_order.hpp"

#include <doctest/doctest.h>

namespace cairn::net::kafka {
namespace {

struct ordered_producer {
  /// A batch of ten records.
  producer_order::ticket send(std::int32_t sequence) {
    return order.begin("t", {7, 0, sequence}, 10);
  }
  error_code told(const producer_order::ticket& of, error_code result) {
    return order.end(of, {result}).code;
  }
  /// The log has wanted the number `expected`.
  error_code told_of_gap(const producer_order::ticket& of, std::uint64_t expected) {
    return order.end(of, {error_code::out_of_order_sequence}, expected).code;
  }

  producer_order order;
};

constexpr error_code k_gap = error_code::out_of_order_sequence;

TEST_CASE("producer_order: batches behind a refused one start nothing, and are retried") {
  ordered_producer p;
  const auto first = p.send(0);
  const auto second = p.send(10);
  CHECK_FALSE(first.continues);
  CHECK(second.continues);
  CHECK(p.told(first, error_code::not_leader) == error_code::not_leader);
  CHECK(p.told(second, k_gap) == error_code::not_leader);
  const auto late = p.send(20);
  CHECK(late.continues);
  CHECK(p.told(late, k_gap) == error_code::not_leader);

  const auto first_again = p.send(0);
  const auto second_again = p.send(10);
  CHECK_FALSE(first_again.continues);
  CHECK(second_again.continues);
  CHECK(p.told(first_again, error_code::none) == error_code::none);
  CHECK(p.told(second_again, error_code::none) == error_code::none);
  CHECK_FALSE(p.send(20).continues);
}

TEST_CASE("producer_order: a batch that overtakes its predecessor is retried, also at the wrap") {
  ordered_producer p;
  const auto first = p.send(std::numeric_limits<std::int32_t>::max() - 4);
  CHECK(p.told(p.send(5), k_gap) == error_code::not_enough_replicas);
  CHECK(p.told(first, error_code::none) == error_code::none);
}

TEST_CASE("producer_order: a gap that no retry will fill is reported") {
  ordered_producer p;
  SUBCASE("the client has skipped numbers") {
    CHECK(p.told(p.send(0), error_code::none) == error_code::none);
    CHECK(p.told(p.send(11), k_gap) == k_gap);
  }
  SUBCASE("the batch before is refused for good") {
    CHECK(p.told(p.send(0), error_code::message_too_large) == error_code::message_too_large);
    CHECK(p.told(p.send(10), k_gap) == k_gap);
  }
}

TEST_CASE("producer_order: a batch skips a failed one only when it comes again, and alone") {
  ordered_producer p;
  static_cast<void>(p.told(p.send(0), error_code::policy_violation));
  const auto second = p.send(10);
  const auto third = p.send(20);
  CHECK_FALSE(second.skips);
  CHECK(is_passing(p.told_of_gap(second, 0)));
  SUBCASE("another is in flight") {
    CHECK_FALSE(p.send(10).skips);
  }
  SUBCASE("the failed one has come again") {
    CHECK(is_passing(p.told_of_gap(third, 0)));
    static_cast<void>(p.told(p.send(0), error_code::not_leader));
    CHECK_FALSE(p.send(10).skips);
  }
  SUBCASE("the client has given it up") {
    CHECK(is_passing(p.told_of_gap(third, 0)));
    const auto again = p.send(10);
    CHECK((again.skips && !again.continues));
    CHECK(p.told(again, error_code::timed_out) == error_code::timed_out);
    const auto last = p.send(10);
    CHECK(last.skips);
    CHECK(p.told(last, error_code::none) == error_code::none);
    CHECK_FALSE(p.send(20).skips);
  }
}

TEST_CASE(
    "producer_order: numbers that it has not seen fail are reported before they are skipped") {
  ordered_producer p;
  CHECK(p.told_of_gap(p.send(10), 5) == k_gap);
  CHECK(p.told_of_gap(p.send(20), 5) == k_gap);
  CHECK(is_passing(p.told_of_gap(p.send(30), 5)));
  const auto again = p.send(30);
  CHECK(again.skips);
  CHECK(p.told_of_gap(again, 5) == k_gap);  // an older cluster version
}

TEST_CASE("producer_order: a failure holds back no other stream, producer or epoch") {
  ordered_producer p;
  CHECK(p.told(p.send(0), error_code::timed_out) == error_code::timed_out);
  CHECK_FALSE(p.order.begin("t~1", {7, 0, 10}, 1).continues);
  CHECK_FALSE(p.order.begin("t", {8, 0, 10}, 1).continues);
  CHECK_FALSE(p.order.begin("t", {7, 1, 10}, 1).continues);
}

TEST_CASE("producer_order: only failures that are never retried make it overgrown") {
  ordered_producer p;
  for (std::int64_t id = 0; id <= 20'000; ++id)
    static_cast<void>(p.told(p.order.begin("t", {id, 0, 0}, 1), error_code::timed_out));
  CHECK(p.order.is_overgrown());
  CHECK(p.told(p.send(0), error_code::none) == error_code::none);
  CHECK_FALSE(p.order.is_overgrown());
}

}  // namespace
}  // namespace cairn::net::kafka
