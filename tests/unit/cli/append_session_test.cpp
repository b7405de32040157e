#include "apps/cairn/append/append_session.hpp"

#include "tests/support/mentions.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/unit/cli/fake_node.hpp"

#include <array>
#include <doctest/doctest.h>
#include <fcntl.h>
#include <fstream>
#include <random>
#include <string>
#include <thread>
#include <unistd.h>

using namespace cairn;
using namespace cairn::cli;
using cairn::testing::append_fault;
using cairn::testing::fake_node;

namespace {

append_settings of_producer(std::string id, std::uint64_t epoch = 0) {
  append_settings settings;
  settings.producer = std::move(id);
  settings.epoch = epoch;
  return settings;
}

append_settings of_key(std::string key) {
  auto settings = of_producer("");
  settings.idempotency_key = std::move(key);
  return settings;
}

std::vector<std::string> numbers(std::uint64_t first, std::uint64_t end) {
  std::vector<std::string> out;
  for (auto i = first; i < end; ++i)
    out.push_back(std::to_string(i));
  return out;
}

// One run of the command over the lines, in batches of ten.
cli::append_outcome run_session(const fake_node& node, const std::vector<std::string>& lines,
                                const append_settings& settings,
                                std::chrono::seconds retry_for = std::chrono::seconds(20)) {
  const testing::temporary_directory directory;
  const auto path = directory.path() + "/lines";
  {
    std::ofstream file(path);
    for (const auto& line : lines)
      file << line << "\n";
  }
  const int descriptor = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  REQUIRE(descriptor >= 0);
  line_source_options options;
  options.batch_lines_max = 10;
  options.full_batches = true;
  line_source source(descriptor, options);
  const auto client =
      *net::log_client::open({.servers = node.url(), .retry_for = retry_for, .first_pause = {}});
  auto outcome = append_session(*client, source, settings).run([](const auto&, const auto&) {});
  ::close(descriptor);
  return outcome;
}

}  // namespace

TEST_CASE("append session: lines are stored once, even if answers are lost") {
  fake_node node;
  for (const auto fault :
       {append_fault::none, append_fault::drop_after, append_fault::drop_before,
        append_fault::unknown_stored, append_fault::unknown_not_stored, append_fault::busy,
        append_fault::other_writer, append_fault::drop_after, append_fault::drop_after}) {
    node.add_fault(fault);
  }
  const auto outcome = run_session(node, numbers(0, 95), {});
  CHECK(outcome.code == exit_ok);
  CHECK(outcome.stored_count == 95);
  auto values = node.values();
  std::erase(values, "\"somebody else's\"");
  CHECK(values == numbers(0, 95));
}

TEST_CASE("append session: the same command again continues where the first one ended") {
  fake_node node;
  CHECK(run_session(node, numbers(0, 80), of_producer("p")).stored_count == 80);
  const int before = node.append_count();
  const auto again = run_session(node, numbers(0, 120), of_producer("p"));
  CHECK(again.code == exit_ok);
  CHECK(again.found_count == 80);
  CHECK(again.stored_count == 40);
  CHECK(node.values() == numbers(0, 120));
  // The first batch returns the number of stored batches; the last one proves the input is the
  // same.
  CHECK(node.append_count() - before == 2 + 4);
}

TEST_CASE("append session: another input under a producer's name is refused") {
  fake_node node;
  CHECK(run_session(node, numbers(0, 30), of_producer("p")).code == exit_ok);
  const auto other = run_session(node, numbers(5, 60), of_producer("p"));
  CHECK(other.code == exit_failed);
  REQUIRE(other.failure.has_value());
  CHECK(other.failure->code == errc::key_reused);
  CHECK(testing::mentions(other.failure->detail, {"lines 1 to 10", "differ"}));
  // Also when the first batches are forgotten.
  CHECK(run_session(node, numbers(100, 200), of_producer("q")).code == exit_ok);
  const auto late = run_session(node, numbers(101, 300), of_producer("q"));
  CHECK(late.failure.has_value());
  CHECK(late.failure->code == errc::key_reused);
  CHECK(node.values().size() == 130);
  // A new epoch begins another input.
  CHECK(run_session(node, numbers(5, 60), of_producer("p", 1)).stored_count == 55);
}

TEST_CASE("append session: a key stands for the whole input, which is stored once") {
  fake_node node;
  node.add_fault(append_fault::drop_after);
  const auto first = run_session(node, numbers(0, 10), of_key("k"));
  CHECK(first.code == exit_ok);
  CHECK(first.found_count == 10);
  CHECK(first.first_offset == 0);
  const auto again = run_session(node, numbers(0, 10), of_key("k"));
  CHECK(again.code == exit_ok);
  CHECK(again.found_count == 10);
  const auto other = run_session(node, numbers(1, 10), of_key("k"));
  CHECK(other.failure.has_value());
  CHECK(other.failure->code == errc::key_reused);
  CHECK(node.values() == numbers(0, 10));
}

TEST_CASE("append session: a key with more than one append can hold is refused first") {
  fake_node node;
  const auto outcome = run_session(node, numbers(0, 11), of_key("k"));
  CHECK(outcome.code == exit_failed);
  CHECK(outcome.failure.has_value());
  CHECK(outcome.failure->code == errc::too_large);
  CHECK(node.append_count() == 0);
}

