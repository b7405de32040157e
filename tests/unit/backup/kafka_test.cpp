// Kafka's topics and groups in backups and restores, with the real applied state as the cluster.
#include "actors/state/kafka/group_table.hpp"
#include "actors/state/rules/kafka_saver.hpp"
#include "apps/backup/restore.hpp"
#include "proto/record_codec.hpp"
#include "storage/sim/sim_bucket.hpp"
#include "tests/support/writes.hpp"

#include <doctest/doctest.h>

namespace cairn::backup {
namespace {

using lines = std::set<std::string>;

class state_cluster {
public:
  explicit state_cluster(std::uint64_t version = proto::k_cluster_version_kafka,
                         unix_ms now_ms = 2'000'000)
      : now_ms_(now_ms) {
    REQUIRE(state
                .apply({log_index(1), term_id(1), raft::entry_kind::control, 0, 0, record_offset(),
                        now_ms_, actors::encode_control({{}, 0, version})},
                       out_)
                .ok());
  }

  append_outcome apply(const proto::command& c) {
    const actors::applied_point at = state.applied();
    const raft::entry e = testing::entry_of_write({&c, 1}, at.entry.index.next(), at.next_position,
                                                  now_ms_ += step_ms);
    REQUIRE(state.apply(e, out_).ok());
    for (const storage::run& r : out_.runs) {
      const bool is_event = r.stream == storage::k_event_stream;
      runs_.push_back({is_event ? r.previous : r.stream, r.offset, is_event ? 0 : r.count,
                       r.position, static_cast<unix_ms>(r.time_ms), e.payload.slice(r.at, r.size)});
    }
    return out_.outcomes.at(0);
  }

  void append(std::string_view stream, bool from_kafka = false) {
    proto::batch_encoder batch;
    batch.append(proto::new_record{{}, {}, {}, proto::value_kind::bytes, {}, {}, from_kafka});
    proto::command c = testing::append_of("", stream);
    const shared_bytes records = batch.finish().payload;
    c.what = proto::op::append{records.span(), 1};
    c.may_create = true;
    REQUIRE(apply(c).code == errc::none);
  }

  /// Creates it, or changes it.
  void put_topic(const std::string& name, std::uint32_t partitions, const char* policy = "delete") {
    v1::KafkaCommand c;
    const auto* const first = state.find(name);
    auto& topic = first == nullptr ? *c.mutable_create_topic() : *c.mutable_change_topic();
    topic.set_stream(name);
    topic.set_max_record_bytes(1000 + partitions);
    topic.mutable_row()->set_partitions(partitions);
    if (first != nullptr) topic.mutable_row()->set_revision(state.topic_of(*first).row->revision());
    auto& setting = *topic.mutable_row()->add_settings();
    setting.set_name("cleanup.policy");
    setting.set_value(policy);
    send(c);
  }

  void remove_topic(const std::string& name) {
    const std::uint32_t count = state.topic_of(*state.find(name)).partitions;
    const std::string removals = proto::removals_of(name, count);
    REQUIRE(apply({.stream = name, .what = proto::op::remove_topic{as_byte_span(removals), count}})
                .code == errc::none);
  }

  void store(const std::string& group, int members) {
    v1::KafkaCommand c;
    c.mutable_store()->set_group(group);
    c.mutable_store()->mutable_generation()->set_number(3);
    c.mutable_store()->mutable_generation()->set_protocol_type("consumer");
    for (int i = 0; i < members; ++i)
      c.mutable_store()->mutable_generation()->add_members()->set_id("member");
    send(c);
  }

  void commit(const std::string& group, const std::string& stream, std::int64_t offset,
              const std::string& text = "") {
    v1::KafkaCommand c;
    c.mutable_commit()->set_group(group);
    c.mutable_commit()->set_generation(4);
    auto& one = *c.mutable_commit()->add_offsets();
    one.set_stream(stream);
    one.set_offset(offset);
    one.set_text(text);
    send(c);
  }

  /// "TOPIC PARTITIONS POLICY", as clients see them.
  [[nodiscard]] lines topics() const {
    lines all;
    for (const auto* const s : state.streams()) {
      if (s->name == k_default_stream) continue;
      const auto* const first = state.find(first_partition_of(s->name));
      const topic_info topic = state.topic_of(first == nullptr ? *s : *first);
      const bool has_policy = topic.row && !topic.row->settings().empty();
      all.insert(fmt::format("{} {} {}", topic.stream, topic.partitions,
                             has_policy ? topic.row->settings(0).value() : "-"));
    }
    return all;
  }

