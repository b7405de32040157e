// live_scan and rewriter against a plain model.
#include "actors/state/upkeep/history_table.hpp"
#include "actors/streams/live/rewriter.hpp"
#include "storage/sim/sim_random.hpp"
#include "tests/unit/streams/tiered_streams.hpp"

namespace cairn::testing::live_scan_test {

/// Starts with six tables in files and one in memory. All records are in the log.
struct modelled_streams : stored_streams {
  struct stream_model {
    std::vector<std::string> records;
    std::uint64_t first = 0;
  };
  struct append_model {
    std::string stream;
    std::uint64_t first = 0;
    std::uint64_t end = 0;
  };

  explicit modelled_streams(std::uint64_t seed) : dice(seed) {
    write_control();
    for (int i = 1; i <= 41; ++i) {
      append(fmt::format("s{}", dice.below(3)));
      if (dice.one_in(8)) trim();
      if (i % 6 == 0) REQUIRE(store->save().ok());
    }
    const auto found = files.read();
    REQUIRE(found.ok());
    files.resume(*found);
  }

  [[nodiscard]] std::uint64_t next_position() const { return log->log().next_offset().value(); }

  void append(const std::string& stream) {
    std::vector<std::string>& records = model[stream].records;
    const auto count = static_cast<std::uint32_t>(1 + dice.below(5));
    appends[next_position()] = {stream, records.size(), records.size() + count};
    std::string batch;
    for (std::uint32_t i = 0; i < count; ++i) {
      std::string& record = records.emplace_back("\n");  // field 1 of a batch
      put_text(record, std::string(dice.below(40), '.') + std::to_string(dice.next()));
      batch += record;
    }
    write(append_of(batch, stream, count));
  }

  void trim() {
    const std::string name = fmt::format("s{}", dice.below(3));
    stream_model& stream = model[name];
    if (stream.first == stream.records.size()) return;
    stream.first = std::min<std::uint64_t>(stream.first + 1 + dice.below(6), stream.records.size());
    write({.stream = name, .what = proto::op::trim{stream.first}});
  }

  [[nodiscard]] actors::live_scan scan_of(std::uint64_t from, std::uint64_t to) const {
    return {*log->streams(), from, to, log->reader().get()};
  }

  /// Replaces up to `count` tables with one, which must have no dead records.
  void rewrite(std::size_t first, std::size_t count, bool compress) {
    actors::run_files old;
    for (std::size_t i = first; i < std::min(first + count, files.tables().size()); ++i)
      old.push_back(files.tables()[i]);
    if (old.empty()) return;
    const std::uint64_t from = old.front()->begin;
    const std::uint64_t to = old.back()->info.end;
    actors::rewriter segment(files.disk(), files.new_number(), from, compress);
    actors::live_scan before = scan_of(from, to);
    REQUIRE(segment.add(before, 1 + dice.below(500)).ok());
    const auto made = segment.finish(to);
    REQUIRE(made.ok());
    CHECK((*made)->info.compressed() == (compress && before.totals().live_bytes() > 0));
    files.apply({.removed = std::move(old), .added = {*made}});
    REQUIRE(files.commit().ok());
    files.remove_obsolete();
    actors::live_scan after = scan_of(from, to);
    REQUIRE(after.finish().ok());
    CHECK(after.totals().dead_bytes() == 0);
  }

  [[nodiscard]] std::string expected(std::uint64_t from, std::uint64_t to, bool with_bytes) const {
    std::string text;
    for (const auto& [position, one] : appends) {
      const stream_model& stream = model.at(one.stream);
      const std::uint64_t first = std::max(one.first, stream.first);
      if (position < from || position >= to || first >= one.end) continue;
      text += fmt::format(" {}:{}-{}", position, first, one.end);
      for (std::uint64_t i = first; with_bytes && i < one.end; ++i)
        text += stream.records[i];
    }
    return text;
  }

  /// Each step must yield exactly what is live, at that moment, in the positions that it passes.
  void check_steps(actors::live_scan scan, std::uint64_t to) {
    for (std::uint64_t from = 0; from < to; from = scan.position()) {
      const std::uint64_t bytes_max = dice.below(5) * 100;
      REQUIRE(scan.next(bytes_max));
      std::string text;
      for (const actors::live_run& r : scan.runs()) {
        if (r.stream == storage::k_event_stream) continue;
        text += fmt::format(" {}:{}-{}{}", r.position, r.range.first, r.range.end, r.bytes.text());
      }
      REQUIRE(text == expected(from, scan.position(), bytes_max != 0));
      if (dice.one_in(3)) trim();
      const std::size_t first = dice.below(files.cleaned_count() + 1);
      const std::size_t count = dice.below(3);
      rewrite(first, count, dice.coin());
    }
    CHECK(!scan.next());
    CHECK(scan.outcome().ok());
    CHECK(scan.position() == to);
  }

  sim_random dice;
  std::map<std::string, stream_model> model;
  std::map<std::uint64_t, append_model> appends;              // by position
  actors::file_set files{env, "/log", log->streams().get()};  // takes over from the store
};

/// Puts the records before `end` into one pack in a new bucket, and completes `row` for it.
actors::history_config upload_all(modelled_streams& s, v1::PackRow& row, std::uint64_t end) {
  row.set_job(1);
  row.set_end(end);
  actors::rewriter pack(row.token(), 0);
  actors::live_scan all = s.scan_of(0, end);
  REQUIRE(pack.add(all).ok());
  const std::string bytes = pack.finish(row);
  const auto target = std::make_shared<bucket_test::test_target>();
  const result<std::unique_ptr<storage::object_store>> bucket = target->bucket.open();
  REQUIRE((*bucket)->put(actors::name_of(row), bytes).ok());
  actors::history_config config;
  config.target = target;
  config.cache_bytes = 0;
  return config;
}

TEST_CASE("live scan: yields the live records once, while they are trimmed and rewritten") {
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    CAPTURE(seed);
    modelled_streams s(seed);
    const std::uint64_t end = s.next_position();
    s.rewrite(0, 1, false);
    s.rewrite(1, 1, true);
    s.check_steps(s.scan_of(0, end), end);

    v1::PackRow row;
    row.set_token(seed);
    actors::pack_reader packs(s.env, upload_all(s, row, end), "/cache");
    s.check_steps(actors::live_scan(*s.log->streams(), packs, row), end);
    s.check_steps(s.scan_of(0, end), end);
  }
}

TEST_CASE("live scan: the directory of a pack is kept only while something can read the pack") {
  modelled_streams s(1);
  v1::PackRow row;
  row.set_token(1);
  actors::pack_reader packs(s.env, upload_all(s, row, s.next_position()), "/cache");
  const auto open_and_read = [&] {
    std::shared_ptr<storage::run_file> pack = packs.open(row);
    std::vector<storage::run> first;
    packs.used(pack, pack->scan(0, 0, 1, false, first));
    REQUIRE(first.size() == 1);
    return pack;
  };
  const std::shared_ptr<storage::run_file> listed = open_and_read();
  const std::weak_ptr<storage::run_file> of_ended_job = open_and_read();
  open_and_read();
  CHECK(of_ended_job.expired());
  CHECK(listed->memory_bytes() > 0);
}

}  // namespace cairn::testing::live_scan_test
