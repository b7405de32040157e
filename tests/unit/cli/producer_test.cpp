#include "net/client/producer.hpp"

#include "tests/unit/cli/fake_node.hpp"

#include <doctest/doctest.h>
#include <future>
#include <numeric>

using namespace cairn;
using cairn::testing::append_fault;
using cairn::testing::fake_node;

namespace {

constexpr std::chrono::hours k_for_ever{1};

std::unique_ptr<net::producer> producer_at(const fake_node& node, net::producer_options options) {
  return *net::producer::open({.servers = node.url(), .first_pause = {}}, std::move(options));
}

}  // namespace

TEST_CASE("producer: batches by count, and tells each record its offset despite lost answers") {
  fake_node node;
  node.add_fault(append_fault::drop_after);
  node.add_fault(append_fault::busy);
  std::vector<std::uint64_t> offsets;
  const auto writer = producer_at(node, {.batch_records = 10, .linger = k_for_ever});
  for (int i = 0; i < 25; ++i)
    CHECK(writer->send({std::to_string(i)}, [&](const auto& at) { offsets.push_back(*at); }).ok());
  CHECK(writer->flush().ok());
  std::vector<std::uint64_t> expected(25);
  std::iota(expected.begin(), expected.end(), 0);
  CHECK(offsets == expected);
  CHECK(node.values().size() == 25);
  CHECK(node.append_count() == 3 + 2);
}

TEST_CASE("producer: a batch leaves when it is large, when it is due, and at the end") {
  fake_node node;
  CHECK(*producer_at(node, {.batch_bytes = 5, .linger = k_for_ever})->append({"0"}) == 0);
  CHECK(*producer_at(node, {.linger = std::chrono::milliseconds(5)})->append({"1"}) == 1);
  CHECK(producer_at(node, {.linger = k_for_ever})->send({"2"}).ok());
  CHECK(node.values().size() == 3);
}

TEST_CASE("producer: threads that share it get the offsets of their own records") {
  fake_node node;
  const auto writer = producer_at(node, {.queue_bytes = 100});
  std::vector<std::future<std::uint64_t>> offsets;
  for (int i = 0; i < 16; ++i)
    offsets.push_back(
        std::async(std::launch::async, [&, i] { return *writer->append({std::to_string(i)}); }));
  for (std::size_t i = 0; i < offsets.size(); ++i) {
    const auto offset = offsets[i].get();
    CHECK(node.values().at(offset) == std::to_string(i));
  }
}

TEST_CASE("producer: an invalid record is refused alone, a refused batch with all that follow") {
  fake_node node;
  const auto writer = producer_at(node, {.batch_records = 1});
  CHECK(writer->send({R"(1},{"value":2)"}).code() == errc::invalid_argument);
  CHECK(writer->send({.value = "1", .key = "\xff"}).code() == errc::invalid_argument);
  node.add_fault(append_fault::too_large);
  std::vector<errc> codes;
  {
    const auto held = node.hold();
    for (int i = 0; i < 2; ++i)
      CHECK(writer->send({"1"}, [&](const auto& at) { codes.push_back(at.code()); }).ok());
  }
  CHECK(writer->flush().code() == errc::too_large);
  CHECK(codes == std::vector{errc::too_large, errc::unavailable});
  CHECK(writer->send({"1"}).code() == errc::unavailable);
  CHECK(node.values().empty());
}

TEST_CASE("producer: a full queue pushes back, and cancel ends every wait") {
  fake_node node;
  node.add_fault(append_fault::drop_after);
  std::promise<void> in_doubt;
  std::promise<void> cancelled;
  const auto on_retry = [&](const error&) {
    in_doubt.set_value();
    cancelled.get_future().wait();
    return true;
  };
  const auto writer =
      *net::producer::open({.servers = node.url(), .on_retry = on_retry}, {.queue_bytes = 1});
  CHECK(writer->send({"1"}).ok());
  in_doubt.get_future().wait();
  CHECK(writer->try_send({"2"}).code() == errc::overloaded);
  auto waiting = std::async(std::launch::async, [&] { return writer->send({"3"}).code(); });
  writer->cancel();
  cancelled.set_value();
  CHECK(waiting.get() == errc::unavailable);
  CHECK(writer->flush().code() == errc::outcome_unknown);
  CHECK(node.append_count() == 1);
}
