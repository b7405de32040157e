// Large appends are cut into pieces, and still count as one.
#include "proto/lost_records.hpp"
#include "proto/record_codec.hpp"
#include "tests/unit/streams/checked_state.hpp"
#include "tests/unit/streams/stored_streams.hpp"

namespace cairn::testing::cut_test {

using storage::run;
using numbers = std::vector<std::uint64_t>;

/// By default, four records fill a piece. Their producer's times are 1, 2 and so on.
std::string records_of(std::int64_t count, std::size_t size = 8000) {
  const std::string value(size, 'v');
  proto::batch_encoder batch;
  for (std::int64_t i = 1; i <= count; ++i)
    batch.append({as_byte_span(value), {}, {}, proto::value_kind::text, {}, i});
  return std::string(batch.finish().payload.text());
}

struct cut_state : checked_state {
  explicit cut_state(std::uint64_t rules = proto::k_cluster_version_pieces) {
    apply({log_index(1),
           term,
           raft::entry_kind::control,
           0,
           0,
           {},
           now_ms,
           actors::encode_control({{}, 0, rules})});
  }

  [[nodiscard]] numbers each(std::uint64_t run::*field) const {
    numbers all;
    for (const run& r : out.runs)
      all.push_back(r.*field);
    return all;
  }
};

/// Has appends of ten records in "kept", and each piece in a file of its own.
struct scattered_pieces : stored_streams {
  scattered_pieces(int appends, const actors::record_test& dead, bool compress) {
    write_control();
    for (int i = 0; i < appends; ++i)
      write(append_of(batch, "kept", 10));
    REQUIRE(store->save().ok());
    const auto found = files.read();
    REQUIRE(found.ok());
    files.resume(*found);
    std::vector<run> pieces;
    for (const auto& table : files.tables())
      REQUIRE(table->scan_rows(0, SIZE_MAX, pieces).ok());
    actors::run_files made;
    for (const run& r : pieces) {
      actors::rewriter to(files.disk(), files.new_number(), r.position, compress);
      actors::live_scan scan(*log->streams(), r.position, r.end_position(), log->reader().get());
      scan.remove_if([](const run&) { return true; }, dead);
      REQUIRE(to.add(scan, 100).ok());
      made.push_back(*to.finish(r.end_position()));
    }
    files.apply({.removed = files.tables().all(), .added = std::move(made)});
    REQUIRE(files.commit().ok());
    CHECK(files.disk().verify().empty());
  }

  [[nodiscard]] actors::read_outcome ask(const read_request& request) const {
    auto got = actors::stream_reader(log->streams(), log->reader()).read(request, false);
    REQUIRE_MESSAGE(got.code == errc::none, got.detail);
    return got;
  }
  [[nodiscard]] proto::backup_page first_page() const {
    return *proto::decode_page(ask({saved_runs_query{.to = 1000}}).as<backup_reply>().page);
  }

