// Topics, committed offsets and batch sequences. checked_state reloads after every write.
#include "actors/state/kafka/group_table.hpp"
#include "actors/state/streams/topic_table.hpp"
#include "proto/record_codec.hpp"
#include "proto/transactions.hpp"
#include "tests/unit/streams/checked_state.hpp"

namespace cairn::testing {
namespace {

struct kafka_state : checked_state {
  explicit kafka_state(std::uint32_t version = proto::k_cluster_version_kafka) {
    apply({log_index(1),
           term,
           raft::entry_kind::control,
           0,
           0,
           {},
           now_ms,
           actors::encode_control({{}, 0, version})});
  }

  append_outcome send(const v1::KafkaCommand& c) {
    const std::string body = c.SerializeAsString();
    return (*this)({.what = proto::op::kafka{body}});
  }

  errc create(const std::string& name, std::uint32_t partitions) {
    v1::KafkaCommand c;
    c.mutable_create_topic()->set_stream(name);
    c.mutable_create_topic()->mutable_row()->set_partitions(partitions);
    c.mutable_create_topic()->set_retention_ms(5000);
    return send(c).code;
  }
  errc grow(const std::string& name, std::uint32_t partitions, std::uint64_t revision) {
    v1::KafkaCommand c;
    c.mutable_change_topic()->set_stream(name);
    c.mutable_change_topic()->mutable_row()->set_partitions(partitions);
    c.mutable_change_topic()->mutable_row()->set_revision(revision);
    return send(c).code;
  }
  errc remove(std::string_view name, std::uint32_t partitions) {
    const std::string body = proto::removals_of(name, partitions);
    return (*this)({name, proto::op::remove_topic{as_byte_span(body), partitions}}).code;
  }
  [[nodiscard]] std::uint32_t partitions(std::string_view name) const {
    return loaded->find(name) == nullptr ? 0 : loaded->topic_of(*loaded->find(name)).partitions;
  }

  // These are about the group "g". Its only member is "m".
  v1::GroupError answer_to(const v1::KafkaCommand& c) {
    const append_outcome outcome = send(c);
    REQUIRE(outcome.code == errc::none);
    REQUIRE(answer.ParseFromString(outcome.answer));
    return answer.error();
  }
  v1::GroupError store(std::int32_t generation, bool has_member, std::uint64_t of_term = 0) {
    v1::KafkaCommand c;
    c.mutable_store()->set_group("g");
    c.mutable_store()->set_term(of_term);
    c.mutable_store()->mutable_generation()->set_number(generation);
    if (has_member) c.mutable_store()->mutable_generation()->add_members()->set_id("m");
    return answer_to(c);
  }
  v1::GroupError commit(std::int64_t offset, std::int32_t generation = -1,
                        const std::string& member = "", std::uint64_t of_term = 0) {
    v1::KafkaCommand c;
    v1::KafkaCommand::Commit& what = *c.mutable_commit();
    what.set_group("g");
    what.set_generation(generation);
    what.set_member(member);
    what.set_term(of_term);
    auto& one = *what.add_offsets();
    one.set_stream("t");
    one.set_offset(offset);
    one.set_text("note");
    return answer_to(c);
  }
  [[nodiscard]] std::optional<std::uint64_t> committed() const {
    const auto found = loaded->cursors(*loaded->find("t"), proto::cursor_of_group("g"));
    return found.empty() ? std::nullopt : std::optional(found[0].offset.value());
  }
  std::vector<std::string> expired_at(unix_ms time_ms) {
    return due_of<proto::op::kafka>(*loaded, {time_ms, time_ms});
  }

  /// A batch of ten records for "t".
  append_outcome produce(std::uint64_t sequence, std::uint64_t epoch = 0, bool continues = false,
                         std::string_view producer = "p") {
    proto::command c = append_of("ten records", "t", 10);
    c.identity = proto::identity_of_producer(producer, epoch, sequence);
    c.identity->batch = true;
    c.identity->continues = continues;
    c.may_create = false;
    return (*this)(c);
  }

