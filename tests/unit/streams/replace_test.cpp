// What a break does to topic ids and to empty streams. Each step also goes through a checkpoint.
#include "actors/streams/recovery_writes.hpp"
#include "proto/topic_ids.hpp"
#include "tests/unit/streams/undoing_state.hpp"

namespace cairn::testing::removals_test {

struct replacing : undoing {
  explicit replacing(std::uint64_t version = proto::k_cluster_version_proofs) : undoing(version) {}

  errc create_topic(const std::string& name) {
    v1::KafkaCommand c;
    c.mutable_create_topic()->set_stream(name);
    c.mutable_create_topic()->mutable_row()->set_partitions(2);
    const std::string body = c.SerializeAsString();
    return write({{.what = op::kafka{body}}}).code;
  }
  void recover(std::string_view from, std::string_view to,
               const std::optional<actors::stable_ends>& sure = {}) {
    std::vector<proto::command> parts;
    for (const append_item& item : actors::recovery_writes(plain, to, sure, from)) {
      for (byte_span rest = item.payload.span(); proto::next_write(rest, parts);)
        submit(parts[0]);
    }
  }
  /// For a backup of cluster "a" with five streams, in cluster "b".
  errc begin_restore() {
    v1::Break c;
    c.set_mark("_restore/1 b");
    c.mutable_restore()->set_last_id(5);
    *c.mutable_topic_ids() = proto::topic_ids_after({}, "a", 5, "b");
    const std::string body = c.SerializeAsString();
    return write({{.what = op::jump{body, k_jump_step_min}}}).code;
  }
  void send_page(const proto::backup_page& page) {
    const std::string bytes = proto::encode_page(page);
    submit(
        {.what = op::restore{as_byte_span(bytes), static_cast<std::uint32_t>(page.positions())}});
  }
  /// Returns the stored id that the stream gets.
  std::uint64_t open_as(const std::string& name, std::uint64_t id,
                        const std::string& mark = "_restore/1") {
    proto::saved_stream s;
    s.name = name;
    s.id = id;
    s.cursors = {{mark, {}}};
    send_page({.step = proto::restore_step::open, .streams = {s}});
    return loaded->find(name)->id;
  }
  [[nodiscard]] auto topic_id(std::string_view name, std::string_view cluster) const {
    return loaded->topic_of(*loaded->find(name)).id_in(cluster);
  }
};

TEST_CASE("topic ids: they survive breaks, but no recovery without one") {
  replacing s;
  REQUIRE(s.create_topic("first") == errc::none);
  const auto first = s.topic_id("first", "a");
  s.recover("a", "b");
  s.recover("a", "b");  // as after a crash
  REQUIRE(s.create_topic("second") == errc::none);
  const auto second = s.topic_id("second", "b");
  CHECK(second.first == cluster_half("b"));
  s.recover("b", "c");
  CHECK(s.topic_id("first", "c") == first);
  CHECK(s.topic_id("second", "c") == second);
  CHECK(proto::stored_id_of_kept(s.loaded->breaks().head().topic_ids(), second.second) ==
        s.loaded->find("second")->id);

  const auto in_drill = s.topic_id("first", "drill");
  CHECK(in_drill.first == cluster_half("drill"));
  s.recover("drill", "d");
  CHECK(s.topic_id("first", "d") == in_drill);
}

TEST_CASE("topic ids: a topic from a doubted tail does not keep its id") {
  replacing s;
  REQUIRE(s.create_topic("sure") == errc::none);
  const actors::stable_ends sure = actors::stable_ends_of(s.plain);
  REQUIRE(s.create_topic("doubted") == errc::none);
  s.recover("a", "b", sure);
  CHECK(s.topic_id("sure", "b").first == cluster_half("a"));
  CHECK(s.topic_id("doubted", "b").first == cluster_half("b"));
}

TEST_CASE("replace: empty streams go, and none comes until the backup's have their ids") {
  replacing s;
  REQUIRE(s.create_topic("asked") == errc::none);
  REQUIRE(s.begin_restore() == errc::none);
  CHECK(s.loaded->tables().streams.size() == 1);
  CHECK(s.create_topic("asked") == errc::unavailable);
  REQUIRE(s.begin_restore() == errc::none);
  CHECK(s.open_as("asked", 5) == 5);
  CHECK(s.write({{"new", op::create{}}}).code == errc::unavailable);
  CHECK(s.begin_restore() == errc::already_exists);
  CHECK(s.open_as("other", 2) == 2);
  CHECK(s.topic_id("other", "b") == std::pair(cluster_half("a"), std::uint64_t{2}));
  s.send_page({.step = proto::restore_step::cluster, .last_stream_id = 5});
  CHECK(s.create_topic("new") == errc::none);
  CHECK(s.open_as("late", 3) > 5);
}

TEST_CASE("replace: only its restore takes a reserved id, and only once") {
  replacing s;
  REQUIRE(s.begin_restore() == errc::none);
  s.submit(append_of("r", "appended"));
  CHECK(s.loaded->find("appended")->id > 5);
  s.submit({"appended", op::remove{}});
  CHECK(s.begin_restore() == errc::already_exists);
  CHECK(s.open_as("foreign", 2, "_restore/2") > 5);
  CHECK(s.open_as("s", 2) == 2);
  s.submit({"s", op::remove{}});
  CHECK(s.open_as("s", 2) > 5);
}

TEST_CASE("replace: nothing is removed beside a record, or below cluster version 19") {
  replacing used;
  replacing old(proto::k_cluster_version_breaks);
  used.submit(append_of("r", "s"));
  for (replacing* const s : {&used, &old}) {
    REQUIRE(s->create_topic("asked") == errc::none);
    CHECK(s->begin_restore() == (s == &old ? errc::none : errc::already_exists));
    CHECK(s->loaded->find("asked") != nullptr);
    CHECK_FALSE(s->loaded->breaks().head().has_topic_ids());
  }
}

}  // namespace cairn::testing::removals_test