TEST_CASE("append session: an unanswered batch is reported as unknown, and resolved later") {
  fake_node node;
  node.add_fault(append_fault::drop_after);
  node.add_fault(append_fault::drop_before);
  const auto cut = run_session(node, numbers(0, 30), of_producer("p"), {});
  CHECK(cut.code == exit_unknown);
  CHECK(cut.unknown_count == 10);
  CHECK(cut.next_line == 1);
  CHECK(run_session(node, numbers(0, 30), of_producer("p")).code == exit_ok);
  CHECK(node.values() == numbers(0, 30));
}

TEST_CASE("append session: pipelined batches are stored once and in order, whatever fails") {
  const std::array faults{
      append_fault::drop_before,    append_fault::drop_after,         append_fault::busy,
      append_fault::unknown_stored, append_fault::unknown_not_stored, append_fault::too_large};
  for (unsigned seed = 0; seed < 60; ++seed) {
    CAPTURE(seed);
    std::minstd_rand random(seed + 1);
    fake_node node;
    // A refusal for size is final after an unknown outcome, or with the user's producer.
    const bool splits = seed % 3 == 0;
    for (int i = 0; i < (splits ? 1 : 6); ++i) {
      for (auto good = random() % 6; good > 0; --good)
        node.add_fault(append_fault::none);
      node.add_fault(splits ? faults.back() : faults[random() % (faults.size() - 1)]);
    }
    if (splits) node.add_fault(append_fault::too_large);
    const auto outcome = run_session(node, numbers(0, 205), of_producer(seed % 3 == 1 ? "p" : ""));
    CHECK(outcome.code == exit_ok);
    CHECK(outcome.stored_count + outcome.found_count == 205);
    CHECK(outcome.next_line == 206);
    CHECK(node.values() == numbers(0, 205));
  }
}

TEST_CASE("append session: all batches in flight are unknown if the oldest is") {
  fake_node node;
  // The second batch goes alone too: the first receipt's term makes the client look for the leader.
  for (int i = 0; i < 12; ++i)
    node.add_fault(i < 2 ? append_fault::none : append_fault::unknown_not_stored);
  const auto cut = run_session(node, numbers(0, 100), of_producer("p"), {});
  CHECK(cut.code == exit_unknown);
  CHECK(cut.stored_count == 20);
  CHECK(cut.next_line == 21);
  CHECK(cut.unknown_count == 40);
  CHECK(cut.line_after_unknown == 61);
  CHECK(run_session(node, numbers(0, 100), of_producer("p")).code == exit_ok);
  CHECK(node.values() == numbers(0, 100));
}

TEST_CASE("append session: batches in flight are not stored again when their receipts are gone") {
  fake_node node;
  for (int i = 0; i < 3; ++i)
    node.add_fault(i < 2 ? append_fault::none : append_fault::receipt_forgotten);
  const auto cut = run_session(node, numbers(0, 100), {});
  CHECK(cut.code == exit_unknown);
  CHECK(cut.next_line == 31);
  CHECK(cut.line_after_unknown == 61);
  const auto values = node.values();
  CHECK(values.size() >= 30);
  CHECK(values.size() <= 60);
  CHECK(values == numbers(0, values.size()));
}

TEST_CASE("append session: nothing is stored after a refused batch, not even after the first") {
  for (std::uint64_t refused = 0; refused < 6; ++refused) {
    CAPTURE(refused);
    fake_node node;
    for (std::uint64_t i = 0; i < refused; ++i)
      node.add_fault(append_fault::none);
    for (int i = 0; i < 2; ++i)  // a pipelined batch is tried again alone
      node.add_fault(append_fault::too_large);
    const auto outcome = run_session(node, numbers(0, 100), of_producer("p"));
    CHECK(outcome.code == exit_failed);
    CHECK(outcome.unknown_count == 0);
    CHECK(outcome.next_line == refused * 10 + 1);
    CHECK(node.values() == numbers(0, refused * 10));
    if (refused == 0) CHECK(node.append_count() == 1);
  }
}

TEST_CASE("append session: the batches in flight are stored before an invalid line is reported") {
  fake_node node;
  auto lines = numbers(0, 75);
  lines.emplace_back("oops");
  const auto outcome = run_session(node, lines, {});
  CHECK(outcome.code == exit_failed);
  CHECK(outcome.stored_count == 75);
  CHECK(outcome.next_line == 76);
  CHECK(outcome.line_after_invalid == 77);
  CHECK(node.values() == numbers(0, 75));
}

TEST_CASE("append session: batches depend on the input, not on when it comes") {
  int ends[2];
  REQUIRE(::pipe2(ends, O_CLOEXEC) == 0);
  line_source_options options;
  options.batch_lines_max = 3;
  options.full_batches = true;
  line_source source(ends[0], options);
  std::thread writer([&] {
    for (const std::string_view piece : {"1\n2\n", "3\n4", "\n5\n6\n7\n"})
      CHECK(::write(ends[1], piece.data(), piece.size()) > 0);
    ::close(ends[1]);
  });
  std::vector<std::uint64_t> counts;
  while (true) {
    const auto batch = source.next();
    REQUIRE(batch.ok());
    if (!*batch) break;
    counts.push_back((*batch)->count());
  }
  writer.join();
  ::close(ends[0]);
  CHECK(counts == std::vector<std::uint64_t>{3, 3, 1});
}
TEST_CASE("append session: lines that cannot be compared are not reported as stored") {
  fake_node node;
  CHECK(run_session(node, numbers(0, 80), of_producer("p")).code == exit_ok);
  for (const auto& input : {numbers(500, 510), numbers(500, 600)}) {
    const auto other = run_session(node, input, of_producer("p"));
    CHECK(other.code == exit_failed);
    CHECK(other.found_count == 0);
    CHECK(other.next_line == 1);
  }
}
