// The cluster's retention: the topics that it spares, and logs without appends.
#include "actors/state/streams/topic_table.hpp"
#include "tests/unit/streams/checked_state.hpp"
#include "tests/unit/streams/stored_streams.hpp"

namespace cairn::testing {
namespace {

/// Creates the topic "kept", or changes it if it has a revision.
std::string policy_command(const std::string& policy, std::uint64_t revision = 0,
                           std::uint32_t partitions = 1) {
  v1::KafkaCommand c;
  auto& topic = revision == 0 ? *c.mutable_create_topic() : *c.mutable_change_topic();
  topic.set_stream("kept");
  topic.mutable_row()->set_partitions(partitions);
  topic.mutable_row()->set_revision(revision);
  auto& setting = *topic.mutable_row()->add_settings();
  setting.set_name("cleanup.policy");
  setting.set_value(policy);
  return c.SerializeAsString();
}

raft::entry expiry_after(const actors::applied_point& last, std::uint64_t rules = 0) {
  return {last.entry.index.next(),
          term_id(1),
          raft::entry_kind::control,
          0,
          0,
          last.next_position,
          last.timestamp_ms,
          actors::encode_control({last.next_position, 0, rules})};
}

struct policy_state : checked_state {
  explicit policy_state(std::uint64_t rules = proto::k_cluster_version_settings) { expire(rules); }
  void expire(std::uint64_t rules = 0) { apply(expiry_after(plain.applied(), rules)); }
  void set(const std::string& policy, std::uint32_t partitions = 1) {
    const std::string body = policy_command(policy, revision++, partitions);
    REQUIRE((*this)({.what = proto::op::kafka{body}}).code == errc::none);
  }
  std::uint64_t revision = 0;
};

struct retained_streams : stored_streams {
  explicit retained_streams(const actors::retention_config& keep,
                            const actors::history_config& old = {})
      : stored_streams(old) {
    retention = keep;
    REQUIRE(open().ok());
  }
  void set(const std::string& policy, std::uint64_t revision = 0) {
    const std::string body = policy_command(policy, revision);
    write({.what = proto::op::kafka{body}});
  }
  /// Does what a leader does for this many seconds.
  void lead(int seconds) {
    while (seconds-- > 0) {
      work(1);
      log->trim();
      if (const auto begin = log->find_expired({env.now_ms(), env.now_ms()})) write_control(*begin);
    }
  }
  [[nodiscard]] actors::applied_point applied() const { return log->streams()->summary().applied; }
  [[nodiscard]] std::uint64_t disk_bytes() const {
    return log->log().size_bytes() + store->counts().table_bytes;
  }
  void check_rest() {
    const auto progress = [this] {
      return std::array{log->log().next_index().value(), log->log().active_base_index().value(),
                        store->counts().checkpoints, store->counts().rewritten_bytes};
    };
    const auto before = progress();
    lead(60);
    CHECK(progress() == before);
    CHECK(store->is_idle());
  }
};

TEST_CASE("spared topics: only compact without delete counts, also in added partitions") {
  for (const char* const policy : {"compact", "compact,delete", "delete, compact", "delete"}) {
    policy_state s;
    s.set(policy);
    s(append_of("a", "kept"));
    s.expire();
    s.set(policy, 2);
    s(append_of("b", "kept~1"));
    s(append_of("c", "junk"));
    s.expire();
    const bool spared = std::string_view(policy) == "compact";
    CHECK(s.live("kept") + s.live("kept~1") == (spared ? 2 : 0));
    CHECK(s.live("junk") == 0);
    CHECK(s.loaded->dead_below().value() == (spared ? 0 : 5));
  }
}

TEST_CASE("spared topics: neither the upgrade nor a change of policy brings a record back") {
  policy_state s(proto::k_cluster_version_history);
  s.set("compact");
  s(append_of("a", "kept"));
  s.expire();
  CHECK(s.live("kept") == 0);
  s(append_of("b", "kept"));
  s.expire(proto::k_cluster_version_settings);
  CHECK(s.live("kept") == 1);
  s.set("delete");
  CHECK(s.live("kept") == 0);
  s(append_of("c", "kept"));
  s.set("compact");
  s.expire();
  CHECK(s.live("kept") == 1);
  s({.stream = "kept", .what = proto::op::trim{3}});
  CHECK(s.live("kept") == 0);
  s({.stream = "kept", .what = proto::op::remove{}});
  CHECK(s.plain.dead_below() == s.plain.applied().first_position);
}

TEST_CASE("spared topics: the records around them leave the disk, and a copy has theirs") {
  for (const auto keep : {actors::retention_config{.ms = 5000}, {.bytes = 2 * k_segment}}) {
    retained_streams s(keep);
    s.set("compact");
    for (int i = 0; i < 10; ++i) {
      s.fill(60, 20);
      s.lead(4);
    }
    s.lead(40);
    CHECK(s.applied().first_position.value() > 500);
    CHECK(s.disk_bytes() < s.kept.size() + keep.bytes + 2 * k_segment);
    s.check_rest();
    s.env.crash(crash_keep::none);
    REQUIRE(s.open().ok());
    CHECK(s.has(s.kept));

    REQUIRE(s.store->save().ok());
    stored_streams other;
    other.store->catch_up(offer_of(s));
    other.work(30, &s);
    CHECK(other.has(s.kept));
  }
}

TEST_CASE("spared topics: the cap counts them only after the policy has changed") {
  retained_streams s({.bytes = 2 * k_segment});
  s.set("compact");
  for (int i = 0; i < 20; ++i) {
    s.write(append_of(std::string(500, 'j'), "junk"));
    s.fill(20, 1);
    s.lead(1);
  }
  s.lead(20);
  CHECK(s.applied().first_position == record_offset{});
  s.set("compact,delete", 1);
  s.lead(20);
  CHECK(s.read(0).code == errc::none);  // only a round tells which records are replaced
  v1::CompactionCommand round;
  round.mutable_begin()->set_takes_all(true);
  for (const std::string& body :
       {round.SerializeAsString(), actors::compaction_table::finish_command(1)}) {
    s.write({.what = proto::op::compaction{body}});
    s.lead(60);
  }
  CHECK(s.read(0).code == errc::offset_trimmed);
}

TEST_CASE("spared topics: a full disk does not release them early") {
  retained_streams s(actors::retention_config{});
  actors::applied_streams& streams = *s.log->streams();
  s.write(append_of("a", "junk"));
  CHECK_FALSE(streams.release_early(expiry_after(s.applied(), proto::k_cluster_version_settings)));
  CHECK(streams.release_early(expiry_after(s.applied())));
  CHECK(streams.released_early() == record_offset(1));
  s.write_control(record_offset(1));

  const std::string body = policy_command("compact");
  const proto::command spare{.what = proto::op::kafka{body}};
  CHECK_FALSE(
      streams.release_early(entry_of_write({&spare, 1}, log_index(4), record_offset(1), 0)));
  s.write(spare);
  s.fill(3, 1);
  CHECK(streams.release_early(expiry_after(s.applied())));
  CHECK(streams.released_early() == record_offset(1));
}

TEST_CASE("quiet log: its records expire on time, leave the disk, and then it rests") {
  retained_streams s({.ms = 10'000});
  s.fill(5, 1);
  s.lead(10);
  CHECK(s.has(s.kept));
  s.lead(10);
  CHECK(s.read(4).code == errc::offset_trimmed);
  CHECK_FALSE(s.env.exists(k_first_store));
  s.check_rest();
}

TEST_CASE("quiet log: it is compressed, and then it rests") {
  retained_streams s({}, {.compress_after_ms = 10'000});
  s.fill(20, 1);
  s.lead(20);
  CHECK(s.store->counts().saved_bytes > 0);
  CHECK_FALSE(s.env.exists(k_first_store));
  CHECK(s.has(s.kept));
  s.check_rest();
}

}  // namespace
}  // namespace cairn::testing
