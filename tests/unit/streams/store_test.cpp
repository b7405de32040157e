// Streams on a simulated disk: checkpoints, cleaning, copies and damage.
#include "actors/streams/live/stream_holes.hpp"
#include "actors/streams/upkeep/loss_acceptor.hpp"
#include "proto/backup_page.hpp"
#include "tests/unit/streams/stored_streams.hpp"

#include <doctest/doctest.h>

namespace cairn::testing {
namespace {

TEST_CASE(
    "store: every record is found, in busy and in rare streams, and a live log is not copied") {
  for (const int step : {1, 7, 90}) {
    stored_streams s;
    s.fill(1500, step);
    s.work();
    REQUIRE(s.open().ok());
    CHECK(s.has(s.kept));
    for (std::size_t i = 0; i < s.kept.size() / 500; ++i)
      REQUIRE(s.read(i, 1).as<records_reply>().frames.at(0).payload.text() ==
              s.kept.substr(500 * i, 500));
    CHECK(s.first_file(".cleaned").empty());
  }
}

TEST_CASE("store: a row of an unknown subkind is refused by its number, and is no damage") {
  sim_env env(1);
  REQUIRE(env.make_directories("/streams").ok());
  const actors::stream_files files(env, "/streams");
  actors::state_rows rows;
  rows.add(actors::row_subkind{250}, 1, "");
  rows.add(actors::row_subkind{251}, 0, std::nullopt);
  CHECK(rows.blocks.at(0) == std::string_view("\xd7\x1f\x01\x00\xdf\x0f\x00", 7));
  std::string block;
  storage::put_block(block, rows.blocks.at(0));
  const actors::state_file_info info{1, block.size(), log_index(1)};
  env.put_file(files.path(info.name()), as_byte_span(block));
  const auto state = files.read_state({&info, 1});
  REQUIRE(state.code() == errc::unsupported);
  CHECK(state.error().detail.find("subkind 250") != std::string::npos);
}

TEST_CASE("store: space comes back from behind and between live records") {
  stored_streams s;
  s.fill(100, 1);
  s.fill(2000, 10);
  s.delete_junk();
  s.work();
  CHECK(s.has(s.kept));
  CHECK(s.env.used_bytes() - s.copy_bytes() < s.kept.size() * 3 / 2 + 4 * k_segment);
  s.write({.stream = "kept", .what = proto::op::trim{290}});
  s.work();
  CHECK(s.env.used_bytes() - s.copy_bytes() < 5 * k_segment);
  CHECK(s.read(289).code == errc::offset_trimmed);
  CHECK(s.read(290).code == errc::none);
}

TEST_CASE("store: a segment that is sealed after its records have expired leaves an idle log") {
  stored_streams s;
  s.fill(5, 1);
  s.write_control(s.log->log().next_offset());
  s.work();
  REQUIRE(s.read(4).code == errc::offset_trimmed);
  s.write_control();  // no checkpoint has this entry, so the log must keep its segment
  s.seal();
  REQUIRE(s.env.exists(k_first_store));
  s.work();
  CHECK_FALSE(s.env.exists(k_first_store));
}

TEST_CASE("store: a power cut at any step of a checkpoint or of cleaning loses nothing") {
  for (std::uint64_t step = 1, steps = 1; step <= steps + 1; ++step) {
    stored_streams s;
    s.fill(130, 4);
    s.delete_junk();
    const std::uint64_t before = s.env.operations();
    if (step > 1) s.env.stop_at(before + step - 1);
    if (s.store->save()) s.work(5);
    if (step == 1) steps = s.env.operations() - before;
    s.env.crash(crash_keep::at_random);
    REQUIRE(s.open().ok());
    REQUIRE(s.has(s.kept));
    REQUIRE_FALSE(s.log->streams()->next_offset("junk"));
  }
}

TEST_CASE("store: a full disk delays a checkpoint, and a failed sync stops the node") {
  stored_streams s;
  s.fill(10, 1);
  s.env.set_capacity_bytes(s.env.used_bytes());
  CHECK(s.store->save().code() == errc::disk_full);
  s.env.set_capacity_bytes(std::nullopt);
  s.fill(10, 1);
  CHECK(s.has(s.kept));
  s.env.fail(sim_op::sync_data, 1, errc::io_error);
  CHECK_FALSE(s.store->work().fenced.empty());
  CHECK(s.store->save().code() == errc::io_error);
}

TEST_CASE("store: a node that starts within its reserve knows that, also with a short log") {
  stored_streams s;
  s.fill(4000, 4);
  s.delete_junk();
  s.work();
  s.env.set_capacity_bytes(s.env.used_bytes() + 2 * k_segment);
  REQUIRE(s.open().ok());
  CHECK(s.log->admission().in_reserve.load());
}

TEST_CASE("store: a full disk keeps the intact one of a manifest and its copy") {
  for (const char* damaged : {"manifest", "manifest.copy"}) {
    sim_env env(1);
    const actors::stream_files files(env, "/log");
    REQUIRE(env.make_directories(files.directory()).ok());
    actors::manifest content;
    content.last_number = 7;
    REQUIRE(files.write_manifest(content).ok());
    env.flip_bit(files.path(damaged), 10);
    env.set_capacity_bytes(1);
    content.last_number = 8;
    CHECK(files.write_manifest(content).code() == errc::disk_full);
    const auto found = files.read_manifest();
    REQUIRE(found.ok());
    CHECK(found->last_number == 7);
  }
}

TEST_CASE("store: a damaged checkpoint is rebuilt, unless its entries are gone") {
  for (const char* suffix : {".state", "manifest"}) {
    stored_streams s;
    s.fill(200, 4);
    const auto damage_both = [&] {
      for (const char* copy : {"", ".copy"})
        s.env.flip_bit(s.first_file(suffix) + copy, 14, 1);
    };
    damage_both();
    REQUIRE(s.open().ok());
    CHECK(s.has(s.kept));
    s.delete_junk();
    s.work();
    damage_both();
    s.work(8000);  // the scrub writes it again
    REQUIRE(s.open().ok());
    damage_both();
    CHECK(s.open().code() == errc::corruption);
    CHECK_FALSE(s.first_file(".cleaned").empty());
  }
}

TEST_CASE("store: damaged records are copied from a member whose files differ") {
  for (const bool cleaned : {false, true}) {
    stored_streams s;
    stored_streams peer;
    for (stored_streams* each : {&s, &peer}) {
      each->fill(200, 4);
      each->delete_junk();
    }
    (cleaned ? s : peer).work();
    s.env.flip_bit(cleaned ? s.first_file(".cleaned") : k_first_store, cleaned ? 14 : 300, 1);
    const actors::read_outcome failed = s.read(0);
    REQUIRE(failed.code == errc::corruption);
    CHECK(s.store->repair(failed.last_position).code() == errc::corruption);  // it is alone
    s.store->set_peers({raft::node_id(2)});
    CHECK(s.store->repair(failed.last_position).code() == errc::would_block);
    s.work(10, &peer);
    CHECK(s.store->repair(failed.last_position).ok());
    REQUIRE(s.open().ok());
    CHECK(s.has(s.kept));
  }
}

TEST_CASE("store: a node that is alone reads and cleans past a damaged block of a table") {
  stored_streams s;
  s.fill(600, 10);
  s.env.flip_bit(s.first_file(".runs"), 20, 1);
  s.work(8000);  // the scrub finds it
  const std::uint64_t before = s.env.used_bytes();
  s.delete_junk();
  s.work();
  CHECK(s.has(s.kept));
  CHECK(s.store->counts().damaged_files == 0);
  CHECK(s.env.used_bytes() < before / 3);
}

/// Has cleaned segments, run tables, and a log without its first entries.
void fill_every_kind(stored_streams& s) {
  s.fill(120, 4);
  s.delete_junk();
  s.work();
  s.fill(70, 1);
  REQUIRE(s.store->save().ok());
  REQUIRE(s.log->log().first_index() > log_index(1));
}

/// Where the part of a file starts that has no records.
std::uint64_t table_start(const stored_streams& s, const std::string& path) {
  const auto tables = s.log->streams()->tables();
  for (const auto& table : tables->files) {
    if (table->path == path) return table->info.table_at();
  }
  return 0;
}

TEST_CASE("store: damage to any one file is mended alone, unless it hits records") {
  stored_streams s;
  fill_every_kind(s);
  for (const std::string& name : s.env.names("/log/streams")) {
    const std::string path = "/log/streams/" + name;
    if (!s.env.exists(path)) continue;  // a damaged state file was replaced
    const auto good = s.env.bytes(path);
    const std::uint64_t start = table_start(s, path);
    for (std::uint64_t at = start, i = 0; at < good.size() && s.env.exists(path); at += 29, ++i) {
      CAPTURE(path);
      CAPTURE(at);
      if (i % 4 < 2) s.env.flip_bit(path, at, static_cast<unsigned>(at % 8));
      if (i % 4 >= 2) s.env.resize_file(path, at);
      if (i % 4 == 3 && start == 0) s.env.erase_file(path);
      REQUIRE(s.open().ok());
      s.work(2);
      REQUIRE(s.has(s.kept));
      REQUIRE(actors::stream_files(s.env, "/log").verify().empty());
      if (name.ends_with(".runs.copy")) REQUIRE(s.env.bytes(path) == good);
    }
  }
}

TEST_CASE("store: a table without a copy is rebuilt from its other list, or from the log") {
  for (const bool cleaned : {false, true}) {
    stored_streams s;
    cleaned ? fill_every_kind(s) : s.fill(300, 4);
    const auto tables = s.log->streams()->tables();
    for (const auto& table : tables->files) {
      if (table->info.cleaned != cleaned || table->info.file_bytes == 0) continue;
      const auto good = s.env.bytes(table->path);
      s.env.erase_file(table->path + ".copy");
      if (cleaned) s.env.flip_bit(table->path, table->info.run_bytes);
      if (cleaned) s.env.flip_bit(table->path, table->info.directory_at + 14);
      if (!cleaned) s.env.erase_file(table->path);
      REQUIRE(s.store->repair(record_offset(table->begin)).ok());
      CHECK(s.env.bytes(table->path) == good);
    }
    CHECK(s.has(s.kept));
  }
}

TEST_CASE("accept-loss: a power cut at any step loses only what was announced") {
  for (std::uint64_t step = 0, steps = 1; step <= steps; ++step) {
    CAPTURE(step);
    stored_streams s;
    s.fill(80, 1);
    s.store.reset();
    s.log.reset();
    s.env.flip_bit(k_first_store, 300, 1);
    const auto accept_loss = [&](std::uint64_t stop_after) {
      actors::loss_acceptor all(s.env, "/log", 0);
      const auto loss = all.assess();
      REQUIRE(loss.ok());
      REQUIRE_FALSE(loss->cut);
      const std::uint64_t before = s.env.operations();
      if (stop_after > 0) s.env.stop_at(before + stop_after);
      REQUIRE((all.accept(shared_bytes::from("members")).ok() || stop_after > 0));
      return s.env.operations() - before;
    };
    const std::uint64_t done = accept_loss(step);
    if (step == 0) steps = done;
    s.env.crash(crash_keep::at_random);
    accept_loss(0);
    REQUIRE(s.open().ok());
    REQUIRE(s.read(0).lost);
    for (std::size_t i = 1; i < 80; ++i)
      REQUIRE(s.read(i, 1).as<records_reply>().frames.at(0).payload.text() ==
              s.kept.substr(500 * i, 500));
  }
}

TEST_CASE("store: a file is repaired from members that are damaged elsewhere") {
  std::array<stored_streams, 3> nodes;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    nodes[i].fill(200, 4);
    nodes[i].delete_junk();
    nodes[i].work();
    for (const std::size_t record : {i, i + 3})
      nodes[i].env.flip_bit(nodes[i].first_file(".cleaned"), 500 * record, 1);
  }
  stored_streams& s = nodes[0];
  s.store->set_peers({raft::node_id(2), raft::node_id(3)});
  CHECK(s.store->repair(s.read(0).last_position).code() == errc::would_block);
  s.work(20, &nodes[1]);
  CHECK(s.has(s.kept));
}

TEST_CASE("store: a damaged segment that the others have cleaned leaves the log") {
  stored_streams s;
  stored_streams peer;
  for (stored_streams* each : {&s, &peer})
    each->fill(200, 1);
  s.env.flip_bit(k_first_store, 300, 1);
  s.store->set_peers({raft::node_id(2)});
  s.store->clean_past({});
  s.work(20, &peer);
  CHECK(s.log->log().first_index() > log_index(1));
  CHECK(s.has(s.kept));
}

TEST_CASE("store: a damaged active segment that the others have cleaned leaves an idle log") {
  for (const int late_appends : {0, 3}) {
    CAPTURE(late_appends);
    stored_streams s;
    stored_streams peer;
    for (stored_streams* each : {&s, &peer})
      each->fill(10, 1);
    s.env.flip_bit(k_first_store, 300, 1);
    s.store->set_peers({raft::node_id(2)});
    s.store->clean_past({});
    if (late_appends > 0) static_cast<void>(s.store->work());  // the log fails to seal
    for (stored_streams* each : {&s, &peer})
      each->fill(late_appends, 1);
    REQUIRE(s.log->log().active_base_index() == log_index(1));
    s.work(60, &peer);
    CHECK_FALSE(s.env.exists(k_first_store));
    CHECK(s.has(s.kept));
  }
}

TEST_CASE("store: a damaged segment leaves the log even if it had no record when that was found") {
  stored_streams s;
  stored_streams peer;
  s.store->set_peers({raft::node_id(2)});
  s.store->clean_past({});
  for (stored_streams* each : {&s, &peer})
    each->fill(10, 1);
  REQUIRE(s.log->log().active_base_index() == log_index(1));
  s.work(60, &peer);
  CHECK_FALSE(s.env.exists(k_first_store));
  CHECK(s.has(s.kept));
}

std::map<std::string, std::uint64_t> holes_of(const stored_streams& s) {
  return *actors::find_holes(*s.log->streams(), s.log->log().start().next_offset);
}

TEST_CASE("copy hold: requests do not renew its limit") {
  constexpr std::uint64_t k_second = 1'000'000'000;
  const auto cheap = [] { return false; };
  actors::copy_hold hold(30 * k_second);
  CHECK_FALSE(hold.postpones(0, cheap));
  for (std::uint64_t s = 0; s < 100; ++s) {
    hold.asked(s * k_second);
    CHECK(hold.postpones(s * k_second, cheap) == (s < 30));
  }
  hold.work_is_done();
  CHECK(hold.postpones(100 * k_second, cheap));
  CHECK_FALSE(hold.postpones(101 * k_second, [] { return true; }));
  CHECK_FALSE(hold.postpones(102 * k_second, cheap));
}

TEST_CASE("store: a member that copies again and again does not stop the cleaner") {
  for (const auto& [junk, seconds] : {std::pair{1500, 5}, std::pair{80, 40}}) {
    stored_streams leader;
    leader.fill(junk, junk);
    REQUIRE(leader.store->save().ok());
    stored_streams s;
    for (int i = 0; i < seconds; ++i) {
      s.store->catch_up(offer_of(leader));
      s.work(2, &leader);
      if (i == 0) leader.delete_junk();
      leader.work(1);
    }
    CHECK(leader.log->log().first_index() > log_index(1));
  }
}

TEST_CASE("store: a copy that the log has overtaken does not stop the cleaner") {
  stored_streams leader;
  leader.fill(20, 1);
  REQUIRE(leader.store->save().ok());
  stored_streams s;
  s.store->catch_up(offer_of(leader));
  s.work(1);  // the leader never answers
  s.fill(20, 1);
  s.fill(1500, 1500);
  s.delete_junk();
  s.work(5);
  CHECK(s.log->log().first_index() > log_index(1));
  CHECK(s.store->counts().unready.empty());
}

TEST_CASE("store: a copy fits if the live records do, even with room for less than a table") {
  stored_streams leader;
  stored_streams s;
  for (stored_streams* each : {&leader, &s}) {
    each->fill(400, 1);
    each->fill(400, 400);
    REQUIRE(each->store->save().ok());
  }
  leader.delete_junk();
  leader.fill(200, 1);
  REQUIRE(leader.store->save().ok());
  s.env.set_capacity_bytes(s.env.used_bytes() + 11 * k_segment / 8);
  s.store->catch_up(offer_of(leader));
  s.work(2, &leader);
  CHECK(s.store->counts().copied_bytes == 0);
  CHECK(s.store->counts().unready.find("add disk space") != std::string::npos);
  s.work(100, &leader);
  s.env.crash(crash_keep::at_random);
  REQUIRE(s.open().ok());
  CHECK(s.has(s.kept));
  CHECK(s.store->counts().unready.find("may lack records") != std::string::npos);
  CHECK(holes_of(s) == std::map<std::string, std::uint64_t>{{"junk", 399}});
  s.store->catch_up(offer_of(leader));
  s.work(10, &leader);
  CHECK(s.copied);
  CHECK(s.has(leader.kept));
  CHECK(s.store->counts().unready.empty());
  CHECK(holes_of(s).empty());
}

TEST_CASE("store: a copy is durable by the time that its state is loaded") {
  stored_streams leader;
  stored_streams s;
  for (stored_streams* each : {&leader, &s})
    each->fill(50, 1);
  leader.fill(20, 1);
  REQUIRE(leader.store->save().ok());
  static bool has_freed_first = false;
  has_freed_first = false;
  s.log->streams()->memory.set_process(0, [] { has_freed_first = true; });
  bool fits_twice = true;
  SUBCASE("beside the old state") {}
  SUBCASE("in its place, if the memory cannot hold both") {
    s.log->streams()->memory.set_budget(0);
    fits_twice = false;
  }
  const actors::copy_wanted offer = offer_of(leader);
  s.store->catch_up(offer);
  for (int i = 0; i < 60 && s.log->streams()->summary().applied.entry.index < offer.index; ++i)
    s.work(1, &leader);
  CHECK(s.has(leader.kept));
  CHECK(has_freed_first == !fits_twice);
  s.env.crash(crash_keep::at_random);
  REQUIRE(s.open().ok());
  CHECK(s.has(leader.kept));
  s.store->catch_up(offer);
  s.work(10, &leader);
  CHECK(s.copied);
}

TEST_CASE("store: a copy of a checkpoint has holes where the sender has trimmed later") {
  stored_streams leader;
  leader.fill(20, 1);
  REQUIRE(leader.store->save().ok());
  leader.write({.stream = "kept", .what = proto::op::trim{5}});
  stored_streams s;
  s.store->catch_up(offer_of(leader));
  s.work(10, &leader);
  REQUIRE(s.copied);
  CHECK(holes_of(leader).empty());
  CHECK(holes_of(s) == std::map<std::string, std::uint64_t>{{"kept", 5}});
  CHECK_FALSE(s.store->counts().unready.empty());
  // Its log has received the trim since the start, so it only has to apply it.
  s.store->continue_alone(leader.store->applied());
  s.work(1);
  CHECK_FALSE(s.store->counts().unready.empty());
  s.store->continue_alone(s.store->applied());
  s.work(1);
  REQUIRE(s.open().ok());
  CHECK(s.store->counts().unready.empty());
}

TEST_CASE("store: files that are ahead of the state give no list, backup or log with holes") {
  stored_streams leader;
  leader.fill(20, 1);
  REQUIRE(leader.store->save().ok());
  const record_offset end = leader.log->log().next_offset();
  leader.write(append_of("\x0a\x03\x0a\x01x", "kept"));  // a list decodes the last record
  leader.write({.stream = "kept", .what = proto::op::trim{20}});
  stored_streams s;
  s.store->catch_up(offer_of(leader));
  s.work(10, &leader);
  REQUIRE(s.copied);
  const auto code_of = [](const stored_streams& node, const read_request& request) {
    return actors::stream_reader(node.log->streams(), node.log->reader()).read(request, false).code;
  };
  for (const read_request& request :
       {read_request{last_query{}}, read_request{log_query{.page = {record_offset(0)}}},
        read_request{saved_streams_query{}}, read_request{saved_runs_query{.to = end.value()}}}) {
    CHECK(code_of(leader, request) == errc::none);
    CHECK(code_of(s, request) == errc::unavailable);
  }
  CHECK(code_of(s, {log_query{.page = {end}}}) == errc::none);  // a tail goes on
}

TEST_CASE("store: a copy takes the deletion of a stream whose id is above every position") {
  stored_streams leader;
  const std::string page =
      proto::encode_page({.step = proto::restore_step::cluster, .last_stream_id = 1000});
  leader.write({.what = proto::op::restore{as_byte_span(page), 1}});
  leader.fill(4, 2);
  leader.delete_junk();  // its event has the id where other runs have an earlier position
  REQUIRE(leader.store->save().ok());
  stored_streams s;
  s.store->catch_up(offer_of(leader));
  s.work(10, &leader);
  CHECK(s.copied);
  CHECK(s.has(leader.kept));
}

TEST_CASE("store: a copy resumes after a restart, and shows nothing before it is complete") {
  stored_streams leader;
  leader.fill(6000, 1);
  REQUIRE(leader.store->save().ok());
  const actors::applied_point saved = leader.log->streams()->summary().saved;
  const actors::copy_wanted wanted{raft::node_id(2), saved.entry.index, saved.next_position};
  stored_streams s;
  s.store->catch_up(wanted);
  s.work(8, &leader);  // four requests for sizes, one for the state, three of four for records
  CHECK_FALSE(s.copied);
  CHECK(s.read(0).code == errc::not_found);
  s.env.crash(crash_keep::at_random);
  REQUIRE(s.open().ok());
  s.store->catch_up(wanted);
  s.work(3);  // lost
  s.work(10, &leader);
  CHECK(s.copied);
  CHECK(s.store->counts().copied_bytes < leader.kept.size() / 2);
  REQUIRE(s.open().ok());
  CHECK(s.has(leader.kept));
}

}  // namespace

}  // namespace cairn::testing
