// History in a bucket, on one node.
#include "actors/history/pack_check.hpp"
#include "actors/state/stream_state.hpp"
#include "tests/support/table_bytes.hpp"
#include "tests/unit/streams/tiered_streams.hpp"

namespace cairn::testing::bucket_test {

TEST_CASE("bucket: old records leave the disk, and read as before, also after a restart") {
  tiered s;
  s.fill(600, 3);
  const std::uint64_t used_bytes = s.env.used_bytes();
  s.run();
  CHECK(s.counts().local_from.value() >= 600);
  CHECK(s.counts().record_bytes == 600 * 500);
  CHECK(s.env.used_bytes() < used_bytes / 3);
  CHECK(s.status.trouble.empty());
  CHECK(s.status.behind_since_ns == 0);
  s.restart();
  const read_outcome refused = s.ask(tiered::page(0), false);
  CHECK(refused.code == errc::would_block);
  CHECK(refused.pack != nullptr);
  CHECK(s.text() == s.kept);

  s.fill(30, 3);
  CHECK(s.text() == s.kept);
  std::uint64_t records = 0;
  for (record_offset next; next < s.log->range().next;) {
    const read_outcome got = s.ask({log_query{.page = {next}}});
    REQUIRE(got.code == errc::none);
    records += got.as<records_reply>().frames.size();
    next = got.as<records_reply>().searched_to;
  }
  CHECK(records == 630);
}

TEST_CASE("bucket: reads share a connection, which is closed when it is idle") {
  tiered s;
  s.fill(300, 1);
  s.run(120);
  s.restart();
  s.run(1);
  const int before = s.target->opened;
  REQUIRE(s.ask(tiered::page(0, 1)).code == errc::none);
  s.env.advance_ms(19'000);
  s.keeper->set_leading(false);
  CHECK(!s.step());
  REQUIRE(s.ask(tiered::page(100, 1)).code == errc::none);
  const int in_use = s.target->opened;
  CHECK(in_use <= before + 1);
  s.log->streams()->tables()->history->reader->objects()->cache().keep_only({});
  s.env.advance_ms(20'000);
  CHECK(!s.step());
  REQUIRE(s.ask(tiered::page(200, 1)).code == errc::none);
  CHECK(s.target->opened == in_use + 1);
}

TEST_CASE("bucket: an idle log writes no more entries") {
  tiered s;
  s.fill(100, 1);
  s.run(200);
  const log_index next = s.log->log().next_index();
  s.run(200);
  CHECK(s.log->log().next_index() == next);
}

TEST_CASE("bucket: in an outage, recent reads go on, and old ones are unavailable") {
  tiered s;
  s.fill(300, 1);
  s.write({.stream = "kept", .what = proto::op::configure{{std::nullopt, 200 * 500}}});
  s.run();
  s.restart();
  s.target->bucket.set_faults({.down = true});
  s.fill(10, 1);
  CHECK(s.ask(tiered::page(300), false).as<records_reply>().frames.size() == 10);
  const read_outcome listed = s.ask({list_query{.prefix = "kept"}}, false);
  CHECK(listed.as<list_reply>().streams.at(0).estimated);
  const read_outcome end = s.ask({stream_query{.stream = "kept", .estimate = true}}, false);
  CHECK(end.as<stream_reply>().info.bounds.next == record_offset(310));
  CHECK(s.reads() == 0);
  for (const read_request& old : {tiered::page(0), tiered::page(299), {log_query{}}})
    CHECK(s.ask(old).code == errc::unavailable);
  CHECK(s.ask({stream_query{.stream = "kept"}}).as<stream_reply>().info.estimated);
  s.run(10);
  CHECK(s.status.trouble.find("is down") != std::string::npos);
  CHECK(s.status.behind_since_ns != 0);

  s.target->bucket.set_faults({});
  s.run();
  CHECK(s.status.trouble.empty());
  const stream_info exact = s.ask({stream_query{.stream = "kept"}}).as<stream_reply>().info;
  CHECK(!exact.estimated);
  CHECK(exact.bounds.lowest == record_offset(110));
  const read_outcome trimmed = s.ask(tiered::page(109));
  CHECK(trimmed.code == errc::offset_trimmed);
  CHECK(trimmed.bounds.lowest == record_offset(110));
  CHECK(s.text(110) == s.kept.substr(std::size_t{110} * 500));
}

TEST_CASE("bucket: a lost or damaged pack never looks like the end, and verify names it") {
  tiered s;
  s.fill(300, 1);
  s.run();
  s.restart();
  const actors::stream_files files(s.env, "/log");
  const auto check = [&] { return *actors::check_packs(files, s.target, [](auto, auto) {}); };
  CHECK(check().damage.empty());
  CHECK(check().unknown.empty());
  const std::string first = s.target->packs().at(0);
  SUBCASE("lost") {
    s.target->bucket.lose(first);
  }
  SUBCASE("another object has its name") {
    const std::string other = *s.target->bucket.find(s.target->packs().at(1));
    REQUIRE(s.target->bucket.open()->put(first, other).ok());
  }
  for (const read_request& old : {tiered::page(0), {log_query{}}}) {
    const read_outcome got = s.ask(old);
    CHECK(got.code == errc::unavailable);
    CHECK(got.detail.find(first) != std::string::npos);
  }
  CHECK(s.text(200) == s.kept.substr(std::size_t{200} * 500));
  REQUIRE(s.target->bucket.open()->put("stray", "x").ok());
  CHECK(check().damage.size() == 1);
  CHECK(check().unknown == std::vector<std::string>{"sim://stray"});
}

TEST_CASE("bucket: wrong bytes do not stay in the cache") {
  tiered s;
  s.fill(20, 1);
  s.run();
  s.restart();
  s.target->bucket.set_faults({.wrong_bytes_one_in = 1});
  for (int i = 0; i < 5; ++i) {
    const read_outcome got = s.ask(tiered::page(0));
    CHECK((got.code == errc::unavailable || got.as<records_reply>().frames.size() == 20));
  }
  s.target->bucket.set_faults({});
  CHECK(s.text() == s.kept);
}

TEST_CASE("bucket: nothing leaves the disk while uploads do not last") {
  tiered s;
  s.run(2);
  s.target->bucket.set_faults({.forgotten_one_in = 1});
  s.fill(100, 1);
  s.run();
  CHECK(s.counts().next_position == record_offset{});
  CHECK(s.has(s.kept));
  CHECK(s.status.trouble.starts_with("cannot upload"));
}

TEST_CASE("bucket: a pack that is lost before it is confirmed is uploaded again") {
  tiered s;
  s.run(10);
  s.fill(10, 1);
  s.env.advance_ms(5000);
  for (int command = 0; command < 2; ++command) {
    s.submit(s.step().value());
    s.keeper->command_ended(errc::none);
  }
  s.target->bucket.lose(s.target->packs().at(0));
  s.run();
  CHECK(s.counts().local_from.value() >= 10);
  CHECK(s.text() == s.kept);
}

TEST_CASE("bucket: the commit of a cancelled job is refused, and its object is deleted") {
  tiered s;
  s.run(10);
  s.fill(10, 1);
  s.env.advance_ms(5000);
  s.submit(s.step().value());
  s.keeper->command_ended(errc::none);
  const append_item late = s.step().value();
  const std::string orphan = s.target->packs().at(0);
  s.start_keeper();  // the next leader
  s.submit(s.step().value());
  s.keeper->command_ended(errc::none);
  s.submit(late);
  s.work(1);
  CHECK(s.counts().packs == 0);
  s.run(10);
  CHECK(s.target->bucket.find(orphan) == nullptr);
  REQUIRE(s.target->bucket.open()->put(orphan, "a PUT that took very long").ok());
  s.run();
  CHECK(s.target->packs().size() == 1);
  CHECK(s.text() == s.kept);
}

TEST_CASE("bucket: a second cluster does not write until the owner is removed") {
  tiered first;
  first.fill(10, 1);
  first.run();
  tiered second(first.target);
  static_cast<void>(second.env.random_u64());  // other tokens
  second.start_keeper("c2");
  second.fill(10, 1);
  second.run();
  CHECK(second.status.trouble.find("names cluster c1") != std::string::npos);
  CHECK(first.target->packs().size() == 1);
  first.target->bucket.lose(actors::k_owner_name);
  second.run();
  CHECK(second.counts().packs == 1);
  first.fill(10, 1);
  first.run();
  CHECK(first.status.trouble.find("names cluster c2") != std::string::npos);
  CHECK(first.text() == first.kept);
}

TEST_CASE("bucket: an upload that is tried again does not take the bucket back") {
  tiered s;
  s.run(2);
  s.target->bucket.set_faults({.forgotten_one_in = 1});
  s.fill(10, 1);
  s.run(10);
  REQUIRE(s.status.trouble.starts_with("cannot upload"));
  s.target->bucket.set_faults({});
  REQUIRE(s.target->bucket.open()->put(actors::k_owner_name, "c2\n").ok());
  s.run();
  CHECK(s.status.trouble.find("names cluster c2") != std::string::npos);
  CHECK(s.target->packs().empty());

  REQUIRE(s.target->bucket.open()->put(actors::k_owner_name, "").ok());
  s.run();
  CHECK(s.counts().packs == 1);
}

TEST_CASE("bucket: a copy of a cluster that has fallen behind neither writes nor deletes") {
  tiered original;
  tiered copy;  // the same seeds, so it gets the same packs
  for (tiered* const one : {&original, &copy}) {
    one->fill(100, 2);
    one->run();
  }
  REQUIRE(copy.target->packs() == original.target->packs());
  original.fill(10, 1);
  original.run();

  copy.history.target = original.target;
  copy.restart();
  const std::vector<std::string> packs = original.target->packs();
  copy.write({.stream = "kept", .what = proto::op::remove{}});
  copy.fill(10, 1);
  copy.run(200);
  CHECK(copy.status.trouble.find("a copy of the cluster writes there") != std::string::npos);
  CHECK(original.target->packs() == packs);
  original.restart();
  CHECK(original.text() == original.kept);

  original.target->bucket.lose(actors::k_owner_name);
  copy.run();
  CHECK(copy.status.trouble == "");
  CHECK(original.target->packs() != packs);
}

TEST_CASE("bucket: sweeps free space, and small packs are merged") {
  tiered s;
  s.fill(300, 10);
  s.run();
  s.delete_junk();
  s.run(120);
  CHECK(s.counts().record_bytes < 31 * 500);
  CHECK(s.counts().packs <= 5);
  CHECK(s.target->packs().size() == s.counts().packs);
  CHECK(s.text() == s.kept);
}

TEST_CASE("bucket: erasure waits for the packs and for the cache") {
  tiered s(std::make_shared<test_target>(), 9000);
  s.write(append_of("secret", "junk"));
  s.fill(20, 1);
  s.run();
  const std::string with_secret = s.target->packs().at(0);
  const std::string cached = with_secret.substr(11, 16);
  const auto is_cached = [&] {
    return std::ranges::any_of(s.env.names("/log/streams"),
                               [&](const std::string& name) { return name.starts_with(cached); });
  };
  s.restart();
  CHECK(s.text() == s.kept);
  REQUIRE(is_cached());
  s.target->bucket.set_faults({.down = true});
  s.delete_junk();
  const record_offset end = s.log->range().next;
  s.run(30);
  CHECK(s.store->counts().erasure.erased_to < end);
  s.target->bucket.set_faults({});
  for (int seconds = 0; s.store->counts().erasure.erased_to < end; ++seconds) {
    REQUIRE(seconds < 60);
    s.run(1);
  }
  CHECK(s.target->bucket.find(with_secret) == nullptr);
  CHECK(!is_cached());
  CHECK(s.text() == s.kept);
}

TEST_CASE("bucket: the log's retention by age removes packs, and its cap does not") {
  tiered s;
  s.fill(300, 1);
  s.run();
  s.retention = {.bytes = 1};
  s.restart();
  s.run(5);
  CHECK(!s.log->find_expired({s.env.now_ms(), s.env.now_ms()}));
  CHECK(s.expire().value() >= 300);
  s.run();
  CHECK(s.target->packs().empty());
  CHECK(s.ask(tiered::page(0)).code == errc::offset_trimmed);
}

TEST_CASE("bucket: a new member copies only what is not in the bucket") {
  tiered leader;
  leader.fill(600, 1);
  leader.run();
  leader.fill(5, 1);
  REQUIRE(leader.store->save().ok());
  stored_streams fresh;
  fresh.history = leader.history;
  REQUIRE(fresh.open().ok());
  fresh.store->catch_up(offer_of(leader));
  fresh.work(20, &leader);
  REQUIRE(fresh.copied);
  CHECK(fresh.store->counts().copied_bytes < 20 * 500);
  const actors::stream_reader reader(fresh.log->streams(), fresh.log->reader());
  CHECK(reader.read_history(tiered::page(0, 1000)).as<records_reply>().frames.size() == 600);
  CHECK(reader.read(tiered::page(600), false).as<records_reply>().frames.size() == 5);
}

TEST_CASE("bucket: a copy that lacks records of packs which its state does not know says so") {
  tiered leader;
  leader.fill(100, 1);
  REQUIRE(leader.store->save().ok());
  stored_streams fresh;
  fresh.history = leader.history;
  REQUIRE(fresh.open().ok());
  fresh.store->catch_up(offer_of(leader));
  fresh.work(2, &leader);  // sizes and state
  leader.run();
  fresh.work(1, &leader);
  fresh.work(1);
  REQUIRE(fresh.copied);
  const actors::stream_reader reader(fresh.log->streams(), fresh.log->reader());
  for (const read_request& old : {tiered::page(0), {log_query{}}})
    CHECK(reader.read_history(old).code == errc::unavailable);
}

TEST_CASE("bucket: a node that has let go of positions beyond its log cannot be recovered") {
  tiered leader;
  leader.fill(100, 1);
  REQUIRE(leader.store->save().ok());
  stored_streams fresh;
  fresh.history = leader.history;
  REQUIRE(fresh.open().ok());
  fresh.store->catch_up(offer_of(leader));
  fresh.work(2, &leader);  // sizes and state
  CHECK(actors::find_holes(*fresh.log->streams(), {}).ok());
  leader.fill(100, 1);
  leader.run();
  fresh.work(2, &leader);
  const actors::applied_streams& streams = *fresh.log->streams();
  REQUIRE(streams.tables()->local_from > streams.summary().applied.next_position.value());
  CHECK(actors::find_holes(streams, {}).code() == errc::unavailable);
}

TEST_CASE("bucket: a node without the target is not ready, and says why") {
  tiered s;
  s.fill(100, 1);
  s.run();
  s.history.target = nullptr;
  s.keeper.reset();
  REQUIRE(s.open().ok());
  CHECK(s.store->counts().unready == actors::k_no_history_target);
  CHECK(s.ask(tiered::page(0)).detail.ends_with(actors::k_no_history_target));
}

TEST_CASE("bucket: a slow stream gets full pages, and a short one costs few requests") {
  tiered s;
  for (int i = 0; i < 200; ++i) {
    s.fill(31, 31);
    if (i % 100 == 50) s.write(append_of("x", "short"));
  }
  s.run(120);
  REQUIRE(s.counts().packs >= 200);
  s.restart();
  CHECK(s.ask(tiered::page(0, 100, "short")).as<records_reply>().frames.size() == 2);
  CHECK(s.reads() <= 2);
  CHECK(s.ask(tiered::page(0, 200)).as<records_reply>().frames.size() == 200);
  CHECK(s.reads() <= s.counts().packs);
  CHECK(s.text() == s.kept);
}

TEST_CASE("bucket: the cache keeps its limit, and gives way to a full disk") {
  tiered s(std::make_shared<test_target>(), 0, 2000);
  s.fill(600, 1);
  s.run();
  s.restart();
  CHECK(s.text() == s.kept);
  s.work(1);
  CHECK(s.counts().cache_bytes > 0);
  CHECK(s.counts().cache_bytes <= 2000);
  s.env.set_capacity_bytes(s.env.used_bytes() + k_segment);
  s.work(1);
  CHECK(s.counts().cache_bytes == 0);
  CHECK(s.text() == s.kept);
}

TEST_CASE("bucket: a filling disk makes young records move") {
  tiered s;
  s.history.upload_after_ms = 86'400'000;
  s.restart();
  s.env.set_capacity_bytes(40 * k_segment);
  for (int i = 0; i < 100; ++i) {  // ten times the disk
    s.fill(130, 1);
    s.run(3);
  }
  CHECK(s.counts().record_bytes > 9 * 40 * k_segment);
  CHECK(s.text() == s.kept);
}

TEST_CASE("bucket: a member that counts the first stream's bytes from elsewhere shifts them") {
  actors::table_list tables;
  actors::history_table table(tables);
  v1::HistoryCommand c;
  c.mutable_begin()->set_token(actors::k_pack_token_bit);
  REQUIRE(table.apply(c.SerializeAsString(), {log_index(2), record_offset(5), 1, 700}).code ==
          errc::none);
  c.mutable_commit()->set_open_bytes(1000);
  v1::PackRow& pack = *c.mutable_commit()->mutable_pack();
  pack.set_job(1);
  pack.set_token(actors::k_pack_token_bit);
  pack.set_end(5);
  REQUIRE(table.apply(c.SerializeAsString(), {log_index(3), record_offset(6), 1, 900}).code ==
          errc::none);

  sim_env env(1);
  storage::run_file_info info{.number = 1, .end = 5};
  const std::array runs{storage::run{.stream = 1, .count = 1, .bytes_before = 800},
                        storage::run{.stream = 2, .count = 1, .position = 1, .bytes_before = 800}};
  env.put_file("/t", as_byte_span(table_bytes(runs, info)));
  const storage::run_file file(env, "/t", info, nullptr, {1, table.packs().at(0)->bytes_shift()});
  std::vector<storage::run> found;
  REQUIRE(file.scan(0, 0, 2, false, found).ok());
  CHECK(found.at(0).bytes_before == 500);
  CHECK(found.at(1).bytes_before == 800);
}

}  // namespace cairn::testing::bucket_test
