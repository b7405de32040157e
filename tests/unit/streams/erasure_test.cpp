// Erasure with a deadline: the rounds of one node, and what members make of each other's reports.
#include "actors/state/stream_state.hpp"
#include "tests/support/keyed_writes.hpp"
#include "tests/unit/streams/stored_streams.hpp"

namespace cairn::testing {
namespace {

constexpr int k_deadline_s = 30;
const actors::history_config k_with_deadline{.erase_within_ms = 1000 * k_deadline_s};
const std::string k_secret = fmt::format("{:>500}", "a secret");

bool has_secret(const stored_streams& s) {
  for (const std::string directory : {"/log", "/log/streams"}) {
    for (const std::string& name : s.env.names(directory)) {
      if (name == "streams") continue;
      if (as_text(s.env.bytes(fmt::format("{}/{}", directory, name))).find("a secret") !=
          std::string_view::npos)
        return true;
    }
  }
  return false;
}

void delete_secret(stored_streams& s) {
  s.write({.stream = "secret", .what = proto::op::remove{}});
}

bool is_erased(const stored_streams& s) {
  return s.store->counts().erasure.erased_to == s.log->streams()->summary().applied.next_position;
}

TEST_CASE("erasure: one dead record leaves the active segment, a sealed one and a cleaned one") {
  for (const int place : {0, 1, 2}) {
    CAPTURE(place);
    for (const bool with_deadline : {false, true}) {
      stored_streams s(with_deadline ? k_with_deadline : actors::history_config{});
      s.fill(5, 1);
      s.write(append_of(k_secret, "secret"));
      s.fill(place == 0 ? 2 : 80, 1);
      if (place == 2) s.fill(200, 200);
      if (place == 2) s.delete_junk();
      s.work();
      REQUIRE(has_secret(s));
      delete_secret(s);
      CHECK_FALSE(is_erased(s));
      s.work(k_deadline_s);
      CHECK(has_secret(s) == !with_deadline);
      CHECK(is_erased(s) == with_deadline);
      s.env.crash(crash_keep::none);
      CHECK(has_secret(s) == !with_deadline);
      REQUIRE(s.open().ok());
      CHECK(s.has(s.kept));
      CHECK(s.store->counts().erasure.erased_to.value() >= (with_deadline ? 8 : 0));
    }
  }
}

TEST_CASE("erasure: a member that is behind claims none beyond its own log") {
  stored_streams s(k_with_deadline);
  s.store->set_members(raft::node_id(1), {raft::node_id(1), raft::node_id(2)});
  s.fill(5, 1);
  wire::copy_request ahead;
  ahead.erasure.emplace().all_erased_to = record_offset(1000);
  const auto sent = wire::encode_copy(ahead);
  REQUIRE(s.store->receive(raft::node_id(2), sent.kind, sent.head, sent.body).ok());
  s.work(k_deadline_s);
  CHECK(is_erased(s));
}

TEST_CASE("erasure: the copy that a refused append has left in the log goes too") {
  stored_streams s(k_with_deadline);
  s.write(append_of("first", "secret"));
  s.fill(80, 1);
  s.work();
  proto::command refused = append_of(k_secret, "secret");
  refused.expected = record_offset(0);
  s.write(refused);
  s.fill(80, 1);
  s.work();
  REQUIRE(s.log->streams()->next_offset("secret") == record_offset(1));
  REQUIRE(has_secret(s));
  delete_secret(s);
  s.work(k_deadline_s);
  CHECK_FALSE(has_secret(s));
}

TEST_CASE("erasure: it waits for records that expire, although they take no position") {
  stored_streams s(k_with_deadline);
  s.write(append_of(k_secret, "secret"));
  s.write({.stream = "secret", .what = proto::op::configure{{1000}}});
  s.work(k_deadline_s);
  REQUIRE(s.store->counts().erasure.waits.empty());
  REQUIRE(has_secret(s));
  s.write_control();
  s.work(1);
  CHECK(s.store->counts().erasure.waits.size() == 1);
  s.work(k_deadline_s);
  CHECK(s.store->counts().erasure.waits.empty());
  CHECK_FALSE(has_secret(s));
}

TEST_CASE("erasure: without deaths it rewrites nothing, and an idle node writes nothing") {
  stored_streams s(k_with_deadline);
  s.fill(5, 1);
  s.work();
  const std::uint64_t rewritten_bytes = s.store->counts().rewritten_bytes;
  s.fill(200, 1);
  s.work();
  CHECK(is_erased(s));
  CHECK(s.store->counts().rewritten_bytes == rewritten_bytes);
  const std::uint64_t operations = s.env.operations();
  s.work();
  CHECK(s.env.operations() == operations);
}

TEST_CASE("erasure: a power cut at any step loses nothing, and the next start finishes it") {
  for (std::uint64_t step = 0, steps = 1; step <= steps; ++step) {
    CAPTURE(step);
    stored_streams s(k_with_deadline);
    s.write(append_of(k_secret, "secret"));
    s.work(15);
    s.fill(40, 1);
    s.write(append_of(k_secret, "secret"));
    delete_secret(s);
    const std::uint64_t before = s.env.operations();
    if (step > 0) s.env.stop_at(before + step);
    s.work(k_deadline_s);
    if (step == 0) steps = s.env.operations() - before;
    const bool claimed = is_erased(s);
    const record_offset shown = s.store->counts().erasure.erased_to;
    s.env.crash(crash_keep::at_random);
    if (claimed) REQUIRE_FALSE(has_secret(s));
    REQUIRE(s.open().ok());
    REQUIRE(s.store->counts().erasure.erased_to >= shown);
    REQUIRE(s.has(s.kept));
    s.work(k_deadline_s);
    REQUIRE(is_erased(s));
    REQUIRE_FALSE(has_secret(s));
  }
}

TEST_CASE("erasure: a damaged file holds it up and is named, but other files are erased") {
  stored_streams s(k_with_deadline);
  s.fill(100, 1);
  s.write(append_of(k_secret, "secret"));
  s.work();
  const std::string damaged = s.first_file(".cleaned");
  s.env.flip_bit(damaged, 14, 1);
  REQUIRE(s.store->repair(s.read(0).last_position).code() == errc::corruption);
  delete_secret(s);
  for (int i = 0; i < 4; ++i) {  // restarts do not hide the delay
    REQUIRE(s.open().ok());
    REQUIRE(s.store->repair(s.read(0).last_position).code() == errc::corruption);
    s.work(k_deadline_s / 2);
  }
  CHECK_FALSE(has_secret(s));
  const actors::erasure_status status = s.store->counts().erasure;
  CHECK(status.delay_ms > status.within_ms);
  REQUIRE(status.waits.size() == 1);
  CHECK(status.waits[0].reason.find(damaged) != std::string::npos);
  s.write({.stream = "kept", .what = proto::op::trim{1}});
  s.work(k_deadline_s);
  CHECK(is_erased(s));
}

TEST_CASE("erasure: a full disk delays it without harm") {
  stored_streams s(k_with_deadline);
  s.write(append_of(k_secret, "secret"));
  s.fill(100, 1);
  s.work();
  delete_secret(s);
  s.env.set_capacity_bytes(s.env.used_bytes());
  s.work(k_deadline_s);
  CHECK_FALSE(is_erased(s));
  CHECK(s.has(s.kept));
  s.env.set_capacity_bytes(std::nullopt);
  s.work(k_deadline_s);
  CHECK(is_erased(s));
  CHECK_FALSE(has_secret(s));
}

TEST_CASE("erasure: a repair from a member that is behind brings no erased record back") {
  stored_streams s(k_with_deadline);
  stored_streams behind(actors::history_config{});
  for (stored_streams* each : {&s, &behind}) {
    each->fill(2, 1);
    each->write(append_of(k_secret, "secret"));
    each->fill(100, 1);
  }
  delete_secret(s);
  s.work();
  REQUIRE_FALSE(has_secret(s));
  s.env.flip_bit(s.log->streams()->tables()->files[0]->path, 14, 1);
  s.store->set_peers({raft::node_id(2)});
  REQUIRE(s.store->repair(s.read(0).last_position).code() == errc::would_block);
  s.work(10, &behind);
  CHECK(s.has(s.kept));
  CHECK_FALSE(has_secret(s));
}

TEST_CASE("erasure: after a copy, it waits for an old log with entries that were never committed") {
  stored_streams s(k_with_deadline);
  stored_streams leader(actors::history_config{});
  s.fill(5, 1);
  leader.fill(6, 1);
  REQUIRE(leader.store->save().ok());
  // In place of the leader's last entry, this node has one that takes many more positions.
  const proto::command lost = append_of(k_secret, "secret", 100);
  raft::persist_batch uncommitted;
  uncommitted.ticket = raft::persist_ticket(s.log->log().next_index().value());
  uncommitted.entries = {entry_of_write({&lost, 1}, s.log->log().next_index(),
                                        s.log->log().next_offset(), s.env.now_ms())};
  REQUIRE(s.log->write(uncommitted).ok());
  s.seal();

  s.store->catch_up(offer_of(leader));
  s.work(k_deadline_s, &leader);
  REQUIRE(s.copied);
  CHECK(has_secret(s));
  CHECK_FALSE(is_erased(s));

  const actors::applied_point copy = s.log->streams()->summary().applied;
  raft::persist_batch reset;
  reset.ticket = uncommitted.ticket.next();
  reset.install = {copy.entry, copy.next_position, {}, copy.timestamp_ms};
  REQUIRE(s.log->write(reset).ok());
  s.work(k_deadline_s);
  CHECK_FALSE(has_secret(s));
  CHECK(is_erased(s));
  CHECK(s.has(leader.kept));
}

TEST_CASE("erasure: a refused append goes too if the copied files already lacked its record") {
  stored_streams s(k_with_deadline);
  stored_streams leader(actors::history_config{});
  leader.fill(5, 1);
  leader.write(append_of(k_secret, "secret"));
  REQUIRE(leader.store->save().ok());
  proto::command refused = append_of(k_secret, "secret");
  refused.expected = record_offset(0);
  leader.write(refused);
  delete_secret(leader);

  s.store->catch_up(offer_of(leader));
  s.work(k_deadline_s, &leader);
  REQUIRE(s.copied);
  const actors::applied_point copy = s.log->streams()->summary().applied;
  raft::persist_batch reset;
  reset.ticket = raft::persist_ticket(copy.entry.index.value());
  reset.install = {copy.entry, copy.next_position, {}, copy.timestamp_ms};
  REQUIRE(s.log->write(reset).ok());
  s.work(k_deadline_s);
  REQUIRE_FALSE(has_secret(s));

  s.write(refused);
  delete_secret(s);
  REQUIRE(has_secret(s));
  s.work(k_deadline_s);
  CHECK(is_erased(s));
  CHECK_FALSE(has_secret(s));
}

TEST_CASE("erasure: after a restart, it waits for the deletion that compaction has relied on") {
  stored_streams s(actors::history_config{});
  s.write({"secret", proto::op::create{naming({.compact = 1})}});
  proto::batch_encoder batch;
  for (const std::string_view value : {std::string_view(k_secret), std::string_view("new")})
    batch.append(proto::new_record{as_byte_span(value), as_byte_span("key"), {}, {}, {}});
  const proto::encoded_records records = batch.finish();
  s.write({"secret", proto::op::append{records.payload.span(), records.record_count}});
  const auto begin = s.log->streams()->with_state([&s](const auto& state, const auto&) {
    return state.compaction().begin_command({s.env.now_ms(), s.env.now_ms()}, true);
  });
  s.write({.what = proto::op::compaction{begin.value()}});
  s.seal();  // so that the deletion is not in a segment that erasure must move
  REQUIRE(s.store->save().ok());
  const log_index replaced_at = s.log->streams()->summary().applied.entry.index;
  delete_secret(s);
  for (int i = 0; i < 20 && s.log->streams()->files_round() == 0; ++i)
    s.work(1);
  REQUIRE(s.log->streams()->files_round() == 1);

  s.env.crash(crash_keep::none);
  s.history = k_with_deadline;
  REQUIRE(s.open(replaced_at).ok());
  REQUIRE(s.log->streams()->summary().applied.entry.index == replaced_at);
  // It is elected before it commits the rest of its log.
  s.store->continue_alone(raft::prior(s.log->log().next_index()));
  s.work(k_deadline_s);
  REQUIRE(has_secret(s));
  CHECK_FALSE(is_erased(s));

  REQUIRE(s.open().ok());
  s.work(k_deadline_s);
  CHECK(is_erased(s));
  CHECK_FALSE(has_secret(s));
}

TEST_CASE("erasure schedule: rounds follow the deadline, whatever the wall clock says") {
  constexpr std::uint64_t k_day_ms = 86'400'000;
  constexpr std::uint64_t k_day_ns = k_day_ms * 1'000'000;
  constexpr unix_ms k_then_ms = 1'700'000'000'000;
  const actors::erased_point last{log_index(5), record_offset(5), k_then_ms};
  const actors::applied_point later{{log_index(6), term_id(1)}, record_offset(6), k_then_ms, {}};
  actors::erasure_schedule schedule(30 * k_day_ms);
  CHECK_FALSE(schedule.is_due(last, later, k_then_ms + 9 * k_day_ms, 1));
  CHECK(schedule.is_due(last, later, k_then_ms + 10 * k_day_ms, 1));
  CHECK(schedule.is_due(last, later, 0, 1));
  CHECK_FALSE(schedule.is_due(last, {{log_index(5), term_id(1)}, {}, 0, {}}, 0, 1));
  schedule.begin(1);
  schedule.end(2);
  CHECK_FALSE(schedule.is_due(last, later, 0, 3));
  CHECK_FALSE(schedule.is_due(last, later, k_then_ms, 9 * k_day_ns));
  CHECK(schedule.is_due(last, later, k_then_ms, 11 * k_day_ns));
  CHECK_FALSE(actors::erasure_schedule(0).is_due(last, later, 0, k_day_ns));
}

struct three_ledgers {
  static constexpr std::uint64_t k_second_ns = 1'000'000'000;
  const std::vector<raft::node_id> members{raft::node_id(1), raft::node_id(2), raft::node_id(3)};
  std::vector<actors::erasure_ledger> nodes{3, actors::erasure_ledger(4000)};
  std::array<std::uint64_t, 3> erased_to{};
  log_index applied{10};
  std::uint64_t now_ns = 1;
  std::uint64_t reports = 0;

