// The stored form of gaps, on members that cut and merge their files differently.
#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/streams/live/stream_holes.hpp"
#include "actors/streams/upkeep/loss_acceptor.hpp"
#include "storage/runs/table_mending.hpp"
#include "storage/sim/sim_random.hpp"
#include "tests/unit/streams/stored_streams.hpp"

#include <set>

namespace cairn::testing::gap_test {

using storage::run;

/// Each value is its offset.
std::string numbered(std::uint64_t first, std::uint64_t count) {
  proto::batch_encoder batch;
  for (std::uint64_t i = first; i < first + count; ++i)
    batch.append(as_byte_span(std::to_string(i)), proto::value_kind::json);
  return std::string(batch.finish().payload.text());
}

std::set<std::uint64_t> offsets_in(const shared_bytes& payload, std::uint64_t first) {
  std::set<std::uint64_t> all;
  proto::batch_reader reader(payload.span());
  for (proto::record_view record; reader.next(record);) {
    const std::uint64_t offset = first + reader.position() - 1;
    REQUIRE(as_text(record.value) == std::to_string(offset));
    all.insert(offset);
  }
  REQUIRE(reader.ok());
  return all;
}

/// The same seed gives the same log, of the streams s1 to s3.
struct gapped_member : stored_streams {
  gapped_member(std::uint64_t seed, std::uint64_t appends) {
    sim_random dice(seed);
    write_control();
    for (std::uint64_t i = 0; i < appends; ++i) {
      const std::uint64_t id = 1 + (i < 3 ? i : dice.below(1 + dice.below(3)));
      const auto count = static_cast<std::uint32_t>(1 + dice.below(3));
      write(append_of(numbered(next[id], count), fmt::format("s{}", id), count));
      next[id] += count;
    }
    REQUIRE(store->save().ok());
    const auto found = files.read();
    REQUIRE(found.ok());
    files.resume(*found);
    for (const auto& table : files.tables())
      REQUIRE(table->scan_rows(0, SIZE_MAX, appended).ok());
  }

  [[nodiscard]] std::uint64_t end() const { return appended.back().end_position(); }

  [[nodiscard]] std::string name_of(const run& r) const {
    return log->streams()->with_state(
        [&](const auto& state, const auto&) { return state.find(r.stream)->name; });
  }

  void copy_to(actors::rewriter& to, std::uint64_t from, std::uint64_t until,
               const actors::record_test& dead) const {
    actors::live_scan scan(*log->streams(), from, until, log->reader().get());
    scan.remove_if([](const run&) { return true; }, dead);
    REQUIRE(to.add(scan, 100).ok());
  }

  void replace_files(actors::run_files made) {
    files.apply({.removed = files.tables().all(), .added = std::move(made)});
    REQUIRE(files.commit().ok());
    files.remove_obsolete();
  }

  void compact(const actors::record_test& dead, bool compress = false) {
    actors::rewriter to(files.disk(), files.new_number(), 0, compress);
    copy_to(to, 0, end(), dead);
    replace_files({*to.finish(end())});
  }

  [[nodiscard]] std::set<std::uint64_t> read_from(std::uint64_t id, std::uint64_t offset) const {
    std::set<std::uint64_t> all;
    while (offset < next.at(id)) {
      const auto got = actors::stream_reader(log->streams(), log->reader())
                           .read({records_query{.stream = fmt::format("s{}", id),
                                                .page = {record_offset(offset), 20}}},
                                 false);
      REQUIRE(got.code == errc::none);
      const auto& reply = got.as<records_reply>();
      for (const record_frame& frame : reply.frames)
        all.merge(offsets_in(frame.payload, frame.base_offset.value()));
      REQUIRE(reply.searched_to.value() > offset);
      offset = reply.searched_to.value();
    }
    return all;
  }

  /// The table with a run's position has a row for it, which each kind of floor finds.
  void check_rows() const {
    for (const run& r : appended) {
      const auto& table = *files.tables()[files.index_of(r.position)];
      std::vector<run> rows;
      for (const storage::run_floor& from :
           {storage::run_floor{.offset = r.offset}, storage::run_floor{.bytes = r.end_bytes() - 1},
            storage::run_floor{.position = r.position}})
        REQUIRE(table.find(r.stream, from, 1, false, rows).ok());
      REQUIRE(rows == std::vector<run>(3, rows.at(0)));
      const run& row = rows[0];
      REQUIRE(row.offset <= r.offset);
      if (row.offset == r.offset)
        REQUIRE((row.previous == r.previous && row.first_position() == r.position));
      if (row.end_offset() == r.end_offset())
        REQUIRE((row.end_bytes() == r.end_bytes() && row.position == r.position));
    }
    CHECK(files.disk().verify().empty());
    CHECK(actors::find_holes(*log->streams(), {})->empty());
  }