  /// "GROUP TYPE STREAM OFFSET TEXT".
  [[nodiscard]] lines commits() const {
    lines all;
    for (const auto& [id, group] : state.groups().all()) {
      for (const std::uint64_t row : group->cursors) {
        const v1::CommitRow& one = *state.groups().commit_of(row);
        const auto& cursor = state.all_cursors().at({one.stream_id(), proto::cursor_of_group(id)});
        all.insert(fmt::format("{} {} {} {} {}", id, group->row.generation().protocol_type(),
                               state.find(one.stream_id())->name, cursor.offset.value(),
                               one.text()));
      }
    }
    return all;
  }

  [[nodiscard]] std::uint64_t position() const { return state.applied().next_position.value(); }

  cluster_access access() {
    return {"state", [this](const read_request& request) { return read(request); },
            [this](std::string_view page) { return write(page); }};
  }

  actors::stream_state state;
  unix_ms step_ms = 10;
  int writes_left = INT_MAX;
  std::function<void()> after_write = [] {};

private:
  void send(const v1::KafkaCommand& c) {
    const std::string body = c.SerializeAsString();
    REQUIRE(apply({.what = proto::op::kafka{body}}).code == errc::none);
  }

  status write(std::string_view bytes) {
    if (writes_left-- <= 0) return error{errc::unavailable, "interrupted"};
    const auto page = proto::decode_page({nullptr, as_byte_span(bytes)});
    REQUIRE(page.ok());
    CHECK(bytes.size() < proto::k_page_bytes);
    const auto positions = static_cast<std::uint32_t>(page->positions());
    const auto outcome = apply({.what = proto::op::restore{as_byte_span(bytes), positions}});
    after_write();
    return outcome.code == errc::none ? status() : error{outcome.code, outcome.detail};
  }

  [[nodiscard]] result<shared_bytes> read(const read_request& request) const {
    proto::backup_page page{.begin = position(), .end = position(), .time_ms = now_ms_};
    if (const auto* const wanted = request.as<saved_runs_query>()) {
      page = {.begin = wanted->from, .end = wanted->to, .time_ms = 1};
      std::ranges::copy_if(runs_, std::back_inserter(page.runs), [&](const auto& r) {
        return r.position >= page.begin && r.position < page.end;
      });
      return shared_bytes::from(proto::encode_page(page));
    }
    page.last_stream_id = state.last_stream_id();
    actors::kafka_saver kafka;
    for (const auto* const s : state.streams()) {
      proto::saved_stream& row = page.streams.emplace_back();
      row.name = s->name;
      row.id = s->id;
      row.settings = s->settings();
      row.created_ms = s->created_ms;
      row.bounds.next = record_offset(s->next_offset);
      for (const cursor_info& cursor : state.cursors(*s, {}))
        row.cursors.push_back({cursor.name, std::min(cursor.offset, row.bounds.next)});
      kafka.add(state.tables(), *s);
    }
    proto::attach(page, kafka.saved());
    return shared_bytes::from(proto::encode_page(page));
  }

  unix_ms now_ms_;
  actors::applied_entry out_;
  std::vector<proto::saved_run> runs_;
};

struct kafka_backups {
  taken_backup back_up() { return back_up(old); }
  taken_backup back_up(state_cluster& cluster) {
    return *take_backup(cluster.access(), *store, "", false, pace);
  }
  restore_plan plan(const restore_point& point = {}, const std::string& prefix = "") {
    return *plan_restore(*store, point, prefix, pace);
  }
  result<restore_summary> restore_to(state_cluster& to, const restore_point& point = {},
                                     const restore_options& options = {}) {
    return restore(to.access(), *store, plan(point, options.prefix), options, pace);
  }

  /// A topic that has grown after another stream was created, and a commit beyond the end.
  void populate() {
    old.put_topic("orders", 2);
    old.append("plain");
    old.put_topic("orders", 3, "compact");
    old.put_topic("single", 1);
    old.append("orders~1", true);
    old.store("_a/b=\xff", 1);
    old.commit("_a/b=\xff", "orders~1", 1, "text");
    old.commit("_a/b=\xff", "orders~2", 99);
    old.commit("other", "plain", 0);
  }

