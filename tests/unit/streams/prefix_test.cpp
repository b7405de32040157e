// A reader of a rare prefix jumps, and gets what a scan would have found.
#include "actors/streams/live/live_scan.hpp"
#include "actors/streams/read/prefix_scan.hpp"
#include "actors/subscriptions/backlog_count.hpp"
#include "proto/record_filter.hpp"
#include "tests/unit/streams/append_model.hpp"
#include "tests/unit/streams/subscribed_state.hpp"

namespace cairn::testing::prefix_test {
namespace {

using actors::read_outcome;
using positions = std::vector<std::uint64_t>;

struct passage {
  positions found;
  std::uint64_t work = 0;
  bool jumped = false;
};

/// The streams that start with "s", among many others.
struct crowded_log : gap_reads_test::modelled_stream {
  /// 50 runs in each entry.
  void crowd(std::uint64_t entries) {
    std::vector<std::string> names(50);
    std::vector<proto::command> parts(names.size());
    for (std::size_t i = 0; i < names.size(); ++i) {
      names[i] = fmt::format("other/{}", i);
      parts[i] = records_for(names[i], 40);
    }
    for (; entries > 0; --entries)
      commit(entry_of_write(parts, log->log().next_index(), record_offset(size()), env.now_ms()));
  }

  void change(sim_random& dice) {
    const std::string name = fmt::format("{}/{}", dice.below(4) == 0 ? "t" : "s", dice.below(4));
    const std::uint64_t kind = dice.below(12);
    const actors::stream_view view = actors::view_of(*log->streams(), std::string_view(name));
    if (kind == 0) return write({.stream = name, .what = proto::op::remove{}});
    if (kind == 1)
      return write({.stream = name, .what = proto::op::trim{view.info.bounds.next.value() / 2}});
    if (kind == 2) return end(dice.below(2) == 0);
    if (kind == 3) return fork_from(view.id);
    for (std::uint64_t i = 1 + dice.below(6); i > 0; --i) {
      if (kind < 8) {
        append(std::string(1, static_cast<char>('a' + dice.below(9))), kind % 2 == 0);
      } else {
        write(append_of("\x0a\x03\x0a\x01x\x0a\x03\x0a\x01y", name, 2));
      }
      model.note(kind < 8 ? "s" : name);
    }
  }

  void fork_from(std::uint64_t source) {
    const std::string name = fmt::format("s/fork/{}", size());
    proto::command c = append_of("\x0a\x03\x0a\x01x", name);
    c.durable = {.creates = true, .content_type = "text/plain", .fork = {source}};
    write(c);
    model.note(name);
  }

  [[nodiscard]] std::uint64_t size() const { return log->log().next_offset().value(); }

  /// The live runs and the events. A reader that wants no runs never jumps.
  [[nodiscard]] passage pass(actors::prefix_scan::options wanted) const {
    wanted.end = size();
    wanted.with_events = true;
    const auto held = log->streams()->tables();
    const actors::table_view tables(*held);
    passage all;
    for (read_outcome out; wanted.from < wanted.end;) {
      actors::prefix_scan rows(*log->streams(), tables, wanted, actors::disk_use::bucket, out);
      const auto take = [&](const actors::stream_state& state, const auto&) {
        for (const storage::run& r : rows.runs()) {
          const auto* const s = state.find(r.stream);
          if (s != nullptr && !prefix_selects(wanted.prefix, s->name)) continue;
          if (!actors::liveness(state).of(r)) continue;
          REQUIRE(tables.number_of(r.position) == rows.table());
          rows.count_match();
          all.found.push_back(r.position);
        }
      };
      while (rows.goes_on()) {
        REQUIRE(rows.step().ok());
        log->streams()->with_state(take);
      }
      REQUIRE(rows.position() > wanted.from);
      wanted.from = rows.position();
      all.work += rows.work();
      all.jumped = all.jumped || rows.jumps();
    }
    return all;
  }