  std::map<std::uint64_t, std::uint64_t> next;  // offsets, by the number in the name
  std::vector<run> appended;
  actors::file_set files{env, "/log", log->streams().get()};  // takes over from the store
};

bool always_dead(const run&, std::uint64_t, const proto::record_view&) {
  return true;
}

TEST_CASE("gaps: records keep their offsets, whichever others are removed or cut off") {
  constexpr std::uint64_t k_count = 6;
  for (std::uint64_t dead = 0; dead < 1U << k_count; ++dead) {
    shared_bytes payload = shared_bytes::from(numbered(0, k_count));
    for (const std::uint64_t part : {dead & 0b101010U, dead}) {
      const auto is_dead = [&](std::uint64_t i, const auto&) { return (part >> i & 1) != 0; };
      REQUIRE(proto::remove_records(payload, is_dead).ok());
    }
    for (std::uint64_t cut = 0; cut < k_count; ++cut) {
      const auto left = offsets_in(payload, cut);
      for (std::uint64_t i = cut; i < k_count; ++i)
        CHECK(left.contains(i) == ((dead >> i & 1) == 0));
      CHECK(*proto::count_records(payload.span()) == k_count - cut);
      REQUIRE(proto::drop_front(payload, 1));
    }
    CHECK_FALSE(proto::drop_front(payload, 1));
  }
}

TEST_CASE("gaps: a row without the new fields has the bytes that older releases read") {
  const std::array rows{run{.stream = 1, .count = 2, .size = 3}};
  std::string plain;
  std::string compact;
  storage::encode_runs(plain, rows);
  storage::encode_runs(compact, rows, storage::run_coding::compact);
  CHECK(plain == std::string("\2\0\4\0\0\0\0\0\0\0\6\0\0\0\0\0", 16));
  CHECK(compact == "\x83\4\2\6\4");
}

TEST_CASE("gaps: any mix of the members' files covers each offset, and has each live record") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    sim_random dice(seed);
    std::array members{gapped_member(seed, 90), gapped_member(seed, 90), gapped_member(seed, 90)};
    const auto is_live = [&](std::uint64_t offset) { return (offset + 1) % (4 * seed) == 0; };
    for (int step = 0; step < 12; ++step) {
      gapped_member& m = members[dice.below(3)];
      const std::uint64_t eagerness = dice.below(5);
      const auto dead = [&](const run&, std::uint64_t offset, const auto&) {
        return !is_live(offset) && dice.below(4) < eagerness;
      };
      const std::uint64_t piece_runs = dice.coin() ? 3 : 30;
      actors::run_files made;
      std::unique_ptr<actors::rewriter> to;
      std::uint64_t from = 0;
      for (const run& r : m.appended) {
        const std::uint64_t cut = r.end_position();
        if (cut < m.end() && !dice.one_in(piece_runs)) continue;
        if (!to)
          to = std::make_unique<actors::rewriter>(m.files.disk(), m.files.new_number(), from,
                                                  dice.coin());
        members[dice.below(3)].copy_to(*to, std::exchange(from, cut), cut, dead);
        if (cut < m.end() && dice.coin()) continue;
        made.push_back(*std::exchange(to, {})->finish(cut));
        CHECK(storage::recover_runs(m.env, *made.back()).ok());
      }
      m.replace_files(std::move(made));
      m.check_rows();
      for (std::uint64_t i = 0; i < 12; ++i) {
        const std::uint64_t id = 1 + i % 3;
        std::uint64_t offset = i < 3 ? 0 : dice.below(m.next[id]);
        for (const auto found = m.read_from(id, offset); offset < m.next[id]; ++offset)
          REQUIRE((found.contains(offset) || !is_live(offset)));
      }
    }
  }
}

TEST_CASE("gaps: interleaved dead runs leave a row per stream, which is cleaned and copied") {
  for (const bool compress : {false, true}) {
    gapped_member leader(1, 300);
    leader.compact(always_dead, compress);
    CHECK(leader.files.tables()[0]->info.run_count == 3);
    REQUIRE(leader.open().ok());
    leader.work();
    CHECK(leader.read_from(1, 0).empty());
    stored_streams s;
    s.store->catch_up(offer_of(leader));
    s.work(20, &leader);
    REQUIRE(s.copied);
    CHECK(actors::find_holes(*s.log->streams(), {})->empty());
  }
}

