// Compressed segments: when they are written, and that reads, copies and repairs work on them.
#include "actors/streams/live/rewriter.hpp"
#include "actors/streams/upkeep/loss_acceptor.hpp"
#include "tests/unit/streams/stored_streams.hpp"

namespace cairn::testing {
namespace {

const actors::history_config k_after_a_minute{.compress_after_ms = 60'000};

actors::run_files compressed_files(const stored_streams& s) {
  actors::run_files files = s.log->streams()->tables()->files.all();
  std::erase_if(files, [](const auto& file) { return !file->info.compressed(); });
  return files;
}

void fill_and_compress(stored_streams& s, int count, int step) {
  s.fill(count, step);
  s.work(150);
  REQUIRE_FALSE(compressed_files(s).empty());
}

TEST_CASE("compression: old records take less space, and are found as before") {
  for (const int step : {1, 7, 90}) {
    stored_streams s(k_after_a_minute);
    s.fill(1500, step);
    s.work(50);
    CHECK(compressed_files(s).empty());
    const std::uint64_t before = s.env.used_bytes() - s.copy_bytes();
    s.work(100);
    REQUIRE(s.open().ok());
    CHECK(s.env.used_bytes() - s.copy_bytes() < before / 3);
    CHECK(s.store->counts().saved_bytes > 1400 * 450);
    CHECK(s.has(s.kept));
    for (std::size_t i = 0; i < s.kept.size() / 500; ++i)
      REQUIRE(s.read(i, 1).as<records_reply>().frames.at(0).payload.text() ==
              s.kept.substr(500 * i, 500));
    CHECK(actors::stream_files(s.env, "/log").verify().empty());
  }
}

TEST_CASE("compression: scattered records get small blocks, and a replay of them is still quick") {
  stored_streams s;
  const actors::stream_files files(s.env, "/log");
  const auto blocks_with = [&](std::uint64_t distance) {
    const auto text_of = [](std::uint64_t position) { return fmt::format("{:128}", position); };
    actors::rewriter to(files, 1000 + distance, distance, true);
    for (std::uint64_t i = distance; i < distance + 1024; ++i)
      to.add({.stream = 1 + i % distance,
              .offset = i / distance,
              .count = 1,
              .position = i,
              .previous = i - distance,
              .size = 128},
             text_of(i));
    const auto file = *to.finish(distance + 1024);
    std::vector<storage::run> runs;
    std::vector<shared_bytes> bytes;
    REQUIRE(file->scan_rows(0, 1024, runs).ok());
    REQUIRE(file->read(runs, true, bytes).ok());
    for (std::uint64_t i = 0; i < 1024; ++i)
      REQUIRE(bytes.at(i).text() == text_of(distance + i));
    return std::ranges::count_if(runs, [](const storage::run& r) { return r.at % 65'536 == 0; });
  };
  CHECK(blocks_with(100) == 4);
  CHECK(blocks_with(10'000) == 32);
}

/// Loads 6 MiB that do not shrink, within a second. Returns how much each sync of their compression
/// writes, on a disk where a sync takes a second.
std::vector<std::uint64_t> steps_of_compression(std::uint64_t after_ms) {
  stored_streams s({.compress_after_ms = after_ms});
  s.segment_bytes = 8 * k_mib_bytes;
  REQUIRE(s.open().ok());
  s.work(1);
  std::string noise(64 * k_kib_bytes, '\0');
  for (char& byte : noise)
    byte = static_cast<char>(s.env.random_u64());
  for (int i = 0; i < 96; ++i)
    s.write(append_of(noise, "kept"));
  s.seal();
  REQUIRE(s.store->save().ok());
  std::vector<std::uint64_t> steps;
  std::map<std::string, std::uint64_t> sizes;
  s.env.set_sync_hook([&](const std::string& path) {
    if (!path.ends_with(".cleaned")) return;
    const std::uint64_t size = s.env.bytes(path).size();
    steps.push_back(size - std::exchange(sizes[path], size));
    s.env.advance_ms(1000);
  });
  s.work(30);
  s.env.set_sync_hook({});
  REQUIRE(steps.size() > 1);
  return steps;
}

TEST_CASE("compression: its steps are small after a silence, because a writer may return") {
  CHECK(std::ranges::max(steps_of_compression(20'000)) < 2 * storage::k_background_step_bytes);
}

TEST_CASE("compression: its steps shrink within a file when a bulk load has ended") {
  const std::vector<std::uint64_t> steps = steps_of_compression(1);
  CHECK(steps.front() > k_mib_bytes);
  CHECK(steps[steps.size() - 2] < 2 * storage::k_background_step_bytes);
}

TEST_CASE("compression: it waits for the cluster version, and leaves the active segment alone") {
  stored_streams old;
  old.history = k_after_a_minute;
  REQUIRE(old.open().ok());
  old.fill(200, 1);
  stored_streams small(k_after_a_minute);
  small.fill(5, 1);
  REQUIRE(small.store->save().ok());
  for (stored_streams* each : {&old, &small}) {
    each->work(150);
    CHECK(each->first_file(".cleaned").empty());
  }
}

TEST_CASE("compression: a run that spans blocks is read whole, but not by a thread in a hurry") {
  stored_streams s(k_after_a_minute);
  std::string large;
  for (int i = 0; large.size() < 10 * storage::k_compressed_block_bytes; ++i)
    large += fmt::format("{} ", i * i);
  s.write(append_of(large, "kept"));
  s.fill(50, 50);
  s.work(150);
  const actors::stream_reader reader(s.log->streams(), s.log->reader());
  const read_request first{records_query{.stream = "kept", .page = {record_offset(0), 1}}};
  CHECK(reader.read(first, false).as<records_reply>().frames.at(0).payload.text() == large);
  actors::read_outcome quick = reader.read(first, true);
  REQUIRE(quick.code == errc::would_block);
  actors::add_records(quick, reader.fetch(quick.unread->read));
  CHECK(quick.as<records_reply>().frames.at(0).payload.text() == large);
}

TEST_CASE("compression: cleaned segments are compressed later, and stay so when cleaned again") {
  stored_streams s(k_after_a_minute);
  s.fill(400, 4);
  s.delete_junk();
  s.work(30);
  REQUIRE_FALSE(s.first_file(".cleaned").empty());
  CHECK(compressed_files(s).empty());
  s.work(100);
  const std::uint64_t saved_bytes = s.store->counts().saved_bytes;
  CHECK(saved_bytes > 90 * 450);
  s.history = {};
  REQUIRE(s.open().ok());
  s.write({.stream = "kept", .what = proto::op::trim{45}});
  s.work();
  CHECK(s.store->counts().saved_bytes < saved_bytes * 3 / 4);
  CHECK(s.store->counts().saved_bytes > 45 * 450);
  CHECK(s.read(45, 1).as<records_reply>().frames.at(0).payload.text() ==
        s.kept.substr(500 * 45, 500));
}

TEST_CASE("compression: a power cut at any step loses nothing") {
  for (std::uint64_t step = 0, steps = 1; step <= steps; ++step) {
    stored_streams s(k_after_a_minute);
    s.fill(70, 2);
    s.work(55);
    const std::uint64_t before = s.env.operations();
    if (step > 0) s.env.stop_at(before + step);
    s.work(15);
    if (step == 0) steps = s.env.operations() - before;
    s.env.crash(crash_keep::at_random);
    REQUIRE(s.open().ok());
    REQUIRE(s.has(s.kept));
    s.work(15);
    REQUIRE(s.store->counts().saved_bytes > 0);
  }
}

TEST_CASE("compression: no flipped bit gives wrong records, and one in the table is mended") {
  stored_streams s(k_after_a_minute);
  fill_and_compress(s, 70, 1);
  const storage::run_file_info info = compressed_files(s)[0]->info;
  const std::string path = compressed_files(s)[0]->path;
  const auto good = s.env.bytes(path);
  for (std::uint64_t at = 0; at < good.size(); at += 3) {
    CAPTURE(at);
    s.env.flip_bit(path, at, static_cast<unsigned>(at % 8));
    REQUIRE(s.open().ok());
    s.work(2);
    if (at < info.table_at()) {
      REQUIRE(s.read(0).code == errc::corruption);
      s.env.put_file(path, good);
    } else {
      REQUIRE(s.env.bytes(path) == good);
    }
  }
}

TEST_CASE("compression: an intact block of another file is damage") {
  stored_streams s(k_after_a_minute);
  fill_and_compress(s, 200, 1);
  const auto files = compressed_files(s);
  const auto other = s.env.bytes(files.at(1)->path);
  storage::run_file_info info = files[1]->info;
  info.number = files[0]->info.number;
  s.env.put_file(files[0]->path, other);
  std::vector<shared_bytes> bytes;
  const storage::run_file moved(s.env, "/log/streams", info);
  CHECK(moved.read(std::array{storage::run{.size = 500}}, false, bytes).code() == errc::corruption);
  CHECK(files[1]->read(std::array{storage::run{.size = 500}}, false, bytes).ok());
}

TEST_CASE("compression: damaged records come from a member that has them uncompressed") {
  stored_streams s(k_after_a_minute);
  stored_streams peer(actors::history_config{});
  fill_and_compress(s, 200, 4);
  peer.fill(200, 4);
  const std::uint64_t saved_bytes = s.store->counts().saved_bytes;
  s.env.flip_bit(compressed_files(s)[0]->path, 30, 1);
  s.store->set_peers({raft::node_id(2)});
  CHECK(s.store->repair(s.read(0).last_position).code() == errc::would_block);
  s.history = {};
  s.work(10, &peer);
  CHECK(s.has(s.kept));
  CHECK(s.store->counts().saved_bytes >= saved_bytes - 10);
}

TEST_CASE("compression: a copy fits a disk that could not hold the records uncompressed") {
  stored_streams leader(k_after_a_minute);
  leader.fill(3000, 1);
  leader.work(300);
  REQUIRE(leader.store->save().ok());
  stored_streams s;
  s.env.set_capacity_bytes(s.env.used_bytes() + leader.kept.size() / 3);
  s.store->catch_up(offer_of(leader));
  s.work(30, &leader);
  REQUIRE(s.copied);
  REQUIRE(s.open().ok());
  CHECK(s.has(leader.kept));
}

TEST_CASE("compression: accepting a loss gives up only the records of the damaged block") {
  stored_streams s(k_after_a_minute);
  fill_and_compress(s, 200, 1);
  const storage::run_file_info info = compressed_files(s)[0]->info;
  s.env.flip_bit(compressed_files(s)[0]->path, 30, 1);
  s.store.reset();
  s.log.reset();
  actors::loss_acceptor all(s.env, "/log", 0);
  const auto loss = all.assess();
  REQUIRE(loss.ok());
  REQUIRE(loss->records.at("kept").size() == 1);
  CHECK(loss->records.at("kept")[0].end == info.run_count);
  REQUIRE(all.accept(shared_bytes::from("members")).ok());
  REQUIRE(s.open().ok());
  CHECK(s.read(0).lost);
  for (std::size_t i = info.run_count; i < 200; ++i)
    REQUIRE(s.read(i, 1).as<records_reply>().frames.at(0).payload.text() ==
            s.kept.substr(500 * i, 500));
}

TEST_CASE("compression: segments span no more time than --segment-ms, so they expire as before") {
  stored_streams s(k_after_a_minute);
  s.retention = {.segment_ms = 10'000, .ms = 3'600'000};
  REQUIRE(s.open().ok());
  for (int i = 0; i < 100; ++i) {
    s.fill(1, 1);
    s.work(i == 50 ? 200 : 3);
    REQUIRE_FALSE(s.log->find_expired({.log_ms = s.env.now_ms()}));  // rolls by age
  }
  CHECK(compressed_files(s).size() > 10);
  for (const auto& file : compressed_files(s))
    CHECK(file->info.last_ms - file->info.first_ms <= 11'000);
}

TEST_CASE("compression: the cap takes no live records for dead ones that compress worse") {
  stored_streams s(k_after_a_minute);
  for (int i = 0; i < 300; ++i) {
    s.fill(4, 1);
    std::string noise;
    while (noise.size() < 400)
      put_fixed(noise, s.env.random_u64());
    s.write(append_of(noise, "junk"));
  }
  s.work(200);
  const std::uint64_t before = s.store->counts().table_bytes;
  s.delete_junk();
  s.retention.bytes = before * 3 / 4;
  REQUIRE(s.open().ok());
  for (int i = 0; i < 100; ++i) {
    s.work(1);
    REQUIRE(s.log->streams()->over_cap_below() == record_offset{});
  }
  CHECK(s.store->counts().table_bytes <= s.retention.bytes * 11 / 10);
}

TEST_CASE("compact runs: those that follow each other in a stream take a few bytes") {
  std::vector<storage::run> runs{{.stream = 7, .count = 2, .position = 900, .size = 100}};
  for (std::uint64_t i = 1; i < 64; ++i) {
    storage::run r = runs.back();
    r.previous = r.position;
    r.offset += r.count;
    r.position += r.count;
    r.bytes_before += r.size;
    r.at += r.size;
    r.size = 90 + i % 20;
    r.index += 1;
    runs.push_back(r);
  }
  std::string bytes;
  storage::encode_runs(bytes, runs, storage::run_coding::compact);
  CHECK(bytes.size() <= 3 * runs.size() + 10);
  std::vector<storage::run> back;
  REQUIRE(storage::decode_runs(bytes, back, storage::run_coding::compact));
  CHECK(back == runs);
}

}  // namespace
}  // namespace cairn::testing
