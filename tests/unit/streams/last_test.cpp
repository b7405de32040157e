// The last record of each stream, wherever it is stored.
#include "proto/lost_records.hpp"
#include "storage/sim/sim_random.hpp"
#include "tests/unit/streams/tiered_streams.hpp"

namespace cairn::testing::last_test {
namespace {

using offsets = std::map<std::string, std::uint64_t>;

/// An encoded record that says where it belongs.
std::string record_at(std::string_view stream, std::uint64_t offset) {
  return fmt::format("\x0a\x66\x0a\x64{:50}{:50}", stream, offset);
}

struct valued : bucket_test::tiered {
  void put(const std::string& stream, std::uint32_t count = 1) {
    std::string bytes;
    for (std::uint32_t i = 0; i < count; ++i)
      bytes += record_at(stream, ends[stream]++);
    write(append_of(bytes, stream, count));
  }

  /// The offsets in all steps. Checks their order, their records and their limit.
  [[nodiscard]] offsets list(last_query query) const {
    offsets found;
    for (;;) {
      const actors::read_outcome got = ask({query});
      REQUIRE_MESSAGE(got.code == errc::none, got.detail);
      REQUIRE(got.as<last_reply>().frames.size() <= query.max_records);
      for (const record_frame& frame : got.as<last_reply>().frames) {
        REQUIRE((found.empty() || found.rbegin()->first < frame.stream));
        REQUIRE(std::string(frame.payload.text()) ==
                record_at(frame.stream, frame.base_offset.value()));
        found[frame.stream] = frame.base_offset.value();
      }
      if (got.as<last_reply>().resume_after.empty()) return found;
      query.after = got.as<last_reply>().resume_after;
      query.position = got.as<last_reply>().position;
    }
  }

  offsets ends;
};

TEST_CASE("last records: every earlier position keeps its list, also in the bucket") {
  valued node;
  sim_random random(1);
  std::map<record_offset, offsets> lists;
  for (int round = 0; round < 4; ++round) {
    for (int i = 0; i < 80; ++i) {
      const std::string name = fmt::format("k/{}", random.below(150));
      node.put(name, static_cast<std::uint32_t>(1 + random.below(4)));
    }
    for (const auto& [name, end] : node.ends)
      lists[node.log->log().next_offset()][name] = end - 1;
    if (round % 2 == 1) node.run(30);
    for (const auto& then : lists) {
      CHECK(node.list({.prefix = "k/", .position = then.first, .max_records = 7}) == then.second);
      CHECK(node.list({.position = then.first, .max_bytes = 900}) == then.second);
    }
  }
  const actors::read_outcome local = node.ask({last_query{}}, false);
  CHECK((local.code == errc::would_block && local.pack != nullptr));
  for (const std::string& name : node.target->packs())
    node.target->bucket.lose(name);
  node.restart();
  CHECK(node.ask({last_query{}}).code == errc::unavailable);
}

TEST_CASE("last records: the oldest live record stands in for one that was removed") {
  valued node;
  for (const char* const name : {"deleted", "emptied", "replaced", "same"})
    node.put(name, 2);
  const record_offset position = node.log->log().next_offset();
  node.write({.stream = "deleted", .what = proto::op::remove{}});
  node.write({.stream = "emptied", .what = proto::op::trim{2}});
  node.put("replaced", 5);
  node.write({.stream = "replaced", .what = proto::op::trim{4}});
  node.put("new");
  for (int cleaned = 0; cleaned < 2; ++cleaned, node.run(30)) {
    CHECK(node.list({.position = position}) == offsets{{"replaced", 4}, {"same", 1}});
    CHECK(node.list({}) == offsets{{"new", 0}, {"replaced", 6}, {"same", 1}});
  }
  CHECK(node.ask({last_query{.position = position.plus(9999)}}).code == errc::offset_not_written);
}

TEST_CASE("last records: a lost one is an error that names its stream") {
  valued node;
  node.put("a");
  node.write(append_of(proto::lost_records(2), "b", 2));
  CHECK(node.ask({last_query{}}).as<last_reply>().resume_after == "a");
  const actors::read_outcome got = node.ask({last_query{.after = "a"}});
  CHECK((got.lost && got.code == errc::corruption));
  CHECK(got.detail.find("'b'") != std::string::npos);
}

}  // namespace
}  // namespace cairn::testing::last_test