  void join() {
    for (std::size_t i = 0; i < 3; ++i)
      nodes[i].set_members(members[i], members);
  }
  /// The first `up` nodes run for some seconds. Each entry has one position.
  void run(int seconds, std::size_t up = 3, bool may_tell = true) {
    for (; seconds > 0; --seconds, now_ns += k_second_ns) {
      for (std::size_t i = 0; i < up; ++i) {
        const auto [report, to] =
            nodes[i].update({{log_index(erased_to.at(i)), record_offset(erased_to.at(i))},
                             applied,
                             "works",
                             may_tell},
                            now_ns);
        for (const raft::node_id node : to)
          nodes[node.value() - 1].hear(members[i], report, now_ns);
        reports += to.size();
      }
    }
  }
  [[nodiscard]] std::string seen_by_first() const {
    std::string text = std::to_string(nodes[0].status().erased_to.value());
    for (const auto& [node, reason, name] : nodes[0].status().waits)
      text += fmt::format("; {} {}", node.value(), reason);
    return text;
  }
};

TEST_CASE("erasure ledger: the slowest member decides, and the reason is known") {
  three_ledgers all;
  all.erased_to = {10, 7, 4};
  all.run(2);
  CHECK(all.seen_by_first() == "0");  // the members are not known
  all.join();
  all.run(2, 3, false);
  CHECK(all.seen_by_first() ==
        "0; 2 cannot report below cluster version 6; 3 cannot report below cluster version 6");
  all.run(2);
  CHECK(all.seen_by_first() == "4; 2 works; 3 works");
  all.erased_to = {10, 10, 10};
  all.run(10, 2);
  CHECK(all.seen_by_first() == "4; 3 does not answer");
  CHECK(all.nodes[0].status().delay_ms > 10'000);
  all.run(2);
  CHECK(all.seen_by_first() == "10");
  CHECK(all.nodes[0].status().delay_ms == 0);
  all.erased_to = {10, 10, 0};  // an older copy of its disk
  all.run(2);
  CHECK(all.seen_by_first() == "10; 3 works");
}

TEST_CASE("erasure ledger: a member that knows a newer one does not count yet") {
  three_ledgers all;
  all.join();
  all.nodes[0].set_members(all.members[0], {all.members[0], all.members[1]});
  all.erased_to = {10, 10, 0};
  all.run(3);
  CHECK(all.seen_by_first() == "0; 2 has another list of members");
}

TEST_CASE("erasure ledger: a member without a deadline only answers") {
  three_ledgers all;
  all.nodes.assign(3, actors::erasure_ledger(0));
  all.join();
  all.run(3);
  CHECK(all.reports == 0);
  all.nodes[0] = all.nodes[1] = actors::erasure_ledger(4000);
  all.join();
  all.erased_to = {10, 10, 0};
  all.run(3);
  CHECK(all.seen_by_first() == "0; 3 runs without --erase-within-ms");
}

}  // namespace
}  // namespace cairn::testing
