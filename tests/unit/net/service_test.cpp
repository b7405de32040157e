// The service and the output budget, without a protocol.
#include "net/loop/unsent_output.hpp"
#include "net/records/record_cache.hpp"
#include "net/service/follower.hpp"
#include "proto/record_codec.hpp"
#include "tests/support/fake_backend.hpp"

#include <doctest/doctest.h>
#include <semaphore>

namespace cairn::testing {
namespace {

/// The least that a protocol must add to a request, on a thread that polls by hand.
struct plain_request final : net::request {
  explicit plain_request(net::client_service& home) : request(home, "test") { stream = "default"; }
  void fail(const net::failure& what) override { failed = what; }
  [[nodiscard]] net::steady_time write_deadline() const override {
    return std::chrono::steady_clock::now() + std::chrono::minutes(1);
  }
  net::failure failed{errc::none};
};

struct service_fixture {
  /// Runs completions until the request has its answer.
  void settle() {
    service.flush();
    while (asking.pending()) {
      REQUIRE(woken.try_acquire_for(std::chrono::seconds(20)));
      service.poll();
    }
  }

  std::counting_semaphore<> woken{0};
  fake_backend node;
  net::service_config config;
  net::client_usage usage{config.limits};
  net::client_service service{config, usage, node, [this] { woken.release(); }};
  plain_request asking{service};
};

TEST_CASE("request: a write that is given up is never reported as rejected") {
  service_fixture f;
  f.node.hold();
  f.asking.outcome = net::write_outcome::rejected;
  proto::command append{.stream = "default", .what = proto::op::append{}};
  bool answered = false;
  f.asking.write({&append, 1}, [&](const net::append_receipt&) { answered = true; });
  CHECK(f.asking.overdue().may_be_stored());
  f.asking.cancel();
  CHECK(f.asking.outcome == net::write_outcome::unknown);
  CHECK(f.asking.deadline == net::steady_time::max());
  f.service.poll();
  CHECK(!answered);
}

TEST_CASE("request: a read that is given up leaves a write rejected") {
  service_fixture f;
  f.node.hold();
  f.asking.outcome = net::write_outcome::rejected;
  f.asking.read(records_query{"default"}, [](const records_reply&) {});
  f.asking.cancel();
  CHECK(f.asking.outcome == net::write_outcome::rejected);
}

TEST_CASE("request: a failure of the node names the stream, and says when to retry") {
  service_fixture f;
  f.node.fail_reads(net::failure{errc::unavailable, "no leader"});
  f.asking.read(records_query{"default"}, [](const records_reply&) { FAIL("no records"); });
  f.settle();
  std::string facts;
  f.asking.failed.for_each_fact([&](std::string_view name, const auto& value) {
    facts += fmt::format("{}={} ", name, value);
  });
  CHECK(facts == "stream=default retry_after_ms=1000 ");
}

TEST_CASE("record_cache: a stalled reader's text does not bring a compacted record back") {
  proto::batch_encoder batch;
  for (const std::string_view value : {"a", "b", "c", "d"})
    batch.append(as_byte_span(value), proto::value_kind::text);
  records_reply page{.stream_id = 1, .searched_to = record_offset(6)};
  page.frames.push_back({{}, 4, 0, {}, {}, batch.finish().payload});
  net::record_cache cache(k_mib_bytes);
  const auto text_of_page = [&] { return *cache.add(net::read_format::bytes, page, 10, {}); };
  const auto stalled = text_of_page();
  CHECK((text_of_page() == stalled));
  const auto is_odd = [](std::uint64_t i, const proto::record_view&) { return i % 2 == 1; };
  REQUIRE(proto::remove_records(page.frames[0].payload, is_odd).ok());
  page.compact_to = page.searched_to;
  const auto fresh = text_of_page();
  CHECK(fresh->text == "ac");
  CHECK(fresh->after(record_offset(0)).value() == 2);
  CHECK(fresh->after(record_offset(2)).value() == 6);
  CHECK(!fresh->has(record_offset(3)));
}

TEST_CASE("follower: later pages continue at its place, and ask the leader no more") {
  service_fixture f;
  f.node.append_json({"1", "2", "3"});
  net::follower pages(f.asking, {.what = records_query{"default"}, .linearizable = true});
  const auto next_page = [&] {
    pages.ask(10, 1024, {}, [](const net::outcome<records_reply>& page) {
      CHECK(std::holds_alternative<records_reply>(page));
    });
    f.settle();
    return f.node.last_read();
  };
  CHECK(!pages.asked_at());
  CHECK(next_page().linearizable);
  CHECK(pages.next() == record_offset(0));
  CHECK(pages.end() == record_offset(3));
  pages.advance(record_offset(2));
  auto second = next_page();
  CHECK(!second.linearizable);
  CHECK(second.page()->start == read_start(record_offset(2)));
}

struct output_holder final : net::unsent_output::holder {
  explicit output_holder(net::unsent_output& shared) : budget(shared) {}
  void evict() override {
    evicted = true;
    budget.update(*this, 0, false);
  }
  net::unsent_output& budget;
  bool evicted = false;
};

TEST_CASE("unsent output: the subject that holds most loses a client") {
  net::unsent_output budget({.unsent_bytes = 100}, 1);
  output_holder modest(budget);
  output_holder first(budget);
  output_holder second(budget);
  modest.held_for = 1;
  first.held_for = second.held_for = 2;
  budget.update(modest, 45, false);
  budget.update(first, 30, false);
  budget.update(second, 30, false);
  budget.enforce();
  CHECK(first.evicted);
  CHECK(!second.evicted);
  CHECK(!modest.evicted);
}

TEST_CASE("request memory: answers leave room for appends and other subjects, and are given back") {
  const net::client_usage usage({.max_held_bytes = 100 * k_mib_bytes});
  auto greedy = std::make_shared<net::request_memory>(usage, subject_id{1});
  while (greedy->grow(k_mib_bytes)) {
  }
  CHECK(net::request_memory(usage, 1).hold(16 * k_mib_bytes));
  while (greedy->hold(k_mib_bytes)) {
  }
  CHECK(net::request_memory(usage, 2).grow(4 * k_mib_bytes));
  auto answer = counted_in(greedy, std::make_shared<int>());
  greedy.reset();
  CHECK(usage.request_bytes.used() == 90 * k_mib_bytes);
  answer.reset();
  CHECK(usage.request_bytes.used() == 0);
}

TEST_CASE("unsent output: the longest stalled client goes first, and the last one stays") {
  net::gateway_limits limits;
  limits.unsent_bytes = 100;
  net::unsent_output budget(limits, 1);
  output_holder reading(budget);
  output_holder stalled(budget);
  output_holder large(budget);
  budget.update(reading, 40, false);
  budget.update(stalled, 40, false);
  budget.update(reading, 30, true);
  budget.update(large, 40, false);
  budget.enforce();
  CHECK(stalled.evicted);
  CHECK(!reading.evicted);
  budget.update(large, 500, true);
  budget.enforce();
  CHECK(reading.evicted);
  CHECK(!large.evicted);
}

}  // namespace
}  // namespace cairn::testing
