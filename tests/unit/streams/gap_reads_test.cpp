// What each kind of read shows of a stream with gaps and open transactions.
#include "actors/reads/read_scheduler.hpp"
#include "actors/state/compaction_table.hpp"
#include "proto/cairn/v1/transaction.pb.h"
#include "proto/record_walk.hpp"
#include "storage/sim/sim_random.hpp"
#include "tests/unit/streams/tiered_streams.hpp"

#include <set>

namespace cairn::testing::gap_reads_test {

using actors::read_outcome;
using offsets = std::vector<std::uint64_t>;

/// Each key is a letter, and each value names its offset.
offsets offsets_of(proto::record_walk walk) {
  offsets all;
  for (proto::record_view record; walk.next(record);) {
    if (walk.is_event()) continue;
    all.push_back(walk.offset().value());
    REQUIRE((record.tombstone || as_text(record.value) == fmt::format("{:300}", all.back())));
  }
  REQUIRE(walk.ok());
  return all;
}

offsets offsets_of(const records_reply& page) {
  offsets all = offsets_of(proto::record_walk(page.frames, page.start));
  REQUIRE(all.empty() == page.frames.empty());
  if (!all.empty()) REQUIRE(all[0] == page.first_offset().value());
  return all;
}

records_query query_from(std::uint64_t offset, std::uint32_t limit = 100) {
  return {.stream = "s", .page = {record_offset(offset), limit}};
}

/// The compacted stream "s", one transactional producer, and a model of what readers may see.
struct modelled_stream : bucket_test::tiered {
  modelled_stream() {
    settings_change settings;
    settings[number_of_setting(&stream_settings::compact)] = 1;
    settings[number_of_setting(&stream_settings::tombstone_ms)] = 0;
    write({.stream = "s", .what = proto::op::create{settings}});
    v1::TransactionCommand c;
    c.set_epoch(-1);
    c.mutable_init()->set_timeout_ms(900'000);
    c.mutable_init()->set_fresh_producer_id(7);
    send(c);
  }

  void send(v1::TransactionCommand c) {
    c.set_id("t");
    c.set_producer_id(7);
    write({.what = proto::op::transaction{c.SerializeAsString()}});
  }

  /// One run. A capital letter is a tombstone.
  void append(std::string_view letters, bool in_transaction = false) {
    proto::batch_encoder batch;
    for (const char letter : letters) {
      const std::string key(1, key_of(letter));
      const std::string value = letter == key[0] ? fmt::format("{:300}", next) : "";
      batch.append({as_byte_span(value),
                    as_byte_span(key),
                    {},
                    proto::value_kind::text,
                    {},
                    {},
                    value.empty()});
      if (in_transaction) open_offsets.push_back(next);
      live[next++] = letter;
    }
    const proto::encoded_records records = batch.finish();
    proto::command c = append_of(records.payload.text(), "s", records.record_count);
    if (in_transaction) {
      v1::TransactionCommand add;
      add.mutable_add()->add_streams("s");
      send(add);
      proto::append_identity identity = proto::identity_of_producer("7", 0, sequence);
      identity.batch = true;
      c.identity = identity;
      c.transaction = "t";
      c.producer_id = 7;
      sequence += letters.size();
    }
    write(c);
  }

  void end(bool commits) {
    v1::TransactionCommand c;
    c.mutable_end()->set_commits(commits);
    send(c);
    for (const std::uint64_t offset : std::exchange(open_offsets, {})) {
      if (!commits) live.erase(offset);
    }
  }

  /// Readers hide purged tombstones from here on, though the files still have them.
  void begin_round() {
    env.advance_ms(2000);
    write_control();
    const auto body =
        log->streams()->with_state([this](const actors::stream_state& state, const auto&) {
          return state.compaction().begin_command({env.now_ms(), env.now_ms()}, true);
        });
    if (body) write({.what = proto::op::compaction{*body}});
    const std::uint64_t purged = info().purged_offset.value();
    std::erase_if(live, [&](const auto& one) {
      return one.first < purged && one.second != key_of(one.second);
    });
  }

  void finish_round(bool uploads = false) {
    uploads ? run(40) : work(40);
    const std::uint64_t round = log->streams()->with_state(
        [](const actors::stream_state& state, const auto&) { return state.compaction().round(); });
    write({.what = proto::op::compaction{actors::compaction_table::finish_command(round)}});
    std::set<char> later;
    for (std::uint64_t offset = info().compacted_offset.value(); offset-- > 0;) {
      if (live.contains(offset) && !later.insert(key_of(live[offset])).second) live.erase(offset);
    }
  }

  static char key_of(char letter) { return static_cast<char>(letter | 0x20); }
  [[nodiscard]] std::uint64_t stable() const {
    return open_offsets.empty() ? next : open_offsets[0];
  }
  [[nodiscard]] stream_info info() const {
    return ask({stream_query{"s"}}).as<stream_reply>().info;
  }
  [[nodiscard]] offsets live_in(std::uint64_t from, std::uint64_t to) const {
    offsets all;
    for (auto it = live.lower_bound(from); it != live.end() && it->first < to; ++it)
      all.push_back(it->first);
    return all;
  }

  /// In two parts, as with a SegmentActor.
  [[nodiscard]] read_outcome ask_cold(const read_request& request) const {
    const actors::stream_reader reader(log->streams(), log->reader());
    read_outcome got = reader.find(request);
    if (got.unread) actors::add_records(got, reader.fetch(got.unread->read));
    return got.pack ? ask(request) : got;
  }

  void check_page(const records_query& query, const read_outcome& got) const {
    REQUIRE_MESSAGE(got.code == errc::none, got.detail);
    const auto& reply = got.as<records_reply>();
    const std::uint64_t from = reply.start.value();
    const std::uint64_t to = reply.searched_to.value();
    const std::uint64_t reach = query.uncommitted ? next : stable();
    REQUIRE(reply.stable.value() == stable());
    REQUIRE((from < reach ? from < to && to <= reach : to == from));
    REQUIRE(offsets_of(reply) == live_in(from, to));
  }

  void check_record(std::uint64_t offset) const {
    records_query query = query_from(offset, 1);
    query.needs_record = true;
    for (const read_outcome& got : {ask({query}), ask_cold({query})}) {
      const errc if_stable = live.contains(offset) ? errc::none : errc::offset_removed;
      REQUIRE(got.code == (offset < stable() ? if_stable : errc::offset_not_written));
      if (got.code != errc::offset_removed) continue;
      REQUIRE(got.bounds.lowest.value() > offset);
      REQUIRE(live_in(offset, got.bounds.lowest.value()).empty());
    }
  }

  void check_log() const {
    const read_outcome last = ask({last_query{"s"}});
    REQUIRE_MESSAGE(last.code == errc::none, last.detail);
    offsets all;
    for (record_offset at; at < last.as<last_reply>().position;) {
      const read_outcome got = ask_cold({log_query{"s", {at, 7}}});
      REQUIRE_MESSAGE(got.code == errc::none, got.detail);
      const auto& reply = got.as<records_reply>();
      REQUIRE(reply.stable == last.as<last_reply>().position);
      REQUIRE(reply.searched_to > at);
      at = reply.searched_to;
      std::ranges::copy(offsets_of(proto::record_walk(reply.frames)), std::back_inserter(all));
    }
    REQUIRE(all == live_in(0, stable()));
    if (!all.empty()) all = {all.back()};
    REQUIRE(offsets_of(proto::record_walk(last.as<last_reply>().frames)) == all);
  }

  void check_all() const {
    REQUIRE(info().bounds.lowest.value() == 0);
    REQUIRE(info().stable_offset.value() == stable());
    for (std::uint64_t offset = 0; offset <= next; ++offset) {
      CAPTURE(offset);
      records_query query = query_from(offset, offset % 3 == 0 ? 20 : 1);
      query.uncommitted = offset % 2 == 0;
      check_page(query, ask({query}));
      check_page(query, ask_cold({query}));
      check_record(offset);
    }
    check_log();
  }

  std::map<std::uint64_t, char> live;
  offsets open_offsets;
  std::uint64_t next = 0;
  std::uint64_t sequence = 0;
};

TEST_CASE("gap reads: every read agrees with a model, on the disk and in the bucket") {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAPTURE(seed);
    sim_random dice(seed);
    modelled_stream s;
    for (int round = 0; round < 3; ++round) {
      for (int i = 0; i < 30; ++i) {
        std::string letters(1 + dice.below(3), ' ');
        for (char& letter : letters)
          letter =
              static_cast<char>((dice.below(5) == 0 ? 65U : 97U) + dice.below(1 + dice.below(26)));
        s.append(letters, dice.below(2) == 0);
        if (dice.below(4) == 0) s.end(dice.below(2) == 0);
        s.fill(4, 1);  // spreads the stream over many tables
      }
      s.begin_round();
      s.check_all();
      s.finish_round(seed % 2 == 0);
      s.check_all();
    }
    CHECK(s.info().purged_offset.value() > 0);
    CHECK(s.target->packs().empty() == (seed % 2 == 1));
  }
}

TEST_CASE("gap reads: the last record is found behind aborted ones, also once they are gaps") {
  modelled_stream s;
  for (const std::string_view committed : {"", "ab"}) {
    if (!committed.empty()) s.append(committed);
    for (int i = 0; i < 2; ++i) {
      s.append("cd", true);
      s.check_all();
      s.end(false);
    }
    s.begin_round();
    s.check_all();
    s.finish_round();
    s.check_all();
  }
}

TEST_CASE("gap reads: an open transaction stops only the readers that select it") {
  modelled_stream s;
  s.append("a");
  s.append("bc", true);
  s.fill(1, 1);
  CHECK(s.ask({log_query{"kept"}}).as<records_reply>().frames.size() == 1);
  CHECK(offsets_of(proto::record_walk(s.ask({log_query{}}).as<records_reply>().frames)) ==
        offsets{0});
  set_query set;
  for (std::uint64_t offset = 0; offset < 5; ++offset)
    set.places.push_back({"s", record_offset(offset)});
  CHECK(s.ask({set}).as<set_reply>().ready == std::vector<std::size_t>{0, 4});
  set.uncommitted = true;
  CHECK(s.ask({set}).as<set_reply>().ready == std::vector<std::size_t>{0, 1, 2, 4});
}

struct scheduled_stream : modelled_stream {
  /// The pages that are answered now.
  std::vector<records_reply> answers() {
    std::vector<records_reply> all;
    for (reads.log_grew(); reads.has_work();) {
      const actors::read_effects out = reads.work();
      const actors::stream_reader reader(log->streams(), log->reader());
      for (const auto& [id, question] : out.questions) {
        if (const auto* const wanted = std::get_if<actors::search>(&question)) {
          reads.found(id, reader.find(wanted->request));
        } else {
          reads.fetched(id, reader.fetch(std::get<actors::segment_read>(question)));
        }
      }
      for (const auto& answer : out.answers) {
        REQUIRE(answer.second.code == errc::none);
        all.push_back(answer.second.as<records_reply>());
      }
    }
    return all;
  }

