// The estimate of the state's memory, against the heap.
#include "proto/access.hpp"
#include "proto/cairn/v1/quota.pb.h"
#include "proto/copy_memory.hpp"
#include "proto/record_codec.hpp"
#include "tests/unit/streams/subscribed_state.hpp"
#include "tests/unit/streams/undoing_state.hpp"

#include <malloc.h>

namespace cairn::testing::state_memory_test {

namespace op = proto::op;
using actors::row_kind;
using actors::row_subkind;
using actors::row_type;

// The statistics of malloc work only if it has not been replaced.
#ifdef CAIRN_SANITIZED
constexpr bool k_malloc_counts = false;
#else
constexpr bool k_malloc_counts = true;
#endif

constexpr std::uint64_t k_rows = 1000;
constexpr subject_id k_owner = 7;
const std::string k_record = [] {
  proto::batch_encoder batch;
  const byte_span text = as_byte_span(std::string_view("r"));
  batch.append({text, text, {}, proto::value_kind::bytes, {}});  // with a key, for compaction
  return std::string(batch.finish().payload.text());
}();

std::string name_of(std::uint64_t i) {
  return fmt::format("some/prefix/of/names/{}", i);
}

settings_change setting(std::string_view name, std::uint64_t value, settings_change others = {}) {
  const auto* const row = std::ranges::find(k_stream_settings, name, &stream_setting::name);
  others.at(static_cast<std::size_t>(row - k_stream_settings.begin())) = value;
  return others;
}

/// A state without the copies and models of other tests, so that the heap shows only its rows.
struct lone_state {
  lone_state() {
    v1::RemovalControl keeps;
    keeps.set_undo_ms(3'600'000);
    apply(removals_test::control_after({}, keeps.SerializeAsString(), {},
                                       proto::k_cluster_version_max));
  }

  append_outcome apply(const raft::entry& e) {
    actors::applied_entry out;
    REQUIRE(state.apply(e, out).ok());
    return out.outcomes.empty() ? append_outcome() : out.outcomes[0];
  }
  append_outcome write(const proto::command& c) {
    const actors::applied_point& at = state.applied();
    append_outcome outcome =
        apply(entry_of_write({&c, 1}, at.entry.index.next(), at.next_position, now_ms));
    REQUIRE_MESSAGE(outcome.code == errc::none, outcome.detail);
    return outcome;
  }
  template <class Op>
  append_outcome call(const auto& message) {
    const std::string body = message.SerializeAsString();
    return write({.what = Op{body}});
  }
  [[nodiscard]] std::uint64_t id_of(std::uint64_t i) const { return state.find(name_of(i))->id; }