  std::string batch = records_of(10);
  actors::file_set files{env, "/log", log->streams().get()};  // takes over from the store
};

TEST_CASE("cuts: an append becomes linked pieces, from cluster version 10") {
  const std::string batch = records_of(10);
  const std::uint64_t one = batch.size() / 10;
  cut_state s;
  s(append_of(batch, "s", 10));
  CHECK(s.each(&run::offset) == numbers{0, 4, 8});
  CHECK(s.each(&run::previous) == numbers{0, 0, 4});
  CHECK(s.each(&run::rest_count) == numbers{6, 2, 0});
  CHECK(s.each(&run::producer_ms) == numbers{4, 8, 10});
  CHECK(s.each(&run::rest_bytes) == numbers{6 * one, 2 * one, 0});
  CHECK(s.each(&run::previous_rest) == numbers{0, 6 * one, 2 * one});
  CHECK(s.loaded->find("s")->last_position == 8);
  cut_state old(proto::k_cluster_version_gaps);
  old(append_of(batch, "s", 10));
  CHECK(old.each(&run::count) == numbers{10});
}

TEST_CASE("cuts: a large record is a piece of its own, and a wrong count makes no empty piece") {
  cut_state s;
  s(append_of(records_of(2, 10) + records_of(1, 40'000) + records_of(3, 10), "s", 6));
  CHECK(s.each(&run::count) == numbers{2, 1, 3});
  s(append_of(records_of(10), "s", 8));
  CHECK(s.each(&run::count) == numbers{4, 4});
}

TEST_CASE("cuts: appends that share an entry are cut too, and have as many bytes as before") {
  std::string writes;
  for (int i = 0; i < 5; ++i)
    writes += write_of(append_of(records_of(2), "s", 2)).payload.text();
  cut_state s;
  cut_state old(proto::k_cluster_version_gaps);
  const raft::entry e{log_index(2),
                      s.term,
                      raft::entry_kind::data,
                      0,
                      10,
                      {},
                      s.now_ms,
                      shared_bytes::from(std::move(writes))};
  s.apply(e);
  old.apply(e);
  CHECK(s.each(&run::count) == numbers{4, 4, 2});
  for (const run& r : s.runs) {
    CHECK(r.append_end_bytes() == old.runs.at(0).end_bytes());
    CHECK(*proto::count_records(e.payload.span().subspan(r.at, r.size)) == r.count);
  }
}

TEST_CASE("cuts: a restored run is cut, and its skips stay with the records before them") {
  cut_state s;
  proto::backup_page open{proto::restore_step::open};
  proto::saved_stream& row = open.streams.emplace_back();
  row.name = "s";
  row.id = 7;
  row.cursors = {{"_restore/1", {}}};
  std::string half = records_of(4);
  proto::put_skip(half, 3);
  proto::backup_page fill{proto::restore_step::fill};
  fill.runs.push_back({7, 0, 14, 0, 1000, shared_bytes::from(half + half), true});
  for (const proto::backup_page& page : {open, fill}) {
    const std::string bytes = encode_page(page);
    const auto positions = static_cast<std::uint32_t>(page.positions());
    REQUIRE(s({.what = proto::op::restore{as_byte_span(bytes), positions}}).code == errc::none);
  }
  CHECK(s.each(&run::count) == numbers{7, 7});
  CHECK(s.each(&run::time_ms) == numbers{1000, 1000});
}

TEST_CASE("cuts: a read loads one piece, while backups and retention see whole appends") {
  for (const bool compress : {false, true}) {
    scattered_pieces node(2, {}, compress);
    CHECK(actors::payload_bytes(node.read(15, 1).reply) <= node.batch.size() / 10 * 4);
    const proto::backup_page page = node.first_page();
    REQUIRE(page.runs.size() == 1);
    CHECK((page.end == 10 && page.runs[0].bytes.text() == node.batch));
    node.write({.stream = "kept", .what = proto::op::configure{{std::nullopt, 100}}});  // bytes
    const stream_info info = node.ask({stream_query{.stream = "kept"}}).as<stream_reply>().info;
    CHECK(info.bounds.lowest == record_offset(10));
    CHECK(info.bytes == node.batch.size());
  }
}

TEST_CASE("cuts: the files of a member that has caught up end with whole appends") {
  stored_streams leader{actors::history_config{}};
  // The first answer reaches its limit of rows inside an append, and the next its limit of bytes.
  const std::string small = records_of(1, 500);
  const std::string large = records_of(120);
  std::string writes;
  for (int i = 0; i < 1000; ++i)
    writes += write_of(append_of(small, i % 2 == 0 ? "a" : "b")).payload.text();
  writes += write_of(append_of(large, "kept", 120)).payload.text();
  leader.commit({log_index(2),
                 term_id(1),
                 raft::entry_kind::data,
                 0,
                 1120,
                 {},
                 leader.env.now_ms(),
                 shared_bytes::from(std::move(writes))});
  for (int i = 0; i < 2; ++i)
    leader.write(append_of(large, "kept", 120));
  REQUIRE(leader.store->save().ok());

  stored_streams member;
  member.store->catch_up(offer_of(leader));
  member.work(60, &leader);
  REQUIRE(member.copied);
  const auto tables = member.log->streams()->tables();
  numbers ends;
  for (const auto& file : tables->files)
    ends.push_back(file->info.end);
  CHECK(ends == numbers{1240, 1360});
}

TEST_CASE("cuts: in a backup, a run ends with its append, whichever pieces are gaps") {
  for (std::uint64_t dead = 1; dead < 7; ++dead) {
    const auto is_dead = [dead](const run&, std::uint64_t offset, const proto::record_view&) {
      return (dead >> (offset / 4) & 1U) != 0;
    };
    const scattered_pieces node(1, is_dead, false);
    std::vector<proto::saved_run> runs;
    for (std::uint64_t from = 0; from < 10;) {
      const auto got = node.ask({saved_runs_query{.from = from, .to = 10}});
      const auto page = proto::decode_page(got.as<backup_reply>().page);
      std::ranges::remove_copy_if(page->runs, std::back_inserter(runs), &proto::saved_run::is_gap);
      from = page->end;
    }
    REQUIRE(runs.size() == 1);
    CHECK(runs[0].offset + runs[0].count == 10);
    CHECK(*proto::count_records(runs[0].bytes.span()) == runs[0].count);
  }
}

TEST_CASE("cuts: a backup joins neither lost records with good ones, nor across a hole") {
  const shared_bytes good = shared_bytes::from(records_of(1, 1));
  const shared_bytes lost = shared_bytes::from(proto::lost_records(1));
  std::vector<proto::saved_run> runs;
  for (const std::uint64_t i : {0U, 1U, 2U, 3U, 5U})
    runs.push_back({2, i, 1, i, 0, i == 1 || i == 2 ? lost : good, false, 5 - i});
  proto::join_pieces(runs);
  CHECK(std::ranges::equal(runs, numbers{1, 2, 1, 1}, {}, &proto::saved_run::count));
}

}  // namespace cairn::testing::cut_test
