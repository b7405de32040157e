// The sums of quotas, and what the usage_meter finds.
#include "actors/streams/live/search_budget.hpp"
#include "proto/cairn/v1/quota.pb.h"
#include "tests/support/keyed_writes.hpp"
#include "tests/unit/streams/checked_state.hpp"
#include "tests/unit/streams/stored_streams.hpp"

namespace cairn::testing::usage_test {

std::string quota_of(const std::string& prefix, std::optional<std::uint64_t> bytes_max) {
  v1::Quota quota;
  quota.set_prefix(prefix);
  if (bytes_max) quota.set_bytes_max(*bytes_max);
  return quota.SerializeAsString();
}

struct measured_streams : stored_streams {
  measured_streams() : stored_streams(actors::history_config{}) { work(1); }

  void limit(const std::string& prefix) { write({.what = proto::op::quota{quota_of(prefix, 1)}}); }
  [[nodiscard]] actors::read_outcome ask(const read_request& request) const {
    return actors::stream_reader(log->streams(), log->reader()).read(request, false);
  }
  [[nodiscard]] std::optional<std::uint64_t> counted() const {
    return ask({quotas_query{}}).as<quotas_reply>().quotas.at(0).bytes;
  }
  /// Streams of ten bytes, from "s/10000" on.
  void create(std::size_t count) {
    for (std::size_t first = 10'000; first < 10'000 + count; first += 100) {
      std::array<std::string, 100> names;
      std::vector<proto::command> parts;
      parts.reserve(names.size());
      for (std::string& name : names)
        parts.push_back(append_of("ten bytes.", name = fmt::format("s/{}", first + parts.size())));
      commit(
          entry_of_write(parts, log->log().next_index(), log->log().next_offset(), env.now_ms()));
    }
  }
};

TEST_CASE("quotas: the rows are saved, and every matching prefix counts") {
  checked_state s;
  const auto limit = [&](const std::string& prefix, std::optional<std::uint64_t> bytes_max) {
    return s({.what = proto::op::quota{quota_of(prefix, bytes_max)}}).code;
  };
  const auto reached = [&](const char* stream) {
    return s.plain.quotas().reached_by(stream).value_or(quota_info{"none"}).prefix;
  };
  CHECK(limit("a", 1) == errc::unavailable);
  s.apply({log_index(2), s.term, raft::entry_kind::control, 0, 0, record_offset(1), s.now_ms,
           actors::encode_control({{}, s.now_ms, proto::k_cluster_version_access})});
  CHECK(s({.what = proto::op::quota{"\xff"}}).code == errc::invalid_argument);
  s(append_of("ten bytes.", "a/b/1"));
  for (const char* prefix : {"a/", "a/b/", "a/b/0", "t~"})
    REQUIRE(limit(prefix, 20) == errc::none);
  for (const char* stream : {"a/c", "t", "t", "tx", "a"})
    s(append_of("ten bytes.", stream));
  CHECK(reached("a/c") == "none");
  s.plain.usage().set_measured();
  CHECK(reached("a/b/1") == "a/");
  CHECK(reached("t") == "t~");
  CHECK(reached("t~7") == "t~");
  CHECK(reached("tx") == "none");
  CHECK(s(append_of("in flight.", "a/b/1")).code == errc::none);
  CHECK(reached("a/b/1") == "a/b/");
  limit("a/b/", std::nullopt);
  CHECK(reached("a/b/0") == "a/");
  CHECK(s.plain.use_of({.what = proto::op::quota{quota_of("t~", 20)}}) == actors::room_use::minor);
  CHECK(s.plain.use_of({.what = proto::op::quota{quota_of("t~", 1)}}) == actors::room_use::frees);
  limit("t~", 21);
  s({.stream = "a/b/1", .what = proto::op::remove{}});
  CHECK_FALSE(s.plain.quotas().any_is_reached());
}

TEST_CASE("quotas: streams that change while a new quota adds them up count once") {
  measured_streams s;
  s.create(2000);
  s.limit("s/");
  REQUIRE_FALSE(s.counted().has_value());
  for (const char* stream : {"s/0", "s/10511", "s/10512", "s/11999", "s/9"})
    s.write(append_of("1", stream));
  for (const char* stream : {"s/10000", "s/11998"})
    s.write({.stream = stream, .what = proto::op::remove{}});
  s.work(1);
  CHECK(s.counted().value_or(0) == 19'985);
  const auto found = s.ask({usage_query{"s/", 4}}).as<usage_reply>();
  CHECK(found.all.bytes == 19'985);
  CHECK(found.all.streams == 2000);
  REQUIRE(found.parts.size() == 4);
  CHECK(found.parts[0].name == "s/10511");
  CHECK(found.parts[3].name == "s/10001");
}

TEST_CASE("usage: a pass in small batches finds the same figures") {
  for (const std::uint64_t batch : {UINT64_MAX, std::uint64_t{7}}) {
    const actors::budget_override lowered([batch] { return batch; });
    measured_streams s;
    s.limit("s/");
    s.create(100);
    for (int i = 0; i < 100; i += 2)
      s.write({.stream = fmt::format("s/{}", 10'000 + i), .what = proto::op::trim{1}});
    s.work(60);
    CHECK(s.counted() == 500U);
  }
}

TEST_CASE("usage: a deletion needs no pass, and a trim does") {
  measured_streams s;
  s.fill(4, 2);
  actors::store_context store{s.env, {"/log"}, s.log->streams(), s.log->reader()};
  actors::usage_meter meter(store);
  meter.step();
  s.delete_junk();
  CHECK(meter.is_idle());
  s.write({.stream = "kept", .what = proto::op::trim{1}});
  CHECK_FALSE(meter.is_idle());
}

TEST_CASE("usage: what a lagging node applies below its local start is not counted") {
  measured_streams s;
  s.fill(4, 1);
  s.log->streams()->set_history(nullptr, s.log->log().next_offset().value() + 2);
  actors::store_context store{s.env, {"/log"}, s.log->streams(), s.log->reader()};
  actors::usage_meter meter(store);
  meter.step();
  s.fill(3, 1);
  s.env.advance_ms(60'000);
  meter.step();
  CHECK(s.ask({usage_query{}}).as<usage_reply>().all.bytes == 500);
}

TEST_CASE("usage: a round that the files passed before a power cut counts once it is applied") {
  measured_streams s;
  s.write({"kept", proto::op::create{naming({.compact = 1})}});
  s.limit("kept");
  letter_writer{[&s](const proto::command& c) { s.write(c); }}.put("aaaaaaaa");
  s.seal();
  REQUIRE(s.store->save().ok());
  const std::uint64_t all_bytes =
      s.log->streams()->with_state([](const actors::stream_state& state, const auto&) {
        return state.find("kept")->total_bytes;
      });
  const auto begin = s.log->streams()->with_state([&s](const auto& state, const auto&) {
    return state.compaction().begin_command({s.env.now_ms(), s.env.now_ms()}, true);
  });
  const proto::command c{.what = proto::op::compaction{begin.value()}};
  const raft::entry round = entry_of_write({&c, 1}, s.log->log().next_index(),
                                           s.log->log().next_offset(), s.env.now_ms());
  s.commit(round);
  for (int i = 0; i < 20 && s.log->streams()->files_round() == 0; ++i)
    s.work(1);

  s.env.crash(crash_keep::none);
  REQUIRE(s.open(raft::prior(round.index)).ok());
  REQUIRE(s.log->streams()->files_round() > s.log->streams()->summary().round);
  s.work(5);
  std::vector<append_outcome> outcomes;
  REQUIRE(s.log->publisher().publish(round.index).ok());
  REQUIRE(s.log->streams()->apply(round, outcomes).ok());
  s.work(5);
  CHECK(s.counted().value() < all_bytes / 2);
}

TEST_CASE("usage: a figure from a damaged table is corrected once that is mended in place") {
  measured_streams s;
  s.write({.stream = "kept", .what = proto::op::create{{{{}, {}, 1000}}}});
  const auto usage = [&s] { return s.ask({usage_query{}}).as<usage_reply>().all.bytes; };
  s.fill(100, 1);
  REQUIRE(s.store->save().ok());
  const auto flip_tables = [&s] {
    for (const auto& table : s.log->streams()->tables()->files)
      s.env.flip_bit(table->path, 20, 1);
  };
  flip_tables();
  actors::store_context store{s.env, {"/log"}, s.log->streams(), s.log->reader()};
  actors::usage_meter meter(store);
  meter.step();
  REQUIRE(usage() < 100 * 500);

  SUBCASE("the stream has retention") {}
  SUBCASE("it has lost its retention, so it can lack no records") {
    s.write({.stream = "kept", .what = proto::op::configure{{std::nullopt, std::nullopt, 0}}});
  }
  flip_tables();
  s.env.advance_ms(60'000);
  meter.step();
  CHECK(usage() == 100 * 500);
}

TEST_CASE("usage: trims and retention count, before and after cleaning and a restart") {
  measured_streams s;
  s.limit("kept");
  s.fill(400, 2);
  CHECK(s.counted().value_or(0) == 200 * 500);
  s.write({.stream = "kept", .what = proto::op::trim{50}});
  s.work(1);
  CHECK(s.counted().value_or(0) == 150 * 500);
  s.write({.stream = "kept", .what = proto::op::configure{{std::nullopt, std::nullopt, 100}}});
  for (int i = 0; i < 5; ++i) {
    s.fill(60, 2);
    s.work(1);
    CHECK(s.counted().value_or(0) == 100 * 500);
  }
  s.delete_junk();
  s.work();
  REQUIRE(s.store->save().ok());
  REQUIRE(s.open().ok());
  CHECK_FALSE(s.counted().has_value());
  CHECK(s.ask({usage_query{}}).code == errc::unavailable);
  s.work(1);
  CHECK(s.counted().value_or(0) == 100 * 500);
  CHECK(s.ask({usage_query{}}).as<usage_reply>().all.records == 100);
  s.write_control(s.log->log().next_offset());
  s.work(1);
  CHECK(s.counted().value_or(1) == 0);
}

}  // namespace cairn::testing::usage_test