TEST_CASE("gaps: a missing run between two gaps stays a hole") {
  gapped_member m(1, 40);
  const run lost = m.appended[20];
  actors::rewriter to(m.files.disk(), m.files.new_number(), 0);
  m.copy_to(to, 0, lost.position, always_dead);
  m.copy_to(to, lost.end_position(), m.end(), always_dead);
  m.replace_files({*to.finish(m.end())});
  const std::map<std::string, std::uint64_t> holes{{m.name_of(lost), lost.end_offset()}};
  CHECK(*actors::find_holes(*m.log->streams(), {}) == holes);
}

TEST_CASE("gaps: those from a member that was ahead hide no record after a recovery") {
  gapped_member ahead(1, 60);
  ahead.compact(always_dead);
  gapped_member m(1, 30);
  actors::rewriter to(m.files.disk(), m.files.new_number(), 0);
  ahead.copy_to(to, 0, m.end(), always_dead);
  m.replace_files({*to.finish(m.end())});
  m.files.apply({.round = 1});
  REQUIRE(actors::shorten_gaps(m.files, *m.files.read()->state).ok());
  CHECK(m.files.read()->content.round == 0);  // the log has no such round
  m.check_rows();
  const std::uint64_t offset = m.next[1]++;
  m.write(append_of(numbered(offset, 1), "s1"));
  CHECK(m.read_from(1, 0) == std::set{offset});
}

TEST_CASE("gaps: accepting a loss gives up the damaged run, and keeps the gaps") {
  gapped_member m(1, 40);
  m.compact([&](const run& r, std::uint64_t, const auto&) { return m.name_of(r) != "s2"; });
  m.env.flip_bit(m.files.tables()[0]->path, 1, 1);
  m.store.reset();
  m.log.reset();
  actors::loss_acceptor all(m.env, "/log", 0);
  const auto loss = all.assess();
  REQUIRE(loss.ok());
  CHECK((loss->records.size() == 1 && loss->records.contains("s2")));
  REQUIRE(all.accept(shared_bytes::from("members")).ok());
  REQUIRE(m.open().ok());
  CHECK(actors::find_holes(*m.log->streams(), {})->empty());
  CHECK(m.read_from(1, 0).empty());
}

/// Has 100 versions of one key, and has not worked on the round that has begun.
struct member_in_round : stored_streams {
  member_in_round() {
    write_control();
    settings_change change;
    change[number_of_setting(&stream_settings::compact)] = 1;
    write({.stream = "kept", .what = proto::op::create{change, 1'048'576}});
    const std::string value(500, 'v');
    for (int i = 0; i < 100; ++i) {
      proto::batch_encoder batch;
      batch.append({as_byte_span(value), as_byte_span(std::string_view("k")), {}, {}, {}});
      write(append_of(batch.finish().payload.text(), "kept"));
    }
    env.advance_ms(5000);
    const auto begin = log->streams()->with_state([&](const auto& state, const auto&) {
      return state.compaction().begin_command({env.now_ms(), env.now_ms()}, true);
    });
    write({.what = proto::op::compaction{begin.value_or("")}});
    store->set_peers({raft::node_id(2)});
  }

  void finish_round() {
    write({.what = proto::op::compaction{actors::compaction_table::finish_command(1)}});
  }
  void check_compacted() const {
    CHECK(log->streams()->files_round() == 1);
    CHECK(store->counts().unready.empty());
    const actors::read_outcome got = read(0);
    REQUIRE(got.code == errc::none);
    CHECK(got.as<records_reply>().first_offset() == record_offset(99));
  }
};

TEST_CASE("gaps: a node that has missed a round serves nothing until it has new files") {
  member_in_round leader;
  leader.work();
  leader.finish_round();
  member_in_round s;
  s.finish_round();
  s.work(5);
  CHECK(s.store->counts().unready.find("missed a compaction") != std::string::npos);
  CHECK(s.read(0).code == errc::unavailable);
  s.work(40, &leader);
  REQUIRE(s.open().ok());
  s.check_compacted();

  REQUIRE(leader.store->save().ok());
  stored_streams fresh;
  fresh.store->catch_up(offer_of(leader));
  fresh.work(20, &leader);
  CHECK((fresh.copied && fresh.log->streams()->files_round() == 1));
}

TEST_CASE("gaps: a repair waits until the sender has passed this node's round") {
  member_in_round s;
  s.work();
  const auto tables = s.log->streams()->tables();
  const record_offset position = s.read(0).as<records_reply>().frames.at(0).position;
  s.env.flip_bit(tables->files[tables->find(position.value())]->path, 100, 1);
  REQUIRE(s.store->repair(position).code() == errc::would_block);
  member_in_round peer;
  s.work(1, &peer);
  CHECK(s.store->repair(position).code() == errc::unavailable);
  peer.work();
  s.work(10, &peer);
  s.check_compacted();
}

}  // namespace cairn::testing::gap_test
