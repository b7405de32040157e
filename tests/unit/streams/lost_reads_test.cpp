// Reads around packs that are lost, are damaged, or have holes.
#include "actors/history/loss_search.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/streams/live/rewriter.hpp"
#include "tests/unit/streams/tiered_streams.hpp"

namespace cairn::testing::bucket_test {
namespace {

/// A busy stream and a rare one in about twenty packs, and which of their records are gone.
struct lossy : tiered {
  struct record {
    std::uint64_t position = 0;
    unix_ms time_ms = 0;
    bool is_gone = false;
  };

  explicit lossy(std::uint64_t retention_ms = 0) {
    for (int i = 0; i < 120; ++i) {
      const std::string name = i % 19 == 0 ? "rare" : "busy";
      env.advance_ms(10);
      all[name].push_back({log->log().next_offset().value(), env.now_ms()});
      write(append_of(fmt::format("{:2600}", all[name].size() - 1), name));
    }
    if (retention_ms != 0) write({.stream = "busy", .what = proto::op::configure{{retention_ms}}});
    run(30);
    rows = log->streams()->with_state([](const actors::stream_state& state, const auto&) {
      return state.history().packs_in(0, UINT64_MAX);
    });
    REQUIRE(rows.size() >= 16);
    REQUIRE(counts().local_from.value() >= 120);
  }

  [[nodiscard]] actors::history_context context() {
    return {env, log->streams(), log->reader(), {target, "c1", *log->streams()}};
  }
  void mark_gone(std::uint64_t begin, std::uint64_t end) {
    for (auto& stream : all) {
      for (record& one : stream.second)
        one.is_gone |= one.position >= begin && one.position < end;
    }
    restart();  // empties the cache
  }
  void lose(std::size_t number, bool is_damaged = false) {
    const v1::PackRow& row = *rows.at(number);
    const std::string name = actors::pack_name(row.job(), row.token());
    target->bucket.lose(name);
    if (is_damaged)
      REQUIRE(target->bucket.open()->put(name, std::string(row.file_bytes(), 'x')).ok());
    mark_gone(row.begin(), row.end());
  }

  /// Replaces a pack with one that lacks `count` positions after its first `skipped`.
  void make_hole(std::size_t number, std::uint64_t skipped, std::uint64_t count) {
    const v1::PackRow& old = *rows.at(number);
    const auto head = [this] {
      return log->streams()->with_state(
          [](const actors::stream_state& state, const auto&) { return state.history().head(); });
    };
    v1::HistoryCommand c;
    const auto send = [&] {
      const std::string body = c.SerializeAsString();
      write({.what = proto::op::history{body}});
    };
    c.mutable_begin()->set_last_job(head().last_job());
    c.mutable_begin()->set_token(old.token() ^ 1U);
    send();
    v1::PackRow row;
    row.set_job(head().last_job());
    row.set_token(head().open_token());
    row.set_begin(old.begin());
    row.set_end(old.end());
    const std::uint64_t begin = old.begin() + skipped;
    const std::uint64_t end = std::min(begin + count, old.end());
    const actors::history_context shared = context();
    actors::live_scan scan = shared.scan_of(old);
    scan.keep_only(
        [&](const storage::run& r) { return r.position + r.count <= begin || r.position >= end; });
    actors::rewriter to(row.token(), row.begin());
    REQUIRE(to.add(scan).ok());
    const std::string built = to.finish(row);
    REQUIRE(target->bucket.open()->put(actors::pack_name(row.job(), row.token()), built).ok());
    *c.mutable_commit()->mutable_pack() = row;
    c.mutable_commit()->set_open_bytes(head().open_bytes());
    c.mutable_commit()->set_may_have_holes(true);
    send();
    REQUIRE(store->save().ok());
    mark_gone(begin, end);
  }

  void check_page(const std::string& name, const read_start& start, std::size_t offset) const {
    CAPTURE(name);
    CAPTURE(offset);
    const read_outcome got = ask({records_query{.stream = name, .page = {start, 10}}});
    REQUIRE(got.code == (all.at(name).at(offset).is_gone ? errc::unavailable : errc::none));
    const auto& reply = reply_as<records_reply>(got.reply);
    CHECK(reply.frames.empty() == got.detail.starts_with(k_bucket_read_failed));
    CHECK(reply.bounds.next.value() == all.at(name).size());
    for (const record_frame& frame : reply.frames)
      CHECK(frame.payload.text() == fmt::format("{:2600}", offset++));
  }
  /// The times of the records in a hole are unknown, so a search cannot end right after it.
  void check_reads(bool has_holes = false) const {
    for (const auto& [name, records] : all) {
      check_page(name, read_page{}.start, 0);
      for (std::size_t i = 0; i < records.size(); ++i) {
        check_page(name, record_offset(i), i);
        if (!has_holes || i == 0 || records[i].is_gone || !records[i - 1].is_gone)
          check_page(name, start_at_time{records[i].time_ms}, i);
      }
    }
  }