  void append(std::uint64_t i) { write(append_of(k_record, name_of(i))); }
  void create(std::uint64_t i, const settings_change& settings) {
    write({name_of(i), op::create{settings}});
  }
  void remove(std::uint64_t i) { write({name_of(i), op::remove{}}); }
  void produce(std::uint64_t i, subject_id who) {
    proto::command c = append_of(k_record);
    c.identity = proto::identity_of_producer(name_of(i), 0, 0);
    c.subject = who;
    write(c);
  }
  void topic(std::uint64_t i) {
    v1::KafkaCommand c;
    c.mutable_create_topic()->set_stream(name_of(i));
    v1::TopicRow& row = *c.mutable_create_topic()->mutable_row();
    row.set_partitions(1);
    row.add_settings()->set_name("min.insync.replicas");
    row.mutable_settings(0)->set_value("2");
    call<op::kafka>(c);
  }
  void subscribe(std::uint64_t i) {
    v1::SubscriptionSettings settings;
    settings.set_prefix("some/");
    call<op::consumer>(creation_of(fmt::format("sub{}", i), settings));
  }
  void put_durable(const std::string& name, fork_point fork) {
    write({.stream = name,
           .what = op::append{},
           .durable = proto::durable_write{
               .creates = true, .content_type = "application/json", .fork = fork}});
  }
  void restore(proto::restore_step step, const proto::saved_stream& s) {
    const std::string page = proto::encode_page({.step = step, .streams = {s}});
    write({.what = op::restore{as_byte_span(page), 1}});
  }
  void open_copy(std::uint64_t i, const std::string& mark) {
    proto::saved_stream s;
    s.name = name_of(i);
    s.cursors = {{mark, {}}};
    restore(proto::restore_step::open, s);
  }
  void transact(std::uint64_t i, const std::function<void(v1::TransactionCommand&)>& fill) {
    v1::TransactionCommand c;
    c.set_id(name_of(i));
    const auto* const known = state.transactions().find(c.id());
    c.set_producer_id(known != nullptr ? known->row.producer_id() : -1);
    c.set_epoch(known != nullptr ? known->row.epoch() : -1);
    fill(c);
    v1::TransactionAnswer answer;
    REQUIRE(answer.ParseFromString(call<op::transaction>(c).answer));
    REQUIRE(answer.error() == 0);
  }
  void init(std::uint64_t i) {
    transact(i, [i](auto& c) {
      c.mutable_init()->set_timeout_ms(60'000);
      c.mutable_init()->set_fresh_producer_id(static_cast<std::int64_t>(i + 1));
    });
  }
  /// Appends to the stream with this number, in the open transaction of the id `by`.
  void send(std::uint64_t i, std::uint64_t by, std::uint64_t sequence) {
    const std::string name = name_of(i);
    const std::string id = name_of(by);
    transact(by, [&](auto& c) { c.mutable_add()->add_streams(name); });
    proto::command c = append_of(k_record, name);
    c.identity = proto::identity_of_producer(id, 0, sequence);
    c.identity->batch = true;
    c.transaction = id;
    c.producer_id = static_cast<std::int64_t>(by + 1);
    write(c);
  }
  v1::PackRow begin_pack() {
    v1::HistoryCommand c;
    c.mutable_begin()->set_last_job(state.history().head().last_job());
    c.mutable_begin()->set_token(actors::k_pack_token_bit | 5);
    call<op::history>(c);
    v1::PackRow pack;
    pack.set_job(state.history().head().last_job());
    pack.set_token(c.begin().token());
    return pack;
  }
  /// For what only a node's own measurements or real batches would fill.
  [[nodiscard]] actors::state_tables& tables() {
    return const_cast<actors::state_tables&>(state.tables());
  }

  /// Both after a checkpoint, so without the marks of changed rows.
  [[nodiscard]] std::pair<double, double> heap_and_estimate() {
    static_cast<void>(state.take_changes(false));
    const auto info = ::mallinfo2();
    return {info.uordblks + info.hblkhd, state.tables().all.memory().total()};
  }
  [[nodiscard]] std::map<std::size_t, std::uint64_t> row_counts() {
    std::map<std::size_t, std::uint64_t> counts;
    for (const std::string& block : state.take_changes(true).blocks) {
      for (varint_reader from(block); !from.empty(); static_cast<void>(from.text())) {
        const std::uint64_t key = from.number();
        const auto kind = static_cast<row_kind>(key % (1U << actors::k_row_kind_bits));
        const auto subkind = static_cast<row_subkind>(key >> actors::k_row_kind_bits & 255U);
        ++counts[(kind == row_kind::other ? row_type(subkind) : row_type(kind)).index()];
      }
    }
    return counts;
  }

  actors::stream_state state{{.kept_longer = 16}};
  unix_ms now_ms = 1'000'000;
};

/// Both steps run for each number below k_rows, and only `add` is measured.
struct filling {
  using step = std::function<void(lone_state&, std::uint64_t)>;

