#include "tests/actor/backend_world.hpp"

#include <array>
#include <doctest/doctest.h>
#include <set>

namespace cairn::testing {
namespace {

using std::chrono::milliseconds;

TEST_CASE("read: beyond the end and below the lowest are refused with the bounds") {
  backend_world world;
  world.append_now("a");
  read_answer at_end;
  read_answer beyond;
  world.read(at_end, 1);
  world.read(beyond, 2);
  world.run();
  REQUIRE(at_end.ok());
  CHECK(at_end.value().frames.empty());
  CHECK(at_end.value().start == record_offset{1});
  CHECK(beyond.code() == errc::offset_not_written);
  REQUIRE(beyond.failure().bounds.has_value());
  CHECK(beyond.failure().bounds->next == record_offset{1});
}

TEST_CASE("read: earliest, latest and a time find their start") {
  backend_world world;
  const auto now = world.env.now_ms();
  world.env.set_now_ms(now + 1'000);
  world.append_now("old");
  world.env.set_now_ms(now + 2'000);
  world.append_now("new");
  read_request request{records_query{"default"}};
  read_answer earliest;
  request.page()->start = start_earliest{};
  world.port->read(request, earliest.completion());
  read_answer latest;
  request.page()->start = start_before_end{};
  world.port->read(request, latest.completion());
  read_answer at_time;
  request.page()->start = start_at_time{now + 1'500};
  world.port->read(request, at_time.completion());
  world.run();
  REQUIRE(earliest.ok());
  CHECK(earliest.value().start == record_offset{0});
  REQUIRE(latest.ok());
  CHECK(latest.value().start == record_offset{2});
  CHECK(latest.value().frames.empty());
  REQUIRE(at_time.ok());
  CHECK(at_time.value().start == record_offset{1});
  CHECK(at_time.value().frames.at(0).payload.text() == "new");
}

TEST_CASE("read: data outside the page cache is read by a reader actor") {
  backend_world world;
  world.append_now("cold");
  world.env.set_reads_cached(false);
  read_answer got;
  world.read(got, 0);
  world.port->poll();
  CHECK(got.calls == 0);
  world.run();
  REQUIRE(got.ok());
  CHECK(got.value().frames.at(0).payload.text() == "cold");
  CHECK(world.observer->cold_reads == std::vector<errc>{errc::none});
  CHECK(world.node->admission()->cold_reads.count() == 0);
}

TEST_CASE("read: cold reads beyond a segment's limit are refused") {
  actors::log_limits limits;
  limits.segment_reads_max = 2;
  backend_world world(limits);
  world.append_now("cold");
  world.env.set_reads_cached(false);
  std::array<read_answer, 3> got;
  for (auto& answer : got)
    world.read(answer, 0);
  world.run();
  CHECK(got[0].ok());
  CHECK(got[1].ok());
  CHECK(got[2].code() == errc::overloaded);
  CHECK(got[2].failure().retry_after_ms > 0);
}

TEST_CASE("read: a waiting reader is woken by a commit, once") {
  backend_world world;
  read_answer got;
  world.read(got, 0, milliseconds(10'000));
  world.run();
  CHECK(got.calls == 0);
  CHECK(world.node->admission()->waiting_readers.count() == 1);
  world.append_now("a");
  world.append_now("b");
  CHECK(got.calls == 1);
  REQUIRE(got.ok());
  CHECK(got.value().frames.at(0).payload.text() == "a");
  CHECK(world.node->admission()->waiting_readers.count() == 0);
}

TEST_CASE("read: a reader that waits in another port is woken too") {
  backend_world world;
  auto other = world.backend->open_port([] {});
  read_answer got;
  read_request request{records_query{"default"}};
  request.page()->start = start_before_end{};
  request.page()->wait = milliseconds(10'000);
  other->read(request, got.completion());
  other->poll();
  world.run();
  world.append_now("a");
  other->poll();
  other->poll();
  REQUIRE(got.ok());
  CHECK(got.calls == 1);
  CHECK(got.value().start == record_offset{0});
}

TEST_CASE("read: a commit between the read and the wait is not missed") {
  backend_world world;
  auto other = world.backend->open_port([] {});
  read_answer got;
  world.read(got, 0, milliseconds(10'000));
  world.port->poll();  // its await_commit is on the way
  append_answer done;
  world.append(done, "a", 1, {}, other.get());
  other->flush();
  world.run();
  CHECK(got.calls == 1);
  CHECK(got.ok());
}

TEST_CASE("read: each waiting reader gets an empty answer at its own timeout") {
  backend_world world;
  read_answer later;
  read_answer sooner;
  world.read(later, 0, milliseconds(2'000));
  world.read(sooner, 0, milliseconds(1'000));
  world.run();
  world.scheduler().advance_time(milliseconds(1'001));
  world.run();
  CHECK(sooner.calls == 1);
  REQUIRE(sooner.ok());
  CHECK(sooner.value().frames.empty());
  CHECK(sooner.value().start == record_offset{0});
  CHECK(later.calls == 0);
  world.scheduler().advance_time(milliseconds(1'000));
  world.run();
  CHECK(later.calls == 1);
  CHECK(world.node->admission()->waiting_readers.count() == 0);
  world.append_now("a");
  CHECK(sooner.calls == 1);
  CHECK(later.calls == 1);
}

TEST_CASE("read: a cancelled waiting reader is not called and gives its place back") {
  actors::log_limits limits;
  limits.waiting_readers_max = 1;
  backend_world world(limits);
  read_answer gone;
  read_answer refused;
  read_answer taken;
  world.read(gone, 0, milliseconds(10'000));
  world.read(refused, 0, milliseconds(10'000));
  world.run();
  CHECK(refused.code() == errc::overloaded);
  world.port->cancel(gone.id);
  world.read(taken, 0, milliseconds(10'000));
  world.append_now("a");
  CHECK(gone.calls == 0);
  CHECK(taken.ok());
}

TEST_CASE("read: a thousand readers of the same end share a few reads") {
  backend_world world;
  std::vector<read_answer> got(1'000);
  for (auto& answer : got)
    world.read(answer, 0, milliseconds(10'000));
  world.append_now("a");
  std::set<const std::byte*> buffers;
  for (const auto& answer : got) {
    REQUIRE(answer.calls == 1);
    buffers.insert(answer.value().frames.at(0).payload.data());
  }
  CHECK(buffers.size() <= 10);
}

TEST_CASE("read: a port without waiting readers sets no timer and is not notified of commits") {
  backend_world world;
  world.append_now("a");
  auto other = world.backend->open_port([] {});
  std::size_t wakes = 0;
  auto third = world.backend->open_port([&] { ++wakes; });
  world.append_now("b");
  CHECK(wakes == 0);
}

TEST_CASE("read: a read error that does not repeat is invisible to the client") {
  backend_world world;
  world.append_now("unlucky");
  world.env.set_reads_cached(false);
  world.env.fail(sim_op::read, 1, errc::io_error);
  read_answer got;
  world.read(got, 0);
  world.run();
  CHECK(got.ok());
  CHECK(world.observer->cold_reads == std::vector{errc::io_error, errc::none});
}

TEST_CASE("read: the log restarts a segment's actor that has failed") {
  backend_world world;
  world.append_now("a");
  world.env.set_reads_cached(false);
  caf::anon_send_exit(world.node->directory()->find(record_offset(0)), caf::exit_reason::kill);
  world.run();
  CHECK(world.node->admission()->segment_restarts.load() == 1);
  read_answer again;
  world.read(again, 0);
  world.run();
  CHECK(again.ok());
  std::size_t segments = 0;
  for (const auto& actor : world.describe()) {
    if (actor.kind != "segment") continue;
    ++segments;
    CHECK(actor.restarts == 1);
    const auto one = world.describe(actor.parent);
    REQUIRE(one.size() == 1);
    CHECK_FALSE(one[0].events.empty());
  }
  CHECK(segments == 1);
}

TEST_CASE("read: a reader that saw a commit before its port was told is woken by the next one") {
  backend_world world;
  auto other = world.backend->open_port([] {});
  std::array<append_answer, 2> appended;
  const auto commit = [&](append_answer& to) {
    world.append(to, "a", 1, {}, other.get());
    other->flush();
    world.scheduler().run();
  };
  read_answer first;
  read_answer second;
  world.read(first, 0, milliseconds(10'000));
  world.run();
  // The commit happens within a poll, just before the second read.
  world.port->read({records_query{"default"}}, [&](const auto&) { commit(appended[0]); });
  world.read(second, 1, milliseconds(10'000));
  world.run();
  REQUIRE(first.ok());
  REQUIRE(second.calls == 0);
  commit(appended[1]);
  world.run();
  CHECK(second.ok());
}

TEST_CASE("read: many cold reads are queued") {
  backend_world world;
  world.append_now("cold");
  world.env.set_reads_cached(false);
  std::vector<read_answer> got(500);
  for (auto& answer : got)
    world.read(answer, 0);
  world.run();
  CHECK(std::ranges::all_of(got, &read_answer::ok));
}

TEST_CASE("read: a commit wakes only the readers of its stream") {
  backend_world world;
  read_answer other;
  world.read(other, 0, milliseconds(10'000));
  read_answer created;
  world.port->read(
      {records_query{
          .stream = "new", .page = {.wait = milliseconds(10'000)}, .may_be_missing = true}},
      created.completion());
  world.run();
  world.stream = "new";
  world.append_now("a");
  CHECK(other.calls == 0);
  REQUIRE(created.ok());
  CHECK(created.value().frames.at(0).payload.text() == "a");
}

void read_set(backend_world& world, query_answer<set_reply>& to, std::vector<stream_place> places) {
  to.id = world.port->read({set_query{std::move(places), milliseconds(10'000)}}, to.completion());
  world.run();
}

TEST_CASE("read: a set waits as one reader, until one of its streams has a record") {
  backend_world world;
  world.append_now("a");
  query_answer<set_reply> got;
  read_set(world, got, {{"default", record_offset(1)}, {"new"}, {"new"}, {"never"}});
  CHECK(world.node->admission()->waiting_readers.count() == 1);
  world.stream = "other";
  world.append_now("b");
  CHECK(got.calls == 0);
  world.stream = "new";
  world.append_now("c");
  REQUIRE(got.ok());
  CHECK(got.value().ready == std::vector<std::size_t>{1, 2});
  world.stream = "default";
  world.append_now("d");
  CHECK(got.calls == 1);
  CHECK(world.node->admission()->waiting_readers.count() == 0);
}

TEST_CASE("read: a set does not wait for a stream that has records, is replaced or is behind") {
  backend_world world;
  world.append_now("a");
  query_answer<set_reply> got;
  read_set(world, got,
           {{"default", record_offset(0)},
            {"default", record_offset(1)},
            {"default", record_offset(1), 77},
            {"default", record_offset(2)},
            {"gone", record_offset(0), 77}});
  REQUIRE(got.ok());
  CHECK(got.value().ready == std::vector<std::size_t>{0, 2, 3, 4});
}

TEST_CASE("read: a set can time out or be cancelled, and its size is limited") {
  backend_world world;
  query_answer<set_reply> largest;
  query_answer<set_reply> too_large;
  query_answer<set_reply> cancelled;
  read_set(world, largest, std::vector(set_query::k_places_max, stream_place{"quiet"}));
  read_set(world, too_large, std::vector(set_query::k_places_max + 1, stream_place{"quiet"}));
  read_set(world, cancelled, {{"default"}, {"quiet"}});
  CHECK(too_large.code() == errc::too_large);
  world.port->cancel(cancelled.id);
  world.append_now("a");
  CHECK(largest.calls == 0);
  world.scheduler().advance_time(milliseconds(10'001));
  world.run();
  REQUIRE(largest.ok());
  CHECK(largest.value().ready.empty());
  CHECK(cancelled.calls == 0);
  CHECK(world.node->admission()->waiting_readers.count() == 0);
}

TEST_CASE("read: a cancelled cold read keeps its place until the disk is done") {
  backend_world world;
  world.append_now("cold");
  world.env.set_reads_cached(false);
  read_answer got;
  world.read(got, 0);
  world.port->poll();
  world.port->cancel(got.id);
  CHECK(world.node->admission()->cold_reads.count() == 1);
  world.run();
  CHECK(got.calls == 0);
  CHECK(world.node->admission()->cold_reads.count() == 0);
}

}  // namespace
}  // namespace cairn::testing