  v1::KafkaAnswer answer;
};

TEST_CASE("recent producers: they are saved, and end with their stream") {
  kafka_state s(proto::k_cluster_version_whole_copies);
  REQUIRE(s.create("t", 1) == errc::none);
  proto::command c = append_of("ten records", "t", 10);
  c.identity = proto::append_identity{.producer = true, .epoch = 2, .batch = true};
  c.names_producer = true;
  c.producer_id = 7;
  REQUIRE(s(c).code == errc::none);
  const std::uint64_t id = s.loaded->find("t")->id;
  CHECK(s.loaded->producers().of(id).ShortDebugString().starts_with(
      "producers { id: 7 epoch: 2 last_sequence: 9 last_ms: "));
  REQUIRE(s.remove("t", 1) == errc::none);
  CHECK(s.loaded->producers().of(id).producers().empty());
}

TEST_CASE("recent producers: a list has limits, but never becomes empty") {
  actors::table_list tables;
  actors::recent_producers all(tables);
  for (std::int64_t id = 0; id < 1200; ++id) {
    all.wrote(0, {id});
    all.wrote(0, {0});
  }
  CHECK(all.of(0).producers_size() == 1000);
  CHECK(all.of(0).producers(0).id() == 201);
  all.wrote(0, {.id = 5, .last_ms = actors::recent_producers::k_kept_ms + 1});
  CHECK(all.of(0).producers_size() == 1);

  constexpr std::uint64_t k_fitting = actors::recent_producers::k_all_max / 10;
  for (std::uint64_t stream = 1; stream <= k_fitting + 1; ++stream) {
    for (std::int64_t id = 0; id <= 10; ++id)
      all.wrote(stream, {id});
  }
  CHECK(all.of(k_fitting).producers_size() == 11);
  CHECK(all.of(k_fitting + 1).producers_size() == 1);
  all.remove(1);
  all.wrote(k_fitting + 1, {99});
  CHECK(all.of(k_fitting + 1).producers_size() == 2);
}

TEST_CASE("topics: runs carry the highest producer time so far, from cluster version 9") {
  using times = std::vector<std::optional<std::int64_t>>;
  const auto put = [](kafka_state& to, std::string_view stream, const times& all) {
    proto::batch_encoder records;
    for (const auto time_ms : all)
      records.append({as_byte_span(stream), {}, {}, proto::value_kind::text, {}, time_ms});
    const auto batch = records.finish();
    REQUIRE(to(append_of(batch.payload.text(), stream, batch.record_count)).code == errc::none);
    return static_cast<unix_ms>(to.runs.back().producer_ms);
  };
  kafka_state old;
  CHECK(put(old, "t", {5}) == 0);

  kafka_state s(proto::k_cluster_version_gaps);
  CHECK(put(s, "t", {std::nullopt}) == 0);
  CHECK(put(s, "t", {-7}) == 1);
  CHECK(put(s, "t", {5, 300, 20}) == 300);
  CHECK(put(s, "t", {40}) == 300);
  CHECK(put(s, "t", {std::nullopt}) == s.now_ms);
  const std::uint64_t id = s.loaded->find("t")->id;
  CHECK(s.loaded->times().find(id)->first_offset == 1);
  REQUIRE(s({"t", proto::op::remove{}}).code == errc::none);
  CHECK(s.loaded->times().find(id) == nullptr);
  REQUIRE(s.create("t", 2) == errc::none);
  CHECK(put(s, "t~1", {std::nullopt}) == s.now_ms);
}

/// Gives "t" a `retention_bytes` of 10, and appends 30 bytes to `stream`. Returns its floor.
std::uint64_t overfill_topic(kafka_state& s, std::string_view stream) {
  REQUIRE(s({"t", proto::op::configure{{0, 10}}}).code == errc::none);
  for (int i = 0; i < 3; ++i)
    REQUIRE(s(append_of("0123456789", stream)).code == errc::none);
  return s.loaded->floor_of(*s.loaded->find(stream)).bytes;
}

TEST_CASE("topics: the floor by bytes follows in steps, and keeps what was named for one step") {
  constexpr unix_ms k_step_ms = actors::floor_steps::k_step_ms;
  kafka_state s(proto::k_cluster_version_gaps);
  REQUIRE(s.create("t", 2) == errc::none);
  const std::uint64_t id = s.loaded->find("t~1")->id;
  const auto floor_after = [&](unix_ms pause_ms) {
    s.tick(s.now_ms += pause_ms);
    return s.loaded->floor_of(*s.loaded->find(id)).bytes;
  };
  CHECK(overfill_topic(s, "t~1") == 0);
  CHECK(s.loaded->steps().find(id)->named_bytes == 10);
  CHECK_FALSE(s.loaded->wants_time(s.now_ms + k_step_ms - 1));
  CHECK(s.loaded->wants_time(s.now_ms + k_step_ms));
  CHECK(floor_after(k_step_ms - 1) == 0);
  CHECK(floor_after(10 * k_step_ms) == 10);
  CHECK(floor_after(k_step_ms - 1) == 10);
  CHECK(floor_after(1) == 20);
  CHECK_FALSE(s.loaded->wants_time(s.now_ms + k_step_ms));

  CHECK(overfill_topic(s, "t~1") == 20);
  REQUIRE(s({"t", proto::op::configure{{0, 5}}}).code == errc::none);
  CHECK(floor_after(0) == 55);
  CHECK(overfill_topic(s, "t~1") == 55);
  REQUIRE(s.remove("t", 2) == errc::none);
  CHECK(s.loaded->steps().find(id) == nullptr);
}

TEST_CASE("topics: the floor by bytes is exact in other streams, and below cluster version 9") {
  kafka_state old;
  REQUIRE(old.create("t", 1) == errc::none);
  CHECK(overfill_topic(old, "t") == 20);
  kafka_state s(proto::k_cluster_version_gaps);
  REQUIRE(s.create("other", 1) == errc::none);
  REQUIRE(s({"t", proto::op::create{}}).code == errc::none);
  CHECK(overfill_topic(s, "t") == 20);
}

TEST_CASE("topics: all partitions have the same settings, also those that are added") {
  kafka_state s;
  REQUIRE(s.create("t", 2) == errc::none);
  CHECK(s.partitions("t") == 2);
  CHECK(s.loaded->find("t~2") == nullptr);
  REQUIRE(s({"t", proto::op::configure{{std::nullopt, 77}}}).code == errc::none);
  const stream_settings expected{.retention_ms = 5000, .retention_bytes = 77};
  CHECK(s.loaded->find("t~1")->settings() == expected);
  REQUIRE(s.grow("t", 3, 1) == errc::none);
  CHECK(s.partitions("t") == 3);
  for (const char* name : {"t", "t~1", "t~2"})
    CHECK(s.loaded->find(name)->settings() == expected);
}

TEST_CASE("topics: a stream becomes partition 0, and keeps its records") {
  kafka_state s;
  s(append_of("a", "t"));
  CHECK(s.create("t", 2) == errc::already_exists);
  CHECK(s.grow("t", 2, 0) == errc::none);
  CHECK(s.partitions("t") == 2);
  CHECK(s.live("t") == 1);
}

TEST_CASE("topics: a refused command changes nothing") {
  kafka_state s;
  REQUIRE(s.create("t", 2) == errc::none);
  CHECK(s.grow("t", 1, 1) == errc::invalid_argument);
  CHECK(s.grow("t", 3, 0) == errc::unavailable);
  CHECK(s.grow("t", k_partitions_max + 1, 1) == errc::invalid_argument);
  CHECK(s.grow("u", 2, 0) == errc::not_found);
  CHECK(s.create("u~1", 1) == errc::invalid_argument);
  CHECK(s.remove("t", 1) == errc::unavailable);
  CHECK(s({"t", proto::op::remove{}}).code == errc::unavailable);
  CHECK(s({"t~1", proto::op::remove{}}).code == errc::invalid_argument);
  CHECK(s({"t~1", proto::op::configure{{1}}}).code == errc::invalid_argument);
  const settings_change expires{std::nullopt, std::nullopt, std::nullopt, 1000};
  CHECK(s({"t", proto::op::configure{expires}}).code == errc::invalid_argument);
  CHECK(s({.what = proto::op::kafka{"\xff"}}).code == errc::invalid_argument);
  s({.what = proto::op::set_streams_max{4}});
  CHECK(s.create("u", 2) == errc::too_many_streams);
  CHECK(s.loaded->streams().size() == 3);  // with `default`
  CHECK(s.partitions("t") == 2);
  CHECK(s.loaded->find("t~1")->settings() == stream_settings{.retention_ms = 5000});
}

TEST_CASE("topics: removal gives each partition an event with a position of its own") {
  kafka_state s;
  REQUIRE(s.create("t", 3) == errc::none);
  const std::uint64_t first_id = s.loaded->find("t")->id;
  const std::uint64_t position = s.loaded->applied().next_position.value();
  REQUIRE(s.remove("t", 3) == errc::none);
  REQUIRE(s.out.runs.size() == 3);
  for (std::uint32_t i = 0; i < 3; ++i) {
    CHECK(s.out.runs[i].stream == storage::k_event_stream);
    CHECK(s.out.runs[i].previous == first_id + i);
    CHECK(s.out.runs[i].position == position + i);
    CHECK(s.loaded->find(partition_stream("t", i)) == nullptr);
  }
  CHECK(s.loaded->topics().all().empty());
  CHECK(s.remove("t", 3) == errc::not_found);
}

TEST_CASE("commits: are cursors, and go with their stream") {
  kafka_state s;
  CHECK(s.commit(5) == v1::GROUP_OK);
  CHECK(static_cast<errc>(s.answer.codes().at(0)) == errc::not_found);
  CHECK(s.loaded->groups().all().empty());
  REQUIRE(s.create("t", 1) == errc::none);
  s.commit(5);
  CHECK(s.committed() == 5);
  const auto& cursors = s.loaded->groups().find("g")->cursors;
  REQUIRE(cursors.size() == 1);
  CHECK(s.loaded->groups().commit_of(*cursors.begin())->text() == "note");
  s.commit(-1);
  CHECK_FALSE(s.committed());
  s.commit(6);
  REQUIRE(s.remove("t", 1) == errc::none);
  CHECK(s.plain.groups().find("g")->cursors.empty());
}

TEST_CASE("commits: are refused from old generations, strangers and deposed coordinators") {
  kafka_state s;
  s.term = term_id(2);
  REQUIRE(s.create("t", 1) == errc::none);
  REQUIRE(s.store(2, true) == v1::GROUP_OK);
  CHECK(s.commit(1, 2, "m") == v1::GROUP_OK);
  CHECK(s.commit(9) == v1::GROUP_UNKNOWN_MEMBER);
  CHECK(s.commit(9, 2, "other") == v1::GROUP_UNKNOWN_MEMBER);
  CHECK(s.commit(9, 1, "m") == v1::GROUP_ILLEGAL_GENERATION);
  CHECK(s.commit(9, 3, "m", 1) == v1::GROUP_ILLEGAL_GENERATION);
  CHECK(s.committed() == 1);
  CHECK(s.commit(2, 3, "m", 2) == v1::GROUP_OK);
  CHECK(s.committed() == 2);

  CHECK(s.store(1, true) == v1::GROUP_ILLEGAL_GENERATION);
  CHECK(s.store(2, false) == v1::GROUP_ILLEGAL_GENERATION);
  CHECK(s.store(3, true, 1) == v1::GROUP_NOT_COORDINATOR);
  CHECK(s.store(2, true, 2) == v1::GROUP_OK);
}

TEST_CASE("stored groups: expire with their cursors, once they are empty and idle") {
  kafka_state s;
  REQUIRE(s.create("t", 1) == errc::none);
  s.commit(5);
  s.store(1, true);
  CHECK(s.expired_at(s.now_ms + 2 * proto::k_group_idle_ms).empty());
  s.store(2, false);
  CHECK(s.expired_at(s.now_ms + proto::k_group_idle_ms - 1).empty());
  const auto due = s.expired_at(s.now_ms + proto::k_group_idle_ms + 5000);
  REQUIRE(due.size() == 1);
  SUBCASE("nobody comes back") {
    s({.what = proto::op::kafka{due[0]}});
    CHECK(s.loaded->groups().all().empty());
    CHECK_FALSE(s.committed());
  }
  SUBCASE("a commit overtakes the removal") {
    s.now_ms += 1;
    s.commit(6);
    s({.what = proto::op::kafka{due[0]}});
    CHECK(s.committed() == 6);
  }
}

TEST_CASE("batches: a retry of any of the last five gets its offset") {
  kafka_state s;
  REQUIRE(s.create("t", 1) == errc::none);
  for (const bool is_retry : {false, true}) {
    for (std::uint64_t sequence = 0; sequence < 50; sequence += 10) {
      const append_outcome got = s.produce(sequence);
      CHECK(got.code == errc::none);
      CHECK(got.replayed == is_retry);
      CHECK(got.offset == record_offset(sequence));
    }
  }
  CHECK(s.produce(51).code == errc::sequence_gap);
  CHECK(s.produce(45).code == errc::sequence_gap);
  CHECK(s.loaded->find("t")->next_offset == 50);
}

TEST_CASE("batches: a new epoch starts at 0, and fences the old one") {
  kafka_state s;
  REQUIRE(s.create("t", 1) == errc::none);
  s.produce(0);
  CHECK(s.produce(10, 1).code == errc::sequence_gap);
  CHECK(s.produce(0, 1).offset == record_offset(10));
  CHECK(s.produce(10, 0).code == errc::producer_fenced);
}

TEST_CASE("batches: an unknown producer starts anywhere, unless a batch may be missing") {
  kafka_state s;
  REQUIRE(s.create("t", 1) == errc::none);
  CHECK(s.produce(10).code == errc::sequence_gap);  // nobody has written here yet
  s.produce(0, 0, false, "other");
  CHECK(s.produce(10, 0, true).code == errc::sequence_gap);
  CHECK(s.produce(10).offset == record_offset(10));
  CHECK(s.produce(20, 0, true).offset == record_offset(20));
}

TEST_CASE("batches: sequence numbers wrap, inside a batch or after it") {
  for (const std::uint64_t before_wrap : {4U, 10U}) {
    kafka_state s;
    s(append_of("a", "t"));
    const std::uint64_t last = proto::k_batch_sequence_limit - before_wrap;
    CHECK(s.produce(last).offset == record_offset(1));
    CHECK(s.produce(10 - before_wrap).offset == record_offset(11));
    CHECK(s.produce(last).replayed);
    CHECK(s.loaded->find("t")->next_offset == 21);
  }
}

TEST_CASE("batches: no receipt from a deleted topic counts in its successor") {
  kafka_state s;
  REQUIRE(s.create("t", 1) == errc::none);
  s.produce(0);
  s.produce(10);
  REQUIRE(s.remove("t", 1) == errc::none);
  CHECK(s.produce(10).code == errc::not_found);
  REQUIRE(s.create("t", 1) == errc::none);
  CHECK(s.produce(20, 0, true).code == errc::sequence_gap);
  CHECK_FALSE(s.produce(10).replayed);  // the producer goes on where it was
  CHECK(s.produce(0).code == errc::sequence_gap);
  CHECK(s.produce(20).code == errc::none);
  CHECK(s.loaded->find("t")->next_offset == 20);
}

}  // namespace
}  // namespace cairn::testing