  std::string_view what;
  step prepare;
  step add;
};

const filling::step k_nothing = [](lone_state&, std::uint64_t) {};

std::vector<filling> fillings_of_streams() {
  const auto set_cursor = [](lone_state& s, std::uint64_t i) {
    s.write({.stream = name_of(i), .what = op::set_cursor{name_of(i)}, .subject = k_owner});
  };
  const auto create_owned = [](lone_state& s, std::uint64_t i) {
    s.write({.stream = name_of(i), .what = op::create{}, .subject = k_owner});
  };
  const auto compact = [](lone_state& s, std::uint64_t i) {
    s.create(i, setting("compact", 1));
    s.append(i);
  };
  const auto lag = [](lone_state& s, std::uint64_t i) {
    s.create(i, setting("compact_lag_ms", 3200, setting("compact", 1)));
  };
  const auto fill_slices = [](lone_state& s, std::uint64_t i) {
    for (int slice = 0; slice < 8; ++slice, s.now_ms += 200)
      s.append(i);
  };
  const auto limit = [](lone_state& s, std::uint64_t i) {
    s.write({name_of(i), op::configure{setting("retention_records", 1)}});
    v1::CompactionCommand c;
    v1::RetentionCount& count = *c.mutable_count();
    count.set_stream_id(s.id_of(i));
    count.set_revision(s.state.applied().entry.index.value());
    count.set_next_offset(1);
    count.set_end_offset(1);
    count.add_slices()->set_records(1);
    s.call<op::compaction>(c);
  };
  const auto step_floor = [](lone_state& s, std::uint64_t i) {
    s.write({name_of(i), op::configure{setting("retention_bytes", 1)}});
    s.append(i);
  };
  const auto fork = [](lone_state& s, std::uint64_t i) {
    s.put_durable(name_of(i), {});
    s.put_durable(name_of(i) + "/fork", {s.id_of(i)});
    s.write({name_of(i), op::expire{0}});
    if (s.state.find(name_of(i)) != nullptr) s.remove(i);
  };
  const auto break_at_end = [](lone_state& s, std::uint64_t i) {
    s.append(i);
    v1::Break c;
    c.set_mark("m");
    if (i + 1 == k_rows) s.call<op::jump>(c);
  };
  return {
      {"streams", k_nothing, create_owned},
      {"expiring", k_nothing, [](auto& s, auto i) { s.create(i, setting("expire_ms", 1000)); }},
      {"compacted", k_nothing, compact},
      {"slices", lag, fill_slices},
      {"counts", compact, limit},
      {"topics", k_nothing, &lone_state::topic},
      {"floor steps", &lone_state::topic, step_floor},
      {"forks", k_nothing, fork},
      {"borders", break_at_end, &lone_state::append},
      {"usage", &lone_state::append,
       [](auto& s, auto i) {
         s.tables().usage.set(*s.state.find(name_of(i)), {{1, 1}, {1, 1}});
       }},
      {"cursors", &lone_state::append, set_cursor},
      {"copies", k_nothing, [](auto& s, auto i) { s.open_copy(i, "_restore/00f3a9c4d1e07b52"); }},
  };
}

std::vector<filling> fillings_of_writers() {
  const auto key = [](lone_state& s, std::uint64_t i) {
    for (int copy = 0; copy < 8; ++copy) {
      proto::command c = append_of(k_record);
      c.identity = proto::identity_of_key(name_of(8 * i + static_cast<std::uint64_t>(copy)));
      c.subject = k_owner;
      s.write(c);
    }
  };
  const auto fence = [](lone_state& s, std::uint64_t i) {
    s.now_ms += 60'000;
    for (std::uint64_t copy = 0; copy < 8; ++copy)
      s.produce(8 * i + copy, k_no_subject);
  };
  const auto remember = [](lone_state& s, std::uint64_t i) {
    s.tables().producers.wrote(s.id_of(i), {.id = 5});
    REQUIRE(s.tables().times.add(s.id_of(i), 0, {}, 1, true) == 1);
  };
  const auto join = [](lone_state& s, std::uint64_t i) {
    v1::KafkaCommand c;
    c.mutable_store()->set_group(name_of(i));
    c.mutable_store()->mutable_generation()->set_number(1);
    for (std::uint64_t member = 0; member < 5; ++member)
      c.mutable_store()->mutable_generation()->add_members()->set_id(name_of(member));
    actors::group_table& groups = s.tables().groups;
    groups.set_generation(groups.use(name_of(i), k_no_subject, i, 1), c.store().generation());
  };
  const auto commit = [](lone_state& s, std::uint64_t i) {
    v1::KafkaCommand c;
    c.mutable_commit()->set_group("group");
    c.mutable_commit()->set_generation(-1);
    c.mutable_commit()->add_offsets()->set_stream(name_of(i));
    s.call<op::kafka>(c);
  };
  const auto init = [](lone_state& s, std::uint64_t i) {
    s.append(i);
    s.init(i);
  };
  const auto abort = [](lone_state& s, std::uint64_t i) {
    s.send(0, 0, i);
    s.transact(0, [](auto& c) { c.mutable_end()->set_commits(false); });
  };
  return {
      {"keys", k_nothing, key},
      {"producers", k_nothing, [](auto& s, auto i) { s.produce(i, k_owner); }},
      {"fences", k_nothing, fence},
      {"Kafka's producers", &lone_state::append, remember},
      {"groups", k_nothing, join},
      {"offsets", &lone_state::append, commit},
      {"transactional ids", k_nothing, &lone_state::init},
      {"open transactions", init, [](auto& s, auto i) { s.send(i, i, 0); }},
      {"aborted ranges", init, abort},
  };
}

std::vector<filling> fillings_of_readers() {
  const auto lag_behind = [](lone_state& s, std::uint64_t i) {
    for (std::uint64_t reader = 0; i == 0 && reader < 20; ++reader)
      s.subscribe(reader);
    s.append(i);
  };
  const auto advance = [](lone_state& s, std::uint64_t i) {
    v1::ConsumerCommand c = proto::command_for({"sub0"});
    c.mutable_advance()->set_from(s.state.subscriptions().find({"sub0"})->position());
    c.mutable_advance()->set_to(s.state.find(name_of(i))->last_position + 1);
    c.mutable_advance()->add_records()->set_stream_id(s.id_of(i));
    c.mutable_advance()->mutable_records(0)->set_count(1);
    s.call<op::consumer>(c);
  };
  const auto log_cursor = [](lone_state& s, std::uint64_t i) {
    v1::ConsumerCommand c = proto::command_for({name_of(i)});
    c.mutable_cursor()->mutable_change()->set_position(0);
    s.call<op::consumer>(c);
  };
  const auto lose = [lag_behind](lone_state& s, std::uint64_t i) {
    lag_behind(s, i);
    s.remove(i);
  };
  const auto undo = [](lone_state& s, std::uint64_t i) {
    const v1::RemovalRow& row = *s.state.kept().all().at(i + 1);
    s.open_copy(i, proto::undo_mark{row.position(), row.streams(0).id()}.text());
  };
  return {
      {"subscriptions", k_nothing, &lone_state::subscribe},
      {"their rows", lag_behind, advance},
      {"cursors on the log", k_nothing, log_cursor},
      {"deletions", &lone_state::append, &lone_state::remove},
      {"trims", &lone_state::append,
       [](auto& s, auto i) {
         s.write({name_of(i), op::trim{1}});
       }},
      {"deletions with places", lag_behind, &lone_state::remove},
      {"undos", lose, undo},
  };
}

std::vector<filling> fillings_of_the_cluster() {
  const auto rule = [](lone_state& s, std::uint64_t i) {
    v1::AccessCommand c;
    c.mutable_patch()->add_add("p, someone, " + name_of(i) + ", read");
    s.call<op::access>(c);
  };
  const auto token = [](lone_state& s, std::uint64_t i) {
    v1::AccessCommand c;
    c.mutable_issue()->set_lifetime_ms(60'000);
    v1::IssuedToken& made = *c.mutable_issue()->mutable_token();
    made.set_id(name_of(i));
    made.set_subject("someone");
    made.set_hash(std::string(proto::k_token_hash_bytes, 'h'));
    s.call<op::access>(c);
  };
  const auto quota = [](lone_state& s, std::uint64_t i) {
    v1::Quota c;
    c.set_prefix(fmt::format("q{}/", i));
    c.set_bytes_max(k_mib_bytes);
    s.call<op::quota>(c);
  };
  const auto pack = [](lone_state& s, std::uint64_t i) {
    v1::HistoryCommand c;
    v1::PackRow& row = *c.mutable_commit()->mutable_pack() = s.begin_pack();
    row.set_begin(i);
    row.set_end(i + 1);
    row.set_compressed_bytes(1);
    row.set_directory_at(2);
    row.set_file_bytes(3);
    row.set_run_bytes(1);
    s.call<op::history>(c);
  };
  return {
      {"rules", k_nothing, rule},
      {"tokens", k_nothing, token},
      {"quotas", k_nothing, quota},
      {"packs", &lone_state::append, pack},
      {"trash", k_nothing, [](auto& s, auto) { s.begin_pack(); }},
  };
}

/// The types that have one row, or a few for the whole cluster.
constexpr auto k_small_types = std::to_array<row_type>(
    {row_kind::log, row_kind::identities, row_subkind::rules, row_subkind::time_jumps,
     row_subkind::defaults_owner, row_subkind::range_counter, row_subkind::history,
     row_subkind::settings, row_subkind::rounds, row_subkind::later_defaults, row_subkind::removals,
     row_subkind::access, row_subkind::breaks});

TEST_CASE("state memory: the estimate follows the heap for each type of row" *
          doctest::skip(!k_malloc_counts)) {
  std::set<std::size_t> filled;
  for (const std::vector<filling>& some : {fillings_of_streams(), fillings_of_writers(),
                                           fillings_of_readers(), fillings_of_the_cluster()}) {
    for (const auto& [what, prepare, add] : some) {
      CAPTURE(what);
      lone_state s;
      for (std::uint64_t i = 0; i < k_rows; ++i)
        prepare(s, i);
      auto counts = s.row_counts();
      const auto before = s.heap_and_estimate();
      for (std::uint64_t i = 0; i < k_rows; ++i)
        add(s, i);
      const auto after = s.heap_and_estimate();
      const double heap = (after.first - before.first) / k_rows;
      const double estimate = (after.second - before.second) / k_rows;
      CHECK(estimate >= 0.9 * heap);
      CHECK(estimate <= 2 * heap);
      for (const auto& [type, count] : s.row_counts()) {
        if (count > counts[type]) filled.insert(type);
      }
    }
  }

  // A table with a new type of row needs a filling.
  for (const row_type small : k_small_types)
    filled.insert(small.index());
  for (unsigned number = 0; number < row_type::k_count - 1; ++number) {
    const unsigned other = std::to_underlying(row_kind::other);
    const std::uint64_t key =
        number < other ? number : (number - other) << actors::k_row_kind_bits | other;
    const bool is_known = actors::stream_state().restore(key, "").code() != errc::unsupported;
    CHECK_MESSAGE((!is_known || filled.contains(number)), "nothing fills the type ", number);
  }
}

TEST_CASE("state memory: a client's estimate of a copy is a little above the node's") {
  proto::saved_stream saved;
  SUBCASE("plain") {}
  SUBCASE("compacted") {
    saved.settings.compact = 1;
  }
  SUBCASE("with settings and cursors") {
    saved.settings.expire_ms = 1000;
    saved.cursors = {{"a", {}}, {name_of(0), {}}};
  }
  SUBCASE("with a content type") {
    saved.durable.content_type = "application/json";
    saved.durable.expiry.ttl_s = 60;
  }
  lone_state s;
  const std::uint64_t before = s.state.tables().all.memory().total();
  std::uint64_t expected = 0;
  for (std::uint64_t i = 0; i < k_rows; ++i) {
    saved.name = name_of(i);
    saved.id = 0;
    expected += proto::memory_to_open(saved) + proto::memory_to_finish(saved);
    proto::saved_stream marked = saved;
    marked.cursors = {{"_restore/0", {}}};
    s.restore(proto::restore_step::open, marked);
    saved.id = s.id_of(i);
    s.restore(proto::restore_step::finish, saved);
  }
  static_cast<void>(s.state.take_changes(false));
  const std::uint64_t used = s.state.tables().all.memory().total() - before;
  CHECK(used <= expected);
  CHECK(expected <= used + proto::state_reserve_bytes(used));
}

TEST_CASE("state memory: the marks of a restore fit the reserve, and are stored as cursors") {
  lone_state marked;
  lone_state plain;
  for (std::uint64_t i = 0; i < k_rows; ++i) {
    marked.open_copy(i, "_restore/00f3a9c4d1e07b52");
    plain.create(i, {});
  }
  const std::uint64_t streams = plain.state.tables().all.memory().total();
  CHECK(marked.state.tables().all.memory().total() <=
        streams + proto::state_reserve_bytes(streams));
  CHECK(marked.row_counts()[row_type(row_kind::cursor).index()] == k_rows);
  CHECK(marked.state.cursors(*marked.state.find(name_of(3)), "").at(0).name ==
        "_restore/00f3a9c4d1e07b52");
}

}  // namespace cairn::testing::state_memory_test