  /// The offset of the busy stream's first record in a pack.
  [[nodiscard]] std::uint64_t offset_at(std::size_t number) const {
    return static_cast<std::uint64_t>(std::ranges::count_if(
        all.at("busy"), [&](const record& one) { return one.position < rows[number]->begin(); }));
  }
  /// Returns the advice, or the first position that can be dropped.
  [[nodiscard]] std::string search_from(std::size_t number) {
    const actors::history_context shared = context();
    actors::loss_search search(shared, rows[number]->begin());
    while (!*search.advance()) {
    }
    return search.needed().empty() ? std::to_string(search.lost().value().first) : search.advice();
  }

  std::map<std::string, std::vector<record>> all;
  std::vector<actors::pack_row> rows;
};

}  // namespace

TEST_CASE("lost packs: only the reads of their own records fail") {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    CAPTURE(seed);
    sim_random dice(seed);
    lossy s(seed % 2 * 3'600'000);
    for (std::size_t i = 0; i < s.rows.size(); ++i) {
      if (dice.below(8) < seed) s.lose(i, dice.one_in(3));
    }
    s.check_reads();
    const stream_info info = s.ask({stream_query{.stream = "busy"}}).as<stream_reply>().info;
    CHECK(info.bounds.lowest.value() == 0);
    CHECK(info.estimated == (seed % 2 == 1 && s.all["busy"][0].is_gone));
    for (const lossy::record& one : s.all["busy"]) {
      const read_outcome got = s.ask({log_query{.page = {record_offset(one.position)}}});
      CHECK(got.code == (one.is_gone ? errc::unavailable : errc::none));
    }
  }
}

TEST_CASE("lost packs: a hole in a rebuilt pack is never skipped, and hides nothing") {
  for (const std::uint64_t retention_ms : {0U, 3'600'000U}) {
    lossy s(retention_ms);
    s.make_hole(3, 0, 100);
    s.make_hole(6, 0, 2);
    s.make_hole(9, 2, 2);
    s.make_hole(12, 3, 100);
    s.make_hole(s.rows.size() - 1, 0, 100);
    s.check_reads(true);
    s.lose(5);
    s.check_reads(true);
  }
}

TEST_CASE("lost packs: a read does not try every pack while the bucket is down") {
  lossy s;
  s.restart();
  s.target->bucket.set_faults({.down = true});
  CHECK(s.ask(tiered::page(0, 1, "rare")).code == errc::unavailable);
  CHECK(s.reads() <= 4);
}

TEST_CASE("lost packs: the advice names the lost offsets, and what a trim costs") {
  lossy s;
  s.write({.stream = "rare", .what = proto::op::remove{}});
  s.write({.stream = "busy", .what = proto::op::trim{2}});
  for (const std::size_t number : {4U, 5U, 10U})
    s.lose(number);
  const std::string advice = s.search_from(10);
  CAPTURE(advice);
  CHECK(advice.find(fmt::format(
            "offsets {} to {} and {} to {} of busy (a trim also removes {} intact", s.offset_at(4),
            s.offset_at(6) - 1, s.offset_at(10), s.offset_at(11) - 1,
            s.offset_at(4) - 2 + s.offset_at(10) - s.offset_at(6))) != std::string::npos);
  CHECK(advice.ends_with(fmt::format("'busy' before offset {}", s.offset_at(11))));
  s.write({.stream = "busy", .what = proto::op::trim{s.offset_at(6)}});
  CHECK(s.search_from(10) == std::to_string(s.rows[4]->begin()));
}

TEST_CASE("lost packs: one that only another lost pack points to is still needed") {
  lossy s;
  s.write({.stream = "busy", .what = proto::op::remove{}});
  std::size_t last = 0;
  for (const std::size_t offset : {2U, 3U}) {
    while (s.rows.at(last)->end() <= s.all["rare"][offset].position)
      ++last;
    s.lose(last);
  }
  CHECK(s.search_from(last).find("offsets 2 to 3 of rare") != std::string::npos);
}

}  // namespace cairn::testing::bucket_test