  state_cluster old{proto::k_cluster_version_kafka, 1'000'000};
  testing::sim_env world;
  testing::sim_bucket bucket{world};
  std::unique_ptr<target> store = bucket.open();
  std::atomic<bool> stop = false;
  pacer pace{stop};
};

TEST_CASE_FIXTURE(kafka_backups, "restore of topics: whole after every command, and it resumes") {
  populate();
  CHECK(back_up().kafka.groups == name_set{"=5Fa=2Fb=3D=FF", "other"});
  for (int writes = 0;; ++writes) {
    CAPTURE(writes);
    state_cluster fresh;
    fresh.after_write = [&] {
      CHECK(std::ranges::includes(old.topics(), fresh.topics()));
      const auto* const last = fresh.state.find("orders~2");
      if (last != nullptr && !last->importing) CHECK(fresh.commits() == old.commits());
    };
    fresh.writes_left = writes;
    const bool is_done = restore_to(fresh).ok();
    fresh.writes_left = INT_MAX;
    if (!is_done) REQUIRE(restore_to(fresh).ok());
    CHECK(fresh.topics() == lines{"orders 3 compact", "plain 1 -", "single 1 delete"});
    CHECK(fresh.commits() == lines{"_a/b=\xff consumer orders~1 1 text",
                                   "_a/b=\xff consumer orders~2 99 ", "other  plain 0 "});
    CHECK(fresh.state.groups().find("_a/b=\xff")->is_empty());
    for (const auto* const s : old.state.streams()) {
      CHECK(fresh.state.find(s->name)->id == s->id);
      CHECK(fresh.state.find(s->name)->settings() == s->settings());
    }
    if (is_done) break;
  }
}

TEST_CASE_FIXTURE(kafka_backups, "restore of topics: a large plan splits no topic") {
  old.put_topic("grown", 1);
  old.put_topic("a", 5100);
  old.put_topic("b", 5100);
  old.put_topic("grown", 2);
  for (std::uint32_t i = 0; i < 1100; ++i)
    old.commit("g", partition_stream("b", i), i, std::string(proto::k_commit_text_bytes_max, 't'));
  back_up();
  state_cluster fresh;
  fresh.after_write = [&] { CHECK(std::ranges::includes(old.topics(), fresh.topics())); };
  REQUIRE(restore_to(fresh).ok());
  CHECK(fresh.topics() == old.topics());
  CHECK((fresh.commits() == old.commits()));
  CHECK(fresh.state.find("b~5099")->id == old.state.find("b~5099")->id);
}

TEST_CASE_FIXTURE(kafka_backups, "restore of topics: the limit of streams leaves no part of one") {
  old.put_topic("orders", 3);
  back_up();
  state_cluster small;
  small.apply({.what = proto::op::set_streams_max{3}});
  CHECK(restore_to(small).code() == errc::too_many_streams);
  CHECK(small.topics().empty());
}

TEST_CASE_FIXTURE(kafka_backups, "restore of topics: names, and what exists already") {
  populate();
  back_up();
  state_cluster busy;
  busy.put_topic("orders", 1);
  busy.store("_a/b=\xff", 2);
  CHECK(restore_to(busy).code() == errc::already_exists);
  const auto skipping = restore_to(busy, {}, {"", {}, true});
  CHECK(skipping->skipped == name_set{"orders", "orders~1", "orders~2"});
  CHECK(skipping->lacking == name_set{"orders~1"});
  CHECK(skipping->kafka.topics == name_set{"single"});
  CHECK(busy.state.find("orders~1") == nullptr);

  CHECK(plan_restore(*store, {}, "orders~1", pace).code() == errc::invalid_argument);
  CHECK(restore_to(busy, {}, {"plain", "orders~1"}).code() == errc::invalid_argument);
  REQUIRE(restore_to(busy, {}, {"ord", "b"}).ok());
  CHECK(busy.topics().contains("bers 3 compact"));
  CHECK(busy.commits().contains("_a/b=\xff consumer bers~2 99 "));
  CHECK(busy.state.groups().find("_a/b=\xff")->row.generation().members_size() == 2);
}

TEST_CASE_FIXTURE(kafka_backups, "restore of topics: each point has the partitions of its time") {
  old.put_topic("grows", 2);
  old.put_topic("goes", 2);
  old.commit("g", "grows", 7, "first");
  back_up();
  std::vector<std::pair<std::uint64_t, lines>> points;
  const auto note = [&](lines expected) {
    old.append("default");
    points.emplace_back(old.position(), std::move(expected));
    old.append("default");
  };
  note({"goes 2 delete", "grows 2 delete"});
  old.put_topic("grows", 4, "compact");
  old.put_topic("brief", 3);
  old.append("brief");
  note({"brief 3 -", "goes 2 delete", "grows 4 delete"});
  const std::uint64_t deleted_at = old.position();
  old.remove_topic("goes");
  old.remove_topic("brief");
  old.put_topic("goes", 3, "compact");
  note({"goes 3 compact", "grows 4 delete"});
  old.append("grows~3");
  old.commit("g", "grows", 8, "second");
  old.commit("g", "grows~3", 1);
  back_up();

  for (const auto& [position, expected] : points) {
    CAPTURE(position);
    state_cluster fresh;
    CHECK(plan({{}, position}).caveats.doubtful.empty());
    REQUIRE(restore_to(fresh, {{}, position}).ok());
    CHECK(fresh.topics() == expected);
    if (fresh.state.find("grows~3") == nullptr) continue;
    CHECK(fresh.state.find("grows~3")->settings() == fresh.state.find("grows")->settings());
    CHECK(fresh.commits() == lines{"g  grows 7 first", "g  grows~3 0 "});
  }
  CHECK(plan({{}, deleted_at}).caveats.doubtful.empty());
  // A position inside the deletion of a topic counts as its start.
  CHECK(plan({{}, deleted_at + 1}).source.position == deleted_at);
  state_cluster inside;
  CHECK(plan({{}, deleted_at + 4}).caveats.doubtful.empty());
  REQUIRE(restore_to(inside, {{}, deleted_at + 4}).ok());
  CHECK(inside.topics() == lines{"brief 3 -", "grows 4 delete"});
}

TEST_CASE_FIXTURE(kafka_backups, "restore without a journal: all parts of an append are in doubt") {
  old.append("earlier");
  old.append("a");
  old.step_ms = 0;
  old.append("b");
  const std::uint64_t without_run = old.position();
  old.apply({"b", proto::op::set_cursor{"like-a-condition", 0}});
  old.append("c");
  back_up();
  for (const std::uint64_t position : {without_run, without_run + 1}) {
    const restore_plan split = plan({{}, position});
    REQUIRE(split.caveats.doubtful.size() == 1);
    CHECK(split.caveats.doubtful.begin()->second == name_set{"a", "b"});
  }
}

TEST_CASE_FIXTURE(kafka_backups, "restore of topics: one that may have existed is named") {
  old.put_topic("new", 2);
  const std::uint64_t position = old.position();
  old.step_ms = 0;
  old.append("new");
  back_up();
  CHECK(plan({{}, position}).caveats.maybe_empty == name_set{"new", "new~1"});
}

TEST_CASE_FIXTURE(kafka_backups, "restore of topics: an earlier cluster version refuses") {
  old.append("plain");
  CHECK_FALSE(back_up().has_kafka);
  old.append("plain", true);
  back_up();
  old.put_topic("orders", 2);
  CHECK(read_manifest(*store, back_up().number)->has_kafka);

  state_cluster earlier(proto::k_cluster_version_consumers);
  CHECK(restore_to(earlier).code() == errc::unsupported);
  CHECK(earlier.topics().empty());
  CHECK(restore_to(earlier, {2}).code() == errc::unsupported);
  CHECK(earlier.state.find("plain")->next_offset == 1);
  state_cluster other(proto::k_cluster_version_consumers);
  CHECK(restore_to(other, {1}).ok());
}

TEST_CASE("restore of a group: a command that would break an invariant changes nothing") {
  state_cluster cluster;
  cluster.append("open");
  proto::backup_page opens{proto::restore_step::open};
  opens.streams.emplace_back().name = "s";
  opens.streams[0].cursors = {{"_restore/1", {}}};
  proto::backup_page partial = opens;
  v1::SavedKafka topics;
  topics.add_topics()->mutable_row()->set_partitions(2);
  proto::attach(partial, topics);
  CHECK(cluster.access().write(encode_page(partial)).code() == errc::invalid_argument);
  CHECK(cluster.topics().contains("s 1 -"));

  using saved_group = v1::SavedKafka::Group;
  const std::function<void(v1::SavedKafka&, saved_group&)> faults[] = {
      [](auto&, auto& g) { g.clear_id(); },
      [](auto&, auto& g) { g.set_protocol_type(std::string(256, 'p')); },
      [](auto&, auto& g) { g.mutable_offsets(0)->set_stream_id(2); },
      [](auto&, auto& g) { g.mutable_offsets(0)->set_stream_id(4); },
      [](auto&, auto& g) { g.mutable_offsets(0)->set_offset(UINT64_MAX); },
      [](auto&, auto& g) { g.mutable_offsets(0)->set_text(std::string(4097, 't')); },
      [](auto& all, auto&) { all.add_groups()->set_id("second"); },
      [](auto&, auto&) {}};
  for (const auto& fault : faults) {
    CAPTURE(&fault - faults);
    v1::SavedKafka saved;
    saved_group& group = *saved.add_groups();
    group.set_id("g");
    group.add_offsets()->set_stream_id(3);
    fault(saved, group);
    proto::backup_page page{proto::restore_step::fill};
    proto::attach(page, saved);
    const bool is_good = &fault + 1 == std::end(faults);
    CHECK(cluster.access().write(encode_page(page)).ok() == is_good);
    CHECK(cluster.state.groups().all().empty() != is_good);
  }
}

}  // namespace
}  // namespace cairn::backup
