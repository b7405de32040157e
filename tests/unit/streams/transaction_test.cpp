// Transactions as state. checked_state reloads after every write.
#include "actors/state/kafka/group_table.hpp"
#include "actors/state/kafka/transaction_rules.hpp"
#include "actors/streams/live/liveness.hpp"
#include "tests/unit/streams/checked_state.hpp"

#include <random>

namespace cairn::testing {
namespace {

struct txn_producer {
  std::string id;
  subject_id subject = k_no_subject;
  std::int64_t number = -1;
  std::int32_t epoch = -1;
  std::map<std::string, std::uint64_t> sequences{};

  [[nodiscard]] v1::TransactionCommand command() const {
    v1::TransactionCommand c;
    c.set_id(id);
    c.set_producer_id(number);
    c.set_epoch(epoch);
    return c;
  }
  [[nodiscard]] proto::command batch(std::string_view stream) {
    proto::command c = append_of("\x0a\x03\x0a\x01r", stream);
    c.identity = proto::identity_of_producer(
        std::to_string(number), static_cast<std::uint64_t>(epoch), sequences[std::string(stream)]);
    c.identity->batch = true;
    c.transaction = id;
    c.producer_id = number;
    return c;
  }
};

/// Has the streams "t" and "u", and the producers `a` and `b`. Calls return Kafka's error code.
struct txn_state : checked_state {
  txn_state() {
    apply({log_index(1), term, raft::entry_kind::control, 0, 0, record_offset(), now_ms,
           actors::encode_control({{}, 0, proto::k_cluster_version_gaps})});
    for (const char* name : {"t", "u"})
      submit({name, proto::op::create{}});
    REQUIRE(init(a) + init(b) == 0);
  }

  void on_each(const std::function<void(actors::transaction_table&)>& change) {
    for (actors::stream_state* state : {&plain, loaded.get(), &sliced})
      change(state->transactions());
  }
  append_outcome submit(const proto::command& c) {
    on_each([this](actors::transaction_table& one) { one.set_limits(most); });
    return write({c});
  }
  int send(const std::string& body, subject_id who = k_no_subject) {
    const proto::command c{.what = proto::op::transaction{body}, .subject = who};
    use = plain.use_of(c);
    REQUIRE(answer.ParseFromString(submit(c).answer));
    return answer.error() != 0 ? int{answer.error()} : int{answer.offsets().error()};
  }
  int init(txn_producer& p, std::int32_t timeout_ms = 10'000) {
    auto c = p.command();
    c.mutable_init()->set_timeout_ms(timeout_ms);
    c.mutable_init()->set_fresh_producer_id(++last_producer);
    const int code = send(c.SerializeAsString(), p.subject);
    if (code == 0) p = {p.id, p.subject, answer.producer_id(), answer.epoch()};
    return code;
  }
  txn_producer start(const std::string& id, subject_id who = k_no_subject) {
    txn_producer p{id, who};
    REQUIRE(init(p) == 0);
    return p;
  }
  /// Without streams, adds the group "g".
  int add(const txn_producer& p, std::initializer_list<std::string> streams = {}) {
    auto c = p.command();
    for (const std::string& name : streams)
      c.mutable_add()->add_streams(name);
    if (!c.has_add()) c.mutable_add()->set_group("g");
    return send(c.SerializeAsString());
  }
  int offer(const txn_producer& p, std::int64_t offset, std::int32_t generation = -1,
            const std::string& member = "") {
    auto c = p.command();
    c.mutable_offsets()->set_group("g");
    c.mutable_offsets()->set_generation(generation);
    c.mutable_offsets()->set_member(member);
    auto& one = *c.mutable_offsets()->add_offsets();
    one.set_stream("t");
    one.set_offset(offset);
    one.set_text("note");
    return send(c.SerializeAsString());
  }
  int end(const txn_producer& p, bool commits, std::uint64_t of_term = 0) {
    auto c = p.command();
    c.set_term(of_term);
    c.mutable_end()->set_commits(commits);
    return send(c.SerializeAsString());
  }
  errc produce(txn_producer& p, const std::string& stream) {
    const errc code = submit(p.batch(stream)).code;
    if (code == errc::none) ++p.sequences[stream];
    return code;
  }
  void put(txn_producer& p, const std::string& stream) {
    REQUIRE(add(p, {stream}) == 0);
    REQUIRE(produce(p, stream) == errc::none);
  }
  void rebalance(std::int32_t generation) {
    v1::KafkaCommand c;
    c.mutable_store()->set_group("g");
    c.mutable_store()->mutable_generation()->set_number(generation);
    c.mutable_store()->mutable_generation()->add_members()->set_id("m");
    submit({.what = proto::op::kafka{c.SerializeAsString()}});
  }

