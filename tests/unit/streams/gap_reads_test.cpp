// What each kind of read shows of a stream with gaps and open transactions.
#include "actors/reads/read_scheduler.hpp"
#include "actors/streams/read/consumer_search.hpp"
#include "actors/subscriptions/backlog_count.hpp"
#include "tests/unit/streams/modelled_stream.hpp"
#include "tests/unit/streams/subscribed_state.hpp"

namespace cairn::testing::gap_reads_test {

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
  template <class Reply = records_reply>
  std::vector<Reply> answers() {
    std::vector<Reply> all;
    for (reads.log_grew(); reads.has_work();) {
      const actors::read_effects out = reads.work();
      const actors::stream_reader reader(log->streams(), log->reader());
      for (const auto& [id, question] : out.questions) {
        if (const auto* const wanted = std::get_if<actors::search>(&question)) {
          reads.found(id, reader.find(wanted->request));
        } else if (std::holds_alternative<actors::ask_leader>(question)) {
          reads.confirmed(id, {});
        } else {
          reads.fetched(id, reader.fetch(std::get<actors::segment_read>(question)));
        }
      }
      for (const auto& answer : out.answers) {
        REQUIRE(answer.second.code == errc::none);
        all.push_back(reply_as<Reply>(answer.second.reply));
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

TEST_CASE("gap reads: a linearizable list waits for what is open, but not for later transactions") {
  scheduled_stream s;
  s.append("a", true);
  s.append("b");
  s.reads.start(1, {last_query{"s"}, true}, 1);
  CHECK(s.answers<last_reply>().empty());
  s.append("c");
  CHECK(s.answers<last_reply>().empty());
  s.end(true);
  s.append("d", true);
  s.append("e");
  const auto lists = s.answers<last_reply>();
  REQUIRE(lists.size() == 1);
  CHECK(offsets_of(proto::record_walk(lists[0].frames)) == offsets{2});
}

TEST_CASE("gap reads: a list does not go on where a transaction before it is still open") {
  modelled_stream s;
  s.append("a", true);
  const last_query rest{.prefix = "s", .position = s.log->log().next_offset()};
  CHECK(s.ask({rest}).code == errc::offset_not_written);
  s.end(true);
  CHECK(s.ask({rest}).as<last_reply>().frames.size() == 1);
}

TEST_CASE("gap reads: the oldest committed record stands in for a last one that is gone") {
  modelled_stream s;
  s.append("a");
  const last_query then{.prefix = "s", .position = s.log->log().next_offset()};
  s.append("x", true);
  s.end(false);
  s.append("bab");
  const auto shown = [&] {
    return offsets_of(proto::record_walk(s.ask({then}).as<last_reply>().frames));
  };
  CHECK(shown() == offsets{0});
  SUBCASE("trimmed") {
    s.write({.stream = "s", .what = proto::op::trim{1}});
    CHECK(shown() == offsets{2});
  }
  SUBCASE("compacted") {
    s.begin_round();
    s.finish_round();
    CHECK(shown() == offsets{3});
  }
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

/// Has the subscription "sub" to the prefix "s".
struct subscribed_stream : modelled_stream {
  void subscribe() { command(creation_of("sub", to_prefix_s())); }
  void command(const v1::ConsumerCommand& c) {
    write({.what = proto::op::consumer{c.SerializeAsString()}});
  }
  void advance() {
    v1::ConsumerCommand c = proto::command_for({"sub"});
    *c.mutable_advance() = reply_to({work_query{{"sub"}}}).work().advance();
    command(c);
  }
  void miss_round() {
    begin_round();
    write({.what = proto::op::compaction{actors::compaction_table::finish_command(1)}});
  }
  [[nodiscard]] v1::ConsumerReply reply_to(const read_request& request) const {
    const read_outcome got = ask(request);
    REQUIRE_MESSAGE(got.code == errc::none, got.detail);
    return *got.as<consumers_reply>().consumers;
  }
};

TEST_CASE("gap reads: files that have missed a round say that a lag may be too high") {
  subscribed_stream s;
  s.append("a", true);
  s.end(false);
  s.append("b");
  s.subscribe();
  v1::SubscriptionSettings one;
  one.set_stream("s");
  s.command(creation_of("one", one));
  const auto described = [&s] { return s.reply_to({subscriptions_query{}}).subscriptions(); };
  const v1::SubscriptionList exact = described();
  REQUIRE(exact.subscriptions_size() == 2);
  for (const v1::Subscription& about : exact.subscriptions()) {
    CHECK(about.oldest().offset() == 1);
    CHECK(about.warning().empty());
  }
  s.miss_round();
  const v1::SubscriptionList doubted = described();
  REQUIRE(doubted.subscriptions_size() == 2);
  for (const v1::Subscription& about : doubted.subscriptions())
    CHECK(about.warning().starts_with("The lag may be too high"));
}

TEST_CASE("gap reads: files that have missed a round do not turn a repeated seek forward") {
  subscribed_stream s;
  s.append("a");
  auto to = std::make_shared<v1::SeekOptions>();
  to->set_from_position(s.log->log().next_offset().value());
  s.append("b", true);
  s.end(false);
  v1::ConsumerCommand back = proto::command_for({"sub"});
  back.mutable_seek()->set_from_position(s.log->log().next_offset().value());
  s.append("cd");
  s.subscribe();
  s.advance();
  // A seek back has kept offset 0 and the aborted offset 1. The next starts between the two.
  back.mutable_plan()->set_goes_back(true);
  v1::SeekPlan::Cut& cut = *back.mutable_plan()->add_cuts();
  cut.set_stream_id(actors::view_of(*s.log->streams(), "s").id);
  cut.set_offset(2);
  s.command(back);
  s.advance();
  CHECK(s.reply_to({seek_query{{"sub"}, to}}).seek().plan().goes_back());
  s.miss_round();
  CHECK(s.reply_to({seek_query{{"sub"}, to}}).seek().plan().goes_back());
}

TEST_CASE("gap reads: a backlog has each offset once if compaction runs between its pages") {
  bool have_overlapped = false;
  for (int moment = 0; moment < 6; ++moment) {
    CAPTURE(moment);
    subscribed_stream s;
    for (int i = 0; i < 40; ++i)
      s.append("a");
    s.subscribe();
    s.begin_round();
    actors::backlog_count count({"sub"});
    std::uint64_t in_pages = 0;
    for (int page = 0; !count.is_complete(); ++page) {
      if (page == moment) s.finish_round();
      const actors::budget_override short_pages([] { return std::uint64_t{7}; });
      const v1::ConsumerReply found = s.reply_to({count.next_page()});
      for (const auto& some : found.backlog().streams())
        in_pages += some.end() - some.first();
      count.take(found.backlog());
    }
    have_overlapped |= in_pages > 40;
    s.command(count.command());
    CHECK(s.reply_to({subscriptions_query{"sub"}}).subscriptions().subscriptions(0).lag_records() ==
          40);
  }
  CHECK(have_overlapped);
}

TEST_CASE("gap reads: a consumer's scan finds no aborted record if a round finishes meanwhile") {
  modelled_stream s;
  s.append("a", true);
  s.end(false);
  s.append("b");
  s.begin_round();
  bool has_finished = false;
  const actors::budget_override interrupts([&] {
    if (!std::exchange(has_finished, true)) s.finish_round();
    return UINT64_MAX;
  });
  v1::SubscriptionSettings selection;
  selection.set_prefix("s");
  offsets found;
  const auto take = [&](const auto&, const auto&, actors::live_range live) {
    found.push_back(live.first);
    return true;
  };
  read_outcome out;
  actors::log_stretch all{0, s.log->log().next_offset().value()};
  const auto next = actors::consumer_search(*s.log->streams(), actors::disk_use::records, out, 0)
                        .scan(selection, all, 100, take);
  REQUIRE(has_finished);
  REQUIRE(next.ok());
  CHECK(*next == all.end);
  CHECK(found == offsets{1});
}

TEST_CASE("gap reads: a count with gaps has each offset once, whenever a round finishes") {
  for (int moment = 0; moment < 6; ++moment) {
    CAPTURE(moment);
    modelled_stream s;
    for (int i = 0; i < 40; ++i)
      s.append("a");
    s.begin_round();
    int calls = 0;
    const actors::budget_override interrupts([&] {
      if (calls++ == moment) s.finish_round();
      return UINT64_MAX;
    });
    v1::SubscriptionSettings selection;
    selection.set_prefix("s");
    std::uint64_t counted = 0;
    const auto count = [&](const auto&, const auto&, actors::live_range live) {
      counted += live.end - live.first;
      return true;
    };
    read_outcome out;
    actors::log_stretch all{.end = s.log->log().next_offset().value(), .with_gaps = true};
    REQUIRE(actors::consumer_search(*s.log->streams(), actors::disk_use::records, out, 0)
                .scan(selection, all, 1000, count)
                .ok());
    CHECK(counted == 40);
  }
}

}  // namespace cairn::testing::gap_reads_test