  actors::admission_control admission{actors::log_limits{}};
  actors::log_observer observer;
  actors::read_scheduler reads{log->streams(), log->reader(), admission, observer};
};

TEST_CASE("gap reads: a tail waits through an abort, and misses nothing that commits later") {
  scheduled_stream s;
  const read_page tail{.start = start_before_end{}, .wait = std::chrono::seconds(1)};
  s.append("ab", true);
  s.reads.start(1, {records_query{.stream = "s", .page = tail}}, 1);
  CHECK(s.answers().empty());
  s.end(false);
  s.append("cd", true);
  s.reads.start(2, {records_query{.stream = "s", .page = tail}}, 1);
  s.reads.start(3, {log_query{"s", tail}}, 1);
  CHECK(s.answers().empty());
  s.end(true);
  const auto pages = s.answers();
  REQUIRE(pages.size() == 3);
  CHECK(pages[0].start.value() == 0);
  for (const records_reply& page : pages)
    CHECK(offsets_of(proto::record_walk(page.frames)) == offsets{2, 3});
}

TEST_CASE("gap reads: one attempt stops in a long gap, and the scheduler goes on to the record") {
  scheduled_stream s;
  for (const char letter : std::string_view("ABCDEFGHIJKLMNOPQRSTUVWXYz"))
    s.append({&letter, 1});
  s.begin_round();
  s.finish_round();
  s.begin_round();
  CHECK(s.ask({query_from(0, 1)}).as<records_reply>().frames.empty());
  s.reads.start(1, {query_from(0, 1)}, 1);
  const auto pages = s.answers();
  REQUIRE(pages.size() == 1);
  CHECK(pages[0].start.value() == 0);
  CHECK(offsets_of(pages[0]) == offsets{25});
}

TEST_CASE("gap reads: files that have missed a round do not show what the state has forgotten") {
  modelled_stream s;
  s.append("a", true);
  s.end(false);
  s.begin_round();
  s.write({.what = proto::op::compaction{actors::compaction_table::finish_command(1)}});
  CHECK(s.ask({query_from(0)}).code == errc::unavailable);
  CHECK(s.ask({log_query{"s"}}).code == errc::unavailable);
  CHECK(s.ask({last_query{"s"}}).code == errc::unavailable);
}

}  // namespace cairn::testing::gap_reads_test