  /// The frames of the streams with the prefix `shown`, in all pages.
  [[nodiscard]] positions pages(log_query query, std::string_view shown, bool is_cold) {
    env.set_reads_cached(!is_cold);
    positions all;
    for (bool more = true; more;) {
      const read_outcome got = ask_cold({query});
      REQUIRE_MESSAGE(got.code == errc::none, got.detail);
      const auto& reply = got.as<records_reply>();
      for (const record_frame& frame : reply.frames) {
        if (frame.stream.starts_with(shown)) all.push_back(frame.position.value());
      }
      more = reply.searched_to < reply.stable;
      REQUIRE((!more || reply.searched_to > reply.start));
      query.page.start = reply.searched_to;
    }
    env.set_reads_cached(true);
    return all;
  }

  void compare(sim_random& dice) {
    for (const std::string_view prefix : {"s", "s/1", "s~", "none"}) {
      CAPTURE(std::string(prefix));
      const std::uint64_t from = dice.below(size() / 2);
      const std::uint64_t from_ms =
          dice.below(3) == 0 ? static_cast<std::uint64_t>(env.now_ms()) - dice.below(90'000) : 0;
      actors::prefix_scan::options wanted{.prefix = prefix,
                                          .from = from,
                                          .from_ms = from_ms,
                                          .work_max = 2000 + dice.below(30'000)};
      const passage jump = pass(wanted);
      wanted.runs_wanted = 0;
      const passage scan = pass(wanted);
      REQUIRE(!scan.jumped);
      REQUIRE(jump.found == scan.found);
      if (jump.jumped) ++jumps;
    }
    const positions expected = pages({"", {record_offset(0), 100'000}}, "s", false);
    REQUIRE(pages({"s", {record_offset(0), 20}}, "", false) == expected);
    REQUIRE(pages({"s", {record_offset(0), 100}}, "", true) == expected);
  }

  /// The positions of all that a reader gets. Events have the highest bit set.
  [[nodiscard]] positions shown(log_query query, const proto::record_filter& filter) const {
    positions all;
    for (bool more = true; more;) {
      const read_outcome got = ask_cold({query});
      REQUIRE_MESSAGE(got.code == errc::none, got.detail);
      const auto& reply = got.as<records_reply>();
      proto::record_walk walk(reply.frames);
      for (proto::record_view record; walk.next(record);) {
        if (walk.is_event() || filter.matches(record))
          all.push_back(walk.position().value() | (walk.is_event() ? k_event : 0));
      }
      more = reply.searched_to < reply.stable;
      query.page.start = reply.searched_to;
    }
    return all;
  }

  [[nodiscard]] tail_reply tail(tail_query query) const {
    for (int steps = 0; !query.so_far.is_complete; ++steps) {
      REQUIRE(steps < (actors::budget_override::next() == UINT64_MAX ? 100 : 1000));
      const read_outcome got = ask_cold({query});
      REQUIRE_MESSAGE(got.code == errc::none, got.detail);
      query.so_far = got.as<tail_reply>();
    }
    return query.so_far;
  }

  /// The model: read all from the start, and keep the end.
  void compare_last(const std::string& prefix, const std::vector<std::string>& where,
                    std::initializer_list<std::uint64_t> counts) const {
    const auto filter = std::make_shared<proto::record_filter>(*proto::record_filter::parse(where));
    const positions all = shown({prefix, {{}, 10'000}}, *filter);
    positions records;
    std::ranges::copy_if(all, std::back_inserter(records), [](auto at) { return at < k_event; });
    for (const std::uint64_t count : counts) {
      INFO("the last ", count, " of '", prefix, "', conditions: ", where.size());
      const tail_reply found = tail({prefix, count, where.empty() ? nullptr : filter});
      REQUIRE(found.records == std::min<std::uint64_t>(count, records.size()));
      if (found.records > 0)
        REQUIRE(found.start.value() == records[records.size() - found.records]);
      positions expected = all;
      std::erase_if(expected, [&](auto at) { return (at & ~k_event) < found.start.value(); });
      if (found.records == 0)
        REQUIRE(std::ranges::all_of(expected, [](auto at) { return at >= k_event; }));
      const auto quiet = std::make_shared<quiet_ranges>(found.quiet);
      REQUIRE(shown({prefix, {found.start, 10'000}, quiet}, *filter) == expected);
    }
  }

  /// One record in each of these streams.
  void fill_streams(std::string_view prefix, std::uint64_t count) {
    std::vector<std::string> names(100);
    std::vector<proto::command> parts(names.size());
    for (std::uint64_t made = 0; made < count;) {
      for (std::size_t i = 0; i < names.size(); ++i) {
        names[i] = fmt::format("{}{}", prefix, made++ * 7919 % count);
        parts[i] = append_of("\x0a\x03\x0a\x01x", names[i]);
      }
      commit(entry_of_write(parts, log->log().next_index(), record_offset(size()), env.now_ms()));
    }
  }

  static constexpr std::uint64_t k_event = std::uint64_t{1} << 63U;
  int jumps = 0;
  append_model model{*this};  ///< of change()
};

TEST_CASE("prefix: a jump finds what a scan finds, on the disk and in the bucket") {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAPTURE(seed);
    sim_random dice(seed);
    crowded_log node;
    for (int round = 0; round < 3; ++round) {
      for (int i = 0; i < 25; ++i) {
        node.change(dice);
        node.crowd(dice.below(12) == 0 ? 15 : dice.below(2));
      }
      node.begin_round();
      node.compare(dice);
      node.finish_round(seed % 2 == 0);
      node.compare(dice);
    }
    CHECK(node.jumps >= 8);
    CHECK(node.target->packs().empty() == (seed % 2 == 1));
  }
}

TEST_CASE("prefix: the last records are found if a new table gets an append during the search") {
  int interrupted = 0;
  for (int moment = 0; moment < 12; ++moment) {
    CAPTURE(moment);
    crowded_log node;
    for (int i = 0; i < 3; ++i)
      node.write(append_of("\x0a\x03\x0a\x01x", "s/0"));
    node.crowd(20);
    int calls = 0;
    const actors::budget_override interrupts([&] {
      if (calls++ == moment) {
        REQUIRE(node.store->save().ok());
        node.write(append_of("\x0a\x03\x0a\x01y", "s/0"));
        ++interrupted;
      }
      return UINT64_MAX;
    });
    CHECK(node.tail({"s/", 3}).records == 3);
  }
  CHECK(interrupted > 4);  // the first four moments come before the search takes its tables
}

TEST_CASE("prefix: a jump that runs out of work resumes after the last run that it gave") {
  crowded_log node;
  positions expected;
  for (int table = 0; table < 12; ++table) {
    for (int stream = 0; stream < 3; ++stream) {
      expected.push_back(node.size());
      node.write(append_of("x", fmt::format("s/{}", stream)));
    }
    node.crowd(2);
    REQUIRE(node.store->save().ok());
  }
  for (std::uint64_t work = 600; work < 720; ++work) {
    CAPTURE(work);
    const passage got = node.pass({.prefix = "s/", .work_max = work});
    REQUIRE(got.jumped);
    REQUIRE(got.found == expected);
  }
}

TEST_CASE("last: it starts where a read of everything has that many records left") {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    CAPTURE(seed);
    sim_random dice(seed);
    crowded_log node;
    const auto compare = [&] {
      for (const char* const prefix : {"s", "s/1", "s~", "t/", "none"})
        node.compare_last(prefix, {}, {0, 1, 2 + dice.below(10), dice.below(100), UINT64_MAX});
      node.compare_last("s", {"key!=a", "key!=b", "key^="}, {1, dice.below(20), 1000});
    };
    for (int round = 0; round < 3; ++round) {
      for (int i = 0; i < 25; ++i) {
        node.change(dice);
        if (dice.below(8) == 0) node.append(dice.below(2) == 0 ? "abCdaE" : "cAb");
        node.crowd(dice.below(12) == 0 ? 8 : dice.below(2));
      }
      node.begin_round();
      compare();
      node.finish_round(seed % 2 == 0);
      compare();
    }
    CHECK(node.target->packs().empty() == (seed % 2 == 1));
  }
}

/// Each function pages through one kind of search, and returns all that it has found.
struct paged_log : crowded_log {
  using names = std::vector<std::string>;

  template <class Query>
  [[nodiscard]] typename Query::reply reply_to(const Query& query) const {
    const read_outcome got = ask_cold({query});
    REQUIRE_MESSAGE(got.code == errc::none, got.detail);
    return got.as<typename Query::reply>();
  }
  void command(const v1::ConsumerCommand& c) {
    const std::string body = c.SerializeAsString();
    write({.what = proto::op::consumer{body}});
  }

  [[nodiscard]] positions last_records() const {
    positions all;
    for (last_query query{"s"};;) {
      const last_reply got = reply_to(query);
      for (const record_frame& frame : got.frames)
        all.push_back(frame.position.value());
      if (got.resume_after.empty()) return all;
      REQUIRE(got.resume_after > query.after);
      query.after = got.resume_after;
    }
  }

  [[nodiscard]] std::uint64_t backlog() const {
    actors::backlog_count count({"idle"});
    while (!count.is_complete()) {
      const std::uint64_t from = count.next_page().from;
      count.take(reply_to(count.next_page()).consumers->backlog());
      REQUIRE(count.next_page().from > from);
    }
    return count.records();
  }

  /// The offsets from the first to the last that a new subscription gets, for each stream.
  [[nodiscard]] auto advances() {
    const std::string name = fmt::format("sub{}", size());
    command(creation_of(name, to_prefix_s()));
    std::map<std::uint64_t, std::pair<std::uint64_t, std::uint64_t>> all;
    for (;;) {
      const v1::ConsumerReply::Work got = reply_to(work_query{{name}}).consumers->work();
      if (!got.has_advance()) return all;
      for (const v1::Advance::Records& some : got.advance().records()) {
        auto& span = all.try_emplace(some.stream_id(), some.offset(), some.offset()).first->second;
        REQUIRE(some.offset() >= span.second);
        span.second = some.offset() + some.count();
      }
      v1::ConsumerCommand c = proto::command_for({name});
      *c.mutable_advance() = got.advance();
      command(c);
    }
  }

  /// Here and in live_runs(), a gap row may come more than once.
  [[nodiscard]] auto saved_runs() const {
    std::pair<positions, std::set<std::uint64_t>> all;
    for (saved_runs_query query{"s", 0, size()}; query.from < query.to;) {
      const auto got = proto::decode_page(reply_to(query).page);
      REQUIRE(got.ok());
      for (const proto::saved_run& r : got->runs)
        r.is_gap() ? void(all.second.insert(r.position)) : all.first.push_back(r.position);
      REQUIRE(got->end > query.from);
      query.from = got->end;
    }
    return all;
  }

  [[nodiscard]] auto live_runs() const {
    std::pair<positions, std::set<std::uint64_t>> all;
    actors::live_scan scan(*log->streams(), 0, size());
    while (scan.next()) {
      for (const actors::live_run& r : scan.runs())
        r.is_gap() ? void(all.second.insert(r.position)) : all.first.push_back(r.position);
    }
    REQUIRE(scan.outcome().ok());
    return all;
  }

  [[nodiscard]] names lists() const {
    names all;
    set_query every;
    saved_streams_query saved{"s"};
    do {
      const auto got = proto::decode_page(reply_to(saved).page);
      REQUIRE(got.ok());
      for (const proto::saved_stream& s : got->streams)
        every.places.push_back({all.emplace_back(s.name)});
      saved.from = got->next_id;
    } while (saved.from != 0);
    for (const std::size_t ready : reply_to(every).ready)
      all.push_back(every.places[ready].stream);
    for (const stream_info& s : reply_to(list_query{"s"}).streams)
      all.push_back(s.name);
    for (const topic_info& topic : reply_to(topics_query{}).topics)
      all.push_back(topic.stream);
    for (const removal_info& removal : reply_to(removals_query{}).removals)
      all.push_back(std::to_string(removal.position));
    for (const usage_part& part : reply_to(usage_query{"other/"}).parts)
      all.push_back(part.name);
    all.push_back(reply_to(stream_cursors_query{}).consumers->SerializeAsString());
    return all;
  }

  /// Checks that the search has the same result with every budget, and returns that result.
  static auto at_all_budgets(sim_random& dice, const std::string& what, const auto& search) {
    auto expected = search();
    for (const std::uint64_t fixed : {1U, 2U, 3U, 0U, 0U, 0U}) {
      INFO(what, " with the budget ", fixed, " (0: random)");
      const actors::budget_override lowered(
          [&] { return fixed != 0 ? fixed : 1 + dice.below(std::uint64_t{2} << dice.below(8)); });
      CHECK((search() == expected));
    }
    return expected;
  }

  void check_reads(sim_random& dice, const append_model::selection& wanted) {
    for (const std::uint64_t work : {2U, 5U, 11U, 23U, 47U}) {
      const auto jump = [&] { return pass({.prefix = "s", .work_max = work}).found; };
      CHECK(model.runs_at(at_all_budgets(dice, "jumps", jump)) == wanted.runs);
    }
    const auto read_log = [&] { return pages({"s"}, "", dice.coin()); };
    CHECK(model.runs_at(at_all_budgets(dice, "the log", read_log)) == wanted.runs);
    for (const std::uint64_t count : {1U, 7U, 1000U}) {
      const auto found = at_all_budgets(dice, "last=N", [&] {
        const tail_reply got = tail({"s", count});
        return std::pair(got.start, got.records);
      });
      REQUIRE(found.second == std::min<std::uint64_t>(count, wanted.records.size()));
      CHECK(found.first.value() == wanted.records.at(wanted.records.size() - found.second));
    }
    const positions of_stream = at_all_budgets(dice, "a stream", [&] {
      positions all;
      for (std::uint64_t at = 0; at < stable();) {
        const records_query query = gap_reads_test::query_from(at);
        const read_outcome got = ask_cold({query});
        check_page(query, got);
        std::ranges::copy(gap_reads_test::offsets_of(got.as<records_reply>()),
                          std::back_inserter(all));
        at = got.as<records_reply>().searched_to.value();
      }
      return all;
    });
    CHECK(of_stream == live_in(0, stable()));
    positions newest;
    for (const auto& one : wanted.streams)
      newest.push_back(one.second.last_run);
    const positions last = at_all_budgets(dice, "last records", [&] { return last_records(); });
    CHECK(model.runs_at(last) == newest);
  }

  /// These searches also find removed runs that are still stored.
  void check_copies(sim_random& dice, positions wanted) const {
    const auto live_among = [&](const positions& found) {
      positions runs = model.runs_at(found);
      std::erase_if(runs, [&](auto at) { return !std::ranges::binary_search(wanted, at); });
      return runs;
    };
    const auto saved = at_all_budgets(dice, "a backup", [&] { return saved_runs(); });
    CHECK(live_among(saved.first) == wanted);
    std::erase_if(wanted, [&](auto at) { return at < log->streams()->tables()->local_from; });
    REQUIRE(!wanted.empty());
    const auto local = at_all_budgets(dice, "live runs", [&] { return live_runs(); });
    CHECK(live_among(local.first) == wanted);
  }

  void check_streams(sim_random& dice, const append_model::selection& wanted) {
    const std::uint64_t lag = at_all_budgets(dice, "the backlog", [&] { return backlog(); });
    CHECK(lag >= wanted.records.size());
    CHECK(lag <= wanted.records.size() + wanted.gaps);
    const names listed = at_all_budgets(dice, "lists", [&] { return lists(); });
    const auto spans = at_all_budgets(dice, "a subscription", [&] { return advances(); });
    CHECK(spans.size() == wanted.streams.size());
    for (const auto& one : wanted.streams) {
      CAPTURE(one.first);
      CHECK(std::ranges::count(listed, one.first) >= 3);  // saved, ready and listed
      CHECK((spans.at(one.second.id) == std::pair(one.second.first, one.second.end)));
    }
  }
};

TEST_CASE("budgets: each search agrees with a model, wherever it stops and resumes") {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAPTURE(seed);
    sim_random dice(seed);
    paged_log node;
    for (int i = 0; i < 45; ++i) {
      node.change(dice);
      if (i % 20 == 10) node.crowd(1);
      if (!dice.one_in(5)) continue;
      const std::string cursor = std::to_string(i);
      node.write({.stream = "s", .what = proto::op::set_cursor{cursor, 0}});
      REQUIRE(node.store->save().ok());
    }
    node.command(creation_of("idle", to_prefix_s()));
    node.end(true);
    node.work(5);
    if (seed > 1) {
      node.begin_round();
      node.finish_round(seed % 2 == 0);
    }
    node.append("z");
    node.model.note("s");
    const append_model::selection wanted = node.model.select("s");
    REQUIRE(wanted.streams.size() > 1);
    node.check_reads(dice, wanted);
    node.check_copies(dice, wanted.runs);
    node.check_streams(dice, wanted);
  }
}

TEST_CASE("last: a quiet prefix with very many streams is found, and its read needs no scan") {
  crowded_log node;
  node.fill_streams("s/", 20'000);
  node.crowd(200);
  node.write({.stream = "s/7", .what = proto::op::remove{}});
  node.crowd(200);
  node.compare_last("s/", {}, {10, 19'000, 20'000});

  const tail_reply found = node.tail({"s/", 10});
  actors::prefix_scan::options wanted{
      .prefix = "s/", .from = found.start.value(), .work_max = 100'000};
  CHECK(node.pass(wanted).work > 20'000);
  wanted.quiet = &found.quiet;
  const passage skipping = node.pass(wanted);
  CHECK(skipping.found.size() == 11);
  CHECK(skipping.work < 200);
}

TEST_CASE("prefix: the work for a rare one does not grow with the other streams") {
  crowded_log node;
  const std::string creation = creation_of("sub", to_prefix_s()).SerializeAsString();
  node.write({.what = proto::op::consumer{creation}});
  for (int i = 0; i < 5; ++i) {
    node.write(append_of("x", "s/rare"));
    node.crowd(60);
  }
  constexpr std::uint64_t k_rows = 15'000;
  const passage rare = node.pass({.prefix = "s/", .work_max = k_rows});
  CHECK(rare.found.size() == 5);
  CHECK(rare.work < k_rows / 20);
  CHECK(!node.pass({.prefix = "other/", .work_max = k_rows}).jumped);
  CHECK(!node.pass({.prefix = "s/", .from = node.size() - 1000, .work_max = k_rows}).jumped);

  // Once the files are open, a gateway thread answers in one step.
  const actors::stream_reader reader(node.log->streams(), node.log->reader());
  for (const bool cached_only : {false, true}) {
    const read_outcome page = reader.read({log_query{"s/"}}, cached_only);
    REQUIRE_MESSAGE(page.code == errc::none, page.detail);
    CHECK(page.as<records_reply>().frames.size() == 5);
    CHECK(page.as<records_reply>().searched_to.value() == node.size());
    const read_outcome work = reader.read({work_query{{"sub"}}}, cached_only);
    REQUIRE_MESSAGE(work.code == errc::none, work.detail);
    const v1::Advance& advance = work.as<consumers_reply>().consumers->work().advance();
    REQUIRE(advance.records_size() == 1);
    CHECK(advance.records(0).count() == 5);
  }
}

TEST_CASE("reads: a page that would repeat or go back is an error") {
  bucket_test::tiered node;
  for (int i = 0; i < 3; ++i)
    node.write(append_of("\x0a\x03\x0a\x01x", "s"));
  const actors::stream_reader reader(node.log->streams(), node.log->reader());
  for (const read_request& request :
       {read_request{log_query{"s"}}, read_request{records_query{"s"}}}) {
    for (const std::string_view fault : {"none", "ends early", "starts early", "repeats"}) {
      CAPTURE(std::string(fault));
      read_outcome got = reader.find(request);
      REQUIRE(got.unread != nullptr);
      auto& page = reply_as<records_reply>(got.reply);
      const record_offset last(page.searched_to.value() - 1);
      if (fault == "ends early") page.searched_to = last;
      if (fault == "starts early") page.start = last;
      if (fault == "repeats") page.frames = node.ask(request).as<records_reply>().frames;
      actors::add_records(got, reader.fetch(got.unread->read));
      CHECK(got.code == (fault == "none" ? errc::none : errc::internal));
      CHECK(page.frames.empty() == (fault != "none"));
    }
  }
}

TEST_CASE("prefix: cold records of a rare one take one step") {
  crowded_log node;
  for (int i = 0; i < 5; ++i) {
    node.crowd(60);
    node.write(append_of("x", "s/rare"));
  }
  const actors::stream_reader reader(node.log->streams(), node.log->reader());
  const read_request request{log_query{"s/"}};
  REQUIRE(reader.read(request, false).code == errc::none);
  node.env.fail(sim_op::read, 3, errc::would_block, ".store");
  const read_outcome quick = reader.read(request, true);
  CHECK(quick.code == errc::would_block);
  CHECK(quick.unread == nullptr);
  node.env.set_reads_cached(false);
  const read_outcome page = reader.find(request);
  REQUIRE_MESSAGE(page.code == errc::none, page.detail);
  CHECK(page.as<records_reply>().frames.size() == 5);
}

}  // namespace
}  // namespace cairn::testing::prefix_test