  [[nodiscard]] const actors::transaction_table& table() const { return loaded->transactions(); }
  [[nodiscard]] std::uint64_t stable(std::string_view name) const {
    return loaded->stable_offset(*loaded->find(name));
  }
  /// For each offset: o if open, x if aborted, else a dot.
  [[nodiscard]] std::string fates(std::string_view name) const {
    const auto& s = *loaded->find(name);
    std::string all(s.next_offset, '.');
    for (std::size_t i = 0; i < all.size(); ++i) {
      if (table().open_ranges().contains(s.id, i)) all[i] = 'o';
      if (table().aborted().contains(s.id, i)) all[i] = 'x';
    }
    return all;
  }
  [[nodiscard]] std::int64_t committed() const {
    const auto found = loaded->cursors(*loaded->find("t"), "g");
    return found.empty() ? -1 : static_cast<std::int64_t>(found[0].offset.value());
  }
  std::vector<std::string> due_after(unix_ms ms) {
    return due_of<proto::op::transaction>(*state_of_rows(rows), {now_ms + ms, now_ms + ms});
  }

  actors::transaction_limits most;
  v1::TransactionAnswer answer;
  actors::room_use use{};  ///< of the latest call
  std::int64_t last_producer = 0;
  txn_producer a{"a"};
  txn_producer b{"b"};
};

TEST_CASE_FIXTURE(txn_state, "transactions: init raises the epoch, knows a retry, and fences") {
  CHECK(a.epoch == 0);
  CHECK(init(a, 0) == 50);
  CHECK(init(a, proto::k_transaction_timeout_ms_max + 1) == 50);
  txn_producer retry = a;
  txn_producer late = a;
  put(a, "t");
  CHECK(init(a, 3'600'000) == 0);
  CHECK(fates("t") == "x");
  CHECK(init(retry) == 0);
  CHECK((a.epoch == 1 && retry.epoch == 1 && a.number == late.number));
  CHECK(start("a").epoch == 2);
  for (txn_producer* old : {&a, &late}) {
    CHECK(init(*old) == 90);
    CHECK(add(*old, {"t"}) == 90);
    CHECK(offer(*old, 1) == 90);
    CHECK(end(*old, false) == 90);
    CHECK(produce(*old, "t") == errc::producer_fenced);
  }
  ++b.number;
  CHECK(add(b) == 49);
  CHECK(produce(b, "t") == errc::transaction_unknown);
  CHECK(end({"nobody"}, true) == 49);
  CHECK(send("\xff") == 49);
}

TEST_CASE_FIXTURE(txn_state, "transactions: the last epoch leads to a new producer id") {
  v1::TransactionRow row = table().find("a")->row;
  row.set_epoch(a.epoch = proto::k_transaction_epoch_max);
  on_each([&](actors::transaction_table& one) { one.put(row); });
  txn_producer retry = a;
  SUBCASE("by init") {
    CHECK(init(a) + init(retry) == 0);
    CHECK(retry.number == a.number);
  }
  SUBCASE("after a timeout") {
    put(a, "t");
    CHECK(send(due_after(10'000).at(0)) == 0);
    ++a.epoch;
    CHECK(add(a) == 90);
    a = start("a");
  }
  CHECK((a.epoch == 0 && a.number != row.producer_id()));
}

TEST_CASE_FIXTURE(txn_state, "transactions: an end can be repeated, but not changed") {
  for (const bool commits : {true, false}) {
    CHECK(end(a, commits) == 48);
    CHECK(produce(a, "t") == errc::transaction_not_open);
    put(a, "t");
    CHECK(use == actors::room_use::ordinary);
    CHECK(produce(a, "u") == errc::transaction_not_open);
    CHECK(end(a, commits, 2) == 16);
    const std::uint64_t removals = plain.deaths();
    CHECK(end(a, commits, 1) == 0);
    CHECK(use == actors::room_use::frees);
    CHECK(std::ranges::count(out.changed, std::hash<std::string_view>{}("t")) == 1);
    CHECK((plain.deaths() == removals) == commits);
    CHECK(end(a, commits) == 0);
    CHECK(use == actors::room_use::minor);
  }
  CHECK(fates("t") == ".x");
}

TEST_CASE_FIXTURE(txn_state, "transactions: partitions are added together or not at all") {
  submit({.stream = "d", .durable = proto::durable_write{.creates = true, .content_type = "a/b"}});
  CHECK(add(a, {"t", "missing", "d"}) == 55);
  CHECK(std::ranges::equal(answer.streams(), std::array{55, 3, 42}));
  CHECK(table().open().empty());
}

TEST_CASE_FIXTURE(txn_state, "transactions: a batch shares no run with its neighbours") {
  CHECK(add(a, {"t"}) + add(b, {"t"}) == 0);
  const proto::command other = append_of("r", "t");
  std::string payload;
  for (const proto::command& c : {other, a.batch("t"), b.batch("t"), other, other})
    payload += write_of(c).payload.text();
  apply({plain.applied().entry.index.next(), term, raft::entry_kind::data, 0, 5,
         plain.applied().next_position, now_ms, shared_bytes::from(std::move(payload))});
  CHECK(out.runs.size() == 4);
  CHECK(fates("t") == ".oo..");
}

TEST_CASE_FIXTURE(txn_state, "transactions: readers wait only for what they select and exists") {
  for (const char* name : {"tt", "t~1"})
    submit({name, proto::op::create{}});
  for (const char* name : {"u", "tt", "t~1", "t", "t"})
    put(a, name);
  CHECK(table().first_open_under("") == runs.at(0).position);
  CHECK(table().first_open_under("t") == runs.at(1).position);
  CHECK(table().first_open_under("t~") == runs.at(2).position);
  CHECK(table().first_open_position(loaded->find("t")->id) == runs.at(3).position);
  CHECK_FALSE(table().first_open_under("v").has_value());
  submit({"t", proto::op::trim{1}});
  CHECK(stable("t") == 1);
  submit({"u", proto::op::remove{}});
  CHECK(plain.transactions().first_open_under("") == runs.at(1).position);
  CHECK(produce(a, "u") == errc::not_found);
  submit({"u", proto::op::create{}});
  CHECK(produce(a, "u") == errc::transaction_not_open);
  CHECK(end(a, false) == 0);
  CHECK(table().aborted().size() == 3);
  submit({"t", proto::op::remove{}});
  CHECK(plain.transactions().aborted().size() == 2);
}

TEST_CASE_FIXTURE(txn_state,
                  "transactions: the member is checked with its offsets, not at the end") {
  CHECK(offer(a, 5) == 48);
  CHECK(add(a) == 0);
  CHECK(offer(a, 5) == 0);
  CHECK(due_of<proto::op::kafka>(*loaded, {now_ms + 2 * proto::k_group_idle_ms}).empty());
  rebalance(2);
  CHECK(offer(a, 6) == 0);
  CHECK(offer(a, 7, 2, "m") == 0);
  CHECK(offer(a, 8, 1, "m") == 22);
  CHECK(offer(a, 8, 2, "other") == 25);
  CHECK(committed() == -1);
  CHECK(loaded->groups().find("g")->pending.size() == 1);
  rebalance(3);
  CHECK(end(a, true) == 0);
  CHECK(committed() == 7);
  CHECK(plain.groups().find("g")->pending.empty());
}

TEST_CASE_FIXTURE(txn_state, "transactions: nobody takes the cursor of a pending offset") {
  CHECK(add(a) == 0);
  CHECK(offer(a, 5) == 0);
  const auto unchecked = [this](const proto::command& c) {
    const actors::applied_point at = loaded->applied();
    return loaded
               ->apply(entry_of_write({&c, 1}, at.entry.index.next(), at.next_position, now_ms),
                       out)
               .ok() &&
           out.outcomes.at(0).code == errc::none;
  };
  std::uint32_t others = 0;
  while (unchecked({"t", proto::op::set_cursor{std::to_string(others)}}))
    ++others;
  CHECK(others == actors::cursor_table::k_stream_cursors_max - 1);
  auto c = a.command();
  c.mutable_end()->set_commits(true);
  CHECK(unchecked({.what = proto::op::transaction{c.SerializeAsString()}}));
  CHECK(committed() == 5);
}

TEST_CASE_FIXTURE(txn_state, "transactions: a timeout hits only the transaction that it names") {
  put(a, "t");
  now_ms += 4000;
  put(a, "u");
  CHECK(due_after(5999).empty());
  const unix_ms jumped_ms = now_ms + 86'400'000;
  CHECK(due_of<proto::op::transaction>(plain, {now_ms, jumped_ms, jumped_ms}).empty());
  const std::string late = due_after(6000).at(0);
  CHECK(end(a, true) == 0);
  put(a, "t");
  CHECK(send(late) == 48);
  CHECK(send(due_after(10'000).at(0)) == 0);
  CHECK(use == actors::room_use::frees);
  CHECK(fates("t") == ".x");
  CHECK(end(a, true) == 90);

  CHECK(due_after(proto::k_transaction_idle_ms - 1).size() == 1);
  const auto idle = due_after(proto::k_transaction_idle_ms);
  CHECK(init(b) == 0);
  for (const std::string& body : idle)
    send(body);
  CHECK(end(a, false) == 49);
  CHECK(add(b) == 0);
}

TEST_CASE_FIXTURE(txn_state, "transactions: a flood of ids replaces only its own finished ones") {
  most.finished_ids_max = 6;
  CHECK(add(start("open", 7)) == 0);
  for (int i = 0; i < 10; ++i)
    start(std::to_string(i), 7);
  std::string kept;
  for (const auto& one : table().all())
    kept += one.first;
  CHECK(kept == "6789abopen");
}

TEST_CASE_FIXTURE(txn_state, "transactions: limits stop growth, but never an end") {
  put(a, "t");
  put(b, "t");
  most = {.open_bytes_max = table().open_bytes(), .aborted_ranges_max = 1};
  CHECK(add(a, {"u"}) == 15);
  CHECK(produce(a, "t") == errc::overloaded);
  CHECK(produce(b, "t") == errc::none);  // its range only gets longer
  CHECK(end(a, false) + end(b, false) == 0);
  const std::uint64_t id = loaded->find("t")->id;
  for (const std::uint64_t offset : {2U, 3U}) {
    CHECK(add(a) == 15);
    on_each([&](actors::transaction_table& one) { one.forget_aborted(id, offset); });
  }
  most.open_bytes_max = 20'000;
  for (int i = 0; add(start(std::to_string(i), 7)) == 0;)
    ++i;
  CHECK(answer.detail().find("its share") != std::string::npos);
  CHECK(add(start("other", 8)) == 0);
}

TEST_CASE_FIXTURE(txn_state, "transactions: a checkpoint does not repeat a transaction's ranges") {
  std::vector<std::size_t> saved_rows;
  for (int i = 0; i < 20; ++i) {
    put(i % 2 == 0 ? a : b, "t");
    const auto state = state_of_rows(rows);
    const proto::command c = (i % 2 == 0 ? b : a).batch("t");
    const actors::applied_point at = state->applied();
    REQUIRE(
        state->apply(entry_of_write({&c, 1}, at.entry.index.next(), at.next_position, now_ms), out)
            .ok());
    const actors::state_rows changed = state->take_changes(false);
    std::size_t& count = saved_rows.emplace_back();
    for (varint_reader from(changed.blocks.at(0)); !from.empty(); static_cast<void>(from.text())) {
      const std::uint64_t key = from.number();
      const auto subkind = static_cast<actors::row_subkind>(key >> actors::k_row_kind_bits);
      if (subkind == actors::row_subkind::open_range ||
          subkind == actors::row_subkind::transaction_part)
        ++count;
    }
  }
  CHECK(table().open_ranges().size() == 20);
  CHECK(std::ranges::max(saved_rows) == 2);
}

TEST_CASE("transactions: a deleted stream that is kept has gaps for open and aborted records") {
  txn_state s;
  v1::RemovalControl undo;
  undo.set_undo_ms(1000);
  s.apply(
      {s.plain.applied().entry.index.next(), s.term, raft::entry_kind::control, 0, 0,
       s.plain.applied().next_position, s.now_ms,
       actors::encode_control({{}, 0, proto::k_cluster_version_undo, undo.SerializeAsString()})});
  for (const bool commits : {true, false, true}) {
    s.put(s.a, "t");
    REQUIRE(s.end(s.a, commits) == 0);
    if (!commits) s.put(s.b, "t");
  }
  const std::vector<storage::run> runs = s.runs;
  s.submit({"t", proto::op::remove{}});
  std::string kept;
  for (const storage::run& r : runs) {
    const actors::live_range range = actors::liveness(*s.loaded).kept(r);
    kept += range ? 'k' : range.needs_row() ? '-' : '?';
  }
  CHECK(kept == "k--k");
}

TEST_CASE("transactions: nothing is stored below cluster version 9") {
  checked_state s;
  auto c = txn_producer{"a"}.command();
  c.mutable_init()->set_timeout_ms(1000);
  CHECK(s({.what = proto::op::transaction{c.SerializeAsString()}}).code == errc::unavailable);
  actors::state_rows rows;
  s.plain.transactions().put_head(rows);
  CHECK(rows.blocks.empty());
}

/// A txn_state next to a naive model of it.
struct txn_model : txn_state {
  void settle(const txn_producer& p, bool commits) {
    for (auto& stream : written)
      std::ranges::replace(stream.second, p.id[0], commits ? '.' : 'x');
    if (const auto one = pending.extract(p.id); one && commits) position = one.mapped();
    begun.erase(p.id);
  }

  void step(std::mt19937& random) {
    txn_producer& p = random() % 2 == 0 ? a : b;
    const std::string stream = random() % 2 == 0 ? "t" : "u";
    const auto what = random() % 16;
    if (what < 6) {
      put(p, stream);
      written[stream] += p.id;
      begun.insert(p.id);
    } else if (what < 8) {
      REQUIRE(add(p) == 0);
      REQUIRE(offer(p, pending[p.id] = static_cast<std::int64_t>(random() % 9) - 1) == 0);
      begun.insert(p.id);
    } else if (what < 12 && begun.contains(p.id)) {
      REQUIRE(end(p, what < 10) == 0);
      settle(p, what < 10);
    } else if (what == 12) {
      p = start(p.id, random() % 3);
      settle(p, false);
    } else if (what == 13) {
      submit({stream, proto::op::remove{}});
      submit({stream, proto::op::create{}});
      written[stream].clear();
      if (stream != "t") return;
      pending.clear();
      position = -1;
    } else {
      submit(append_of("r", stream));
      written[stream] += '.';
    }
  }

  std::map<std::string, std::string> written;  ///< as fates(), but with the ids of open records
  std::map<std::string, std::int64_t> pending;
  std::set<std::string> begun;
  std::int64_t position = -1;
};

TEST_CASE("transactions: random calls agree with a naive model") {
  for (unsigned seed = 1; seed <= 8; ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    txn_model s;
    for (int i = 0; i < 60; ++i) {
      s.step(random);
      for (const auto& stream : s.written) {
        std::string fates = stream.second;
        std::ranges::replace_if(
            fates, [](char c) { return c == 'a' || c == 'b'; }, 'o');
        REQUIRE(s.fates(stream.first) == fates);
        REQUIRE(s.stable(stream.first) == std::min(fates.find('o'), fates.size()));
      }
      REQUIRE(s.committed() == s.position);
      const actors::transaction_table& kept = s.plain.transactions();
      REQUIRE(kept.open().size() == s.begun.size());
      REQUIRE(kept.open_bytes() == s.table().open_bytes());
      REQUIRE(kept.reserved_cursors(0, 0) == s.table().reserved_cursors(0, 0));
      REQUIRE(kept.first_open_under("") == s.table().first_open_under(""));
    }
  }
}

}  // namespace
}  // namespace cairn::testing
