// A worker's error text may quote its record, so it goes when the record dies.
#include "tests/unit/streams/stored_streams.hpp"
#include "tests/unit/streams/subscribed_state.hpp"

namespace cairn::testing {
namespace {

constexpr const char* k_quote = "cannot parse Ada";

bool has_quote(std::string_view bytes) {
  return bytes.find(k_quote) != std::string_view::npos;
}

v1::Ack quoting_ack(const v1::Grant& grant) {
  v1::Ack ack = ack_of(grant, v1::Ack::DEAD);
  ack.set_error(k_quote);
  return ack;
}

struct quoting_state : subscribed_state {
  /// Also starts the newest rules.
  void control(record_offset begin = {}) {
    apply({plain.applied().entry.index.next(), term, raft::entry_kind::control, 0, 0,
           plain.applied().next_position, now_ms,
           actors::encode_control({begin, now_ms, proto::k_cluster_version_settings})});
  }
  void keep_one(std::uint64_t stream_settings::*limit) {
    settings_change change;
    for (std::size_t i = 0; i < change.size(); ++i) {
      if (k_stream_settings[i].value == limit) change[i] = 1;
    }
    (*this)({.stream = "s", .what = proto::op::configure{change}});
    now_ms += 10;
    (*this)(records_for("s", 1));
    control();
  }
  /// How many have the text: the description, a backup's ranges, a checkpoint.
  [[nodiscard]] std::ptrdiff_t quotes() {
    v1::SavedConsumers saved;
    actors::subscription_table::backup_place place;
    REQUIRE(plain.subscriptions().save_ranges(place, plain.applied().next_position.value(), saved));
    const std::array shown{about().last_error(), saved.SerializeAsString(),
                           plain.take_changes(true).blocks.at(0)};
    return std::ranges::count_if(shown, has_quote);
  }
};

TEST_CASE("error texts: they go however the record dies, also if the ack comes later") {
  for (int death = 0; death < 6; ++death) {
    for (const bool late : {false, true}) {
      CAPTURE(death);
      quoting_state s;
      s.control();
      s.add("s", 1);
      const v1::Ack failure = quoting_ack(s.lease_one());
      if (!late) s.ack(failure);
      s(records_for("s2", 1));
      s.trim("s2", 1);
      CHECK(s.quotes() == (late ? 0 : 3));
      if (death == 0) s({.stream = "s", .what = proto::op::remove{}});
      if (death == 1) s.trim("s", 1);
      if (death == 2) s.keep_one(&stream_settings::retention_records);
      if (death == 3) s.keep_one(&stream_settings::retention_bytes);
      if (death == 4) s.keep_one(&stream_settings::retention_ms);
      if (death == 5) s.control(s.plain.applied().next_position);
      if (late) s.ack(failure);
      CHECK(s.quotes() == 0);
      v1::ConsumerCommand resume = proto::command_for({"sub"});
      resume.mutable_resume();
      s.run(resume);
      s.lease(1, 1);
      CHECK(s.quotes() == 0);
    }
  }
}

TEST_CASE("error texts: records that died before the lease do not hide them") {
  quoting_state s;
  s.add("s", 1);
  s.ack(ack_of(s.lease_one(), v1::Ack::DONE));
  s.control(s.plain.applied().next_position);
  s.add("s", 1);
  s.ack(quoting_ack(s.lease_one()));
  CHECK(s.quotes() == 3);
}

TEST_CASE("error texts: one from before the upgrade stays until a trim") {
  quoting_state s;
  s.add("s", 1);
  s.ack(quoting_ack(s.lease_one()));
  s.control();
  CHECK(s.quotes() == 3);
  s.trim("s", 1);
  CHECK(s.quotes() == 0);
}

TEST_CASE("error texts: the run of an ack's results does not include them") {
  quoting_state s;
  s.control();
  s.add("s", 1);
  const std::string acks = acks_of({quoting_ack(s.lease_one())}).SerializeAsString();
  proto::command c = append_of("result", "out");
  raft::entry e = entry_of_write({&c, 1}, s.plain.applied().entry.index.next(),
                                 s.plain.applied().next_position, s.now_ms);
  c.acks = acks;
  e.payload = shared_bytes::from(std::string(e.payload.text()) +
                                 std::string(proto::encode_write({&c, 1}).payload.text()));
  e.record_count = 2;
  s.apply(e);
  REQUIRE(s.plain.find("out")->next_offset == 2);
  for (const storage::run& r : s.out.runs)
    CHECK_FALSE(has_quote(e.payload.text().substr(r.at, r.size)));
}

TEST_CASE("error texts: erasure takes a late ack out of the log, although nothing has died since") {
  stored_streams s({.erase_within_ms = 30'000});
  const auto in_log = [&s] {
    return std::ranges::any_of(s.env.names("/log"), [&s](const std::string& name) {
      return name != "streams" && has_quote(as_text(s.env.bytes("/log/" + name)));
    });
  };
  s.fill(2, 1);
  s.work();
  const std::string body = acks_of({quoting_ack({})}).SerializeAsString();
  s.write({.what = proto::op::consumer{body}});
  REQUIRE(in_log());
  s.work(30);
  CHECK_FALSE(in_log());
}

}  // namespace
}  // namespace cairn::testing
