// SegmentActors: their reads, their life and their figures.
#include "actors/log/segment_actor.hpp"
#include "tests/actor/backend_world.hpp"

#include <array>
#include <doctest/doctest.h>

namespace cairn::testing {
namespace {

class segment_world : public backend_world {
public:
  using backend_world::backend_world;

  /// Appends 1 KiB `count` times. Every tenth goes to "kept", the others to "junk".
  void fill(int count) {
    for (int i = 0; i < count; ++i) {
      stream = i % 10 == 0 ? "kept" : "junk";
      const std::string text = fmt::format("{:1024}", i);
      append_now(text);
      if (i % 10 == 0) kept += text;
    }
    stream = "kept";
  }

  void remove(std::string_view name) {
    proto::command c{.stream = name, .what = proto::op::remove{}};
    append_answer done;
    port->write({&c, 1}, std::chrono::steady_clock::now() + timeout, done.completion());
    port->flush();
    run();
    REQUIRE(done.ok());
  }

  /// Gives the cleaner time. The port is not polled meanwhile.
  void let_clean() { advance(milliseconds(30'000), milliseconds(500)); }

  [[nodiscard]] std::string read_all() {
    std::string text;
    for (;;) {
      read_answer got;
      read(got, text.size() / 1024);
      run();
      REQUIRE_MESSAGE(got.ok(), got.failure().detail);
      if (got.value().frames.empty()) return text;
      for (const record_frame& frame : got.value().frames)
        text += frame.payload.text();
    }
  }

  /// The reports of the SegmentActors whose names end like this, oldest actor first.
  [[nodiscard]] std::vector<actors::actor_report> segments(std::string_view suffix = "") {
    auto all = describe();
    std::erase_if(all,
                  [&](const auto& a) { return a.kind != "segment" || !a.name.ends_with(suffix); });
    return all;
  }

  [[nodiscard]] net::log_description log() {
    answer<net::log_description> got;
    port->describe_log(true, got.completion());
    run();
    REQUIRE(got.ok());
    return got.value();
  }

  [[nodiscard]] caf::actor first_segment() const { return node->directory()->find({}); }

  std::string kept;
};

TEST_CASE("segment: equal reads share one disk read, and the figures say so") {
  segment_world world;
  world.append_now("first");
  world.append_now("second");
  world.env.set_reads_cached(false);
  std::array<read_answer, 4> got;
  for (std::size_t i = 0; i < got.size(); ++i)
    world.read(got[i], i == 1 ? 1 : 0);
  world.run();
  REQUIRE(std::ranges::all_of(got, &read_answer::ok));
  CHECK(got[0].value().frames.at(0).payload.text() == "first");
  CHECK(got[1].value().frames.at(0).payload.text() == "second");
  CHECK(got[3].value().frames.at(0).payload.data() == got[0].value().frames.at(0).payload.data());
  CHECK(world.observer->cold_reads.size() == 2);
  CHECK(world.node->admission()->cold_reads.count() == 0);
  CHECK(world.segments().at(0).state ==
        fmt::format("open, positions [0, 2), {} bytes; 4 reads, 2 merged, 0 waiting, 17 bytes read",
                    world.log().segments.at(0).size_bytes));
}

TEST_CASE("segment: reads from the page cache and lists do not reach it") {
  actors::log_limits limits;
  limits.segment_reads_max = 0;
  segment_world world(limits);
  world.fill(10);
  CHECK(world.read_all() == world.kept);
  world.env.set_reads_cached(false);
  query_answer<list_reply> list;
  query_answer<backup_reply> backup;
  world.port->read({list_query{}}, list.completion());
  world.port->read({saved_runs_query{.to = 10}}, backup.completion());
  world.run();
  CHECK(list.ok());
  CHECK(backup.ok());
  CHECK(world.segments().at(0).processed == 1);  // this question
}

TEST_CASE("segment: each one reads and counts only its own records") {
  segment_world world;
  world.fill(200);
  world.env.set_reads_cached(false);
  CHECK(world.read_all() == world.kept);
  const auto actors = world.segments();
  const auto files = world.log().segments;
  REQUIRE(files.size() >= 3);
  REQUIRE(actors.size() == files.size());
  for (std::size_t i = 0; i < files.size(); ++i) {
    const std::uint64_t begin = files[i].base_offset.value();
    const std::uint64_t end = files[i].next_offset.value();
    CHECK(actors[i].state.starts_with(fmt::format("{}, positions [{}, {}), {} bytes; ",
                                                  i + 1 < files.size() ? "closed" : "open", begin,
                                                  end, files[i].size_bytes)));
    const std::uint64_t own_records = (end + 9) / 10 - (begin + 9) / 10;
    CHECK(actors[i].state.ends_with(fmt::format(" 0 waiting, {} bytes read", own_records * 1024)));
  }
}

TEST_CASE("segment: a reader gets its answer whenever the actor is killed") {
  // The first three steps are the actor's, the ReaderActor's, and the actor's again.
  for (int steps = 0; steps < 4; ++steps) {
    CAPTURE(steps);
    segment_world world;
    world.append_now("a");
    world.env.set_reads_cached(false);
    read_answer got;
    world.read(got, 0);
    world.port->poll();
    for (int i = 0; i < steps; ++i)
      world.scheduler().try_run_once();
    caf::anon_send_exit(world.first_segment(), caf::exit_reason::kill);
    world.scheduler().prioritize(world.first_segment());
    world.run();
    REQUIRE(got.ok());
    CHECK(got.calls == 1);
    CHECK(got.value().frames.at(0).payload.text() == "a");
    CHECK(world.segments().at(0).restarts == 1);
    CHECK(world.node->admission()->cold_reads.count() == 0);
    CHECK(world.fatal_reasons.empty());
  }
}

TEST_CASE("segment: a read gives up if the actor fails every time") {
  segment_world world;
  world.append_now("a");
  world.env.set_reads_cached(false);
  read_answer got;
  world.read(got, 0);
  for (int round = 0; round < 100 && got.calls == 0; ++round) {
    caf::anon_send_exit(world.first_segment(), caf::exit_reason::kill);
    world.port->poll();
    world.scheduler().run();
  }
  CHECK(got.code() == errc::unavailable);
  CHECK(world.observer->cold_reads.empty());  // nothing went round the actor
}

TEST_CASE("segment: cleaned ones have actors, which end with their files") {
  segment_world world;
  world.fill(400);
  const auto before = world.segments();
  world.remove("junk");
  world.let_clean();
  CHECK(world.describe(before.at(0).id).empty());
  CHECK(world.segments().size() == world.log().segments.size());
  world.env.set_reads_cached(false);
  CHECK(world.read_all() == world.kept);

  const auto cleaned = world.segments(".cleaned");
  REQUIRE_FALSE(cleaned.empty());
  for (const auto& actor : cleaned) {
    CHECK(actor.state.starts_with("closed"));
    CHECK_FALSE(actor.state.ends_with(" 0 bytes read"));
  }
  const segment_info oldest = world.log().segments.at(0);
  const auto of_oldest = world.node->directory()->at({true, oldest.base_offset});
  REQUIRE(of_oldest);
  caf::anon_send_exit(of_oldest, caf::exit_reason::kill);
  CHECK(world.read_all() == world.kept);
  CHECK(world.node->admission()->segment_restarts == 1);

  world.remove("kept");
  world.let_clean();
  CHECK(world.segments(".cleaned").empty());
  CHECK(world.node->admission()->segment_restarts == 1);
}

TEST_CASE("segment: a cleaned file can be read before the LogActor has given it an actor") {
  segment_world world;
  world.fill(400);
  world.remove("junk");
  world.let_clean();
  const record_offset begin = world.log().segments.at(0).base_offset;
  actors::segment_directory& directory = *world.node->directory();
  REQUIRE(directory.at({true, begin}));
  for (const auto& actor : world.segments(".cleaned"))
    directory.remove({true, begin, std::stoull(actor.name.substr(actor.name.find('/') + 1))});
  REQUIRE_FALSE(directory.at({true, begin}));
  world.env.set_reads_cached(false);
  CHECK(world.read_all() == world.kept);
}

TEST_CASE("segment: a read whose segment is cleaned meanwhile searches again") {
  segment_world world;
  world.fill(400);
  world.remove("junk");
  world.env.set_reads_cached(false);
  read_answer got;
  world.read(got, 0);
  world.port->poll();
  world.scheduler().run();  // the search is done, and its answer waits in the port
  world.let_clean();
  REQUIRE(got.calls == 0);
  world.run();
  REQUIRE(got.ok());
  CHECK(got.value().frames.at(0).payload.text() == world.kept.substr(0, 1024));
  CHECK(std::ranges::count(world.observer->cold_reads, errc::unavailable) == 1);
}

TEST_CASE("segment: it is damaged while no member has a good copy, also after a restart") {
  segment_world world;
  world.append_now("unlucky");
  world.append_now("lucky");
  const std::string path = "/data/logs/default/00000000000000000001.store";
  const auto file = world.env.bytes(path);
  world.env.flip_bit(path, as_text(file).find("unlucky"));
  read_answer bad;
  read_answer good;
  world.read(bad, 0);
  world.read(good, 1);
  world.run();
  CHECK(bad.code() == errc::corruption);
  CHECK(good.ok());
  CHECK(world.segments().at(0).state.starts_with("damaged"));
  caf::anon_send_exit(world.first_segment(), caf::exit_reason::kill);
  world.run();
  CHECK(world.segments().at(0).state.starts_with("damaged"));
}

TEST_CASE("segment: reads that find damage wait for one repair") {
  segment_world world;
  std::vector<caf::response_promise> asked;
  const auto repairer = world.keep(world.system.spawn([&](caf::event_based_actor* self) {
    return caf::behavior{
        [&asked, self](const actors::await_repair&) {
          return asked.emplace_back(self->make_response_promise());
        },
        [&asked](const actors::repair_result& done) { asked.at(0).deliver(done); }};
  }));
  const actors::repair_segment wanted{.what = {record_offset(0)}, .by = repairer};
  const std::array answers{world.request<actors::repair_result>(world.first_segment(), wanted),
                           world.request<actors::repair_result>(world.first_segment(), wanted)};
  world.run();
  REQUIRE(asked.size() == 1);
  const std::string during = world.segments().at(0).state;
  CHECK(during.starts_with("being repaired"));
  CHECK(during.find(" 2 waiting") != std::string::npos);
  CHECK_FALSE(answers[0]->has_value());
  caf::anon_send(repairer, actors::repair_result{});
  world.run();
  CHECK(answers[0]->has_value());
  CHECK(answers[1]->has_value());
  CHECK(world.segments().at(0).state.starts_with("open"));
}

TEST_CASE("segment: a cold read of the log skips events of other streams, and misses nothing") {
  segment_world world;
  world.fill(5);
  world.remove("junk");
  world.fill(200);
  const auto positions = [&] {
    std::vector<record_offset> all;
    for (record_offset next(1); next < world.log().bounds.next;) {
      read_answer got;
      world.port->read({log_query{.prefix = "kept", .page = {next}}}, got.completion());
      world.run();
      REQUIRE(got.ok());
      next = got.value().searched_to;
      // An empty reply ends a client's page.
      CHECK((!got.value().frames.empty() || next == got.value().bounds.next));
      for (const record_frame& frame : got.value().frames)
        all.push_back(frame.position);
    }
    return all;
  };
  const auto cached = positions();
  CHECK(cached.size() == 20);
  world.env.set_reads_cached(false);
  CHECK(positions() == cached);
}

}  // namespace
}  // namespace cairn::testing
