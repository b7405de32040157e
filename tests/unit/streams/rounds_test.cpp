// Compaction as state: settings, when a stream is due, and what rounds do to its three offsets.
#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/streams/topic_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "tests/support/keyed_writes.hpp"
#include "tests/unit/streams/checked_state.hpp"

namespace cairn::testing {
namespace {

struct round_state : checked_state {
  explicit round_state(std::uint64_t rules = proto::k_cluster_version_gaps) { expire(rules); }
  explicit round_state(const stream_settings& wanted) : round_state() {
    REQUIRE((*this)({"kept", proto::op::create{naming(wanted)}}).code == errc::none);
  }

  /// The cluster's retention takes all that it may.
  void expire(std::uint64_t rules = 0) {
    const actors::applied_point at = plain.applied();
    apply({at.entry.index.next(), term, raft::entry_kind::control, 0, 0, at.next_position, now_ms,
           actors::encode_control({at.next_position, 0, rules})});
  }
  append_outcome set(std::uint64_t stream_settings::*setting, std::uint64_t value) {
    settings_change change;
    change.at(number_of_setting(setting)) = value;
    return (*this)({"kept", proto::op::configure{change}});
  }
  void topic(const std::map<std::string, std::string>& settings) {
    v1::KafkaCommand c;
    const auto* const first = plain.find("kept");
    auto& to = first == nullptr ? *c.mutable_create_topic() : *c.mutable_change_topic();
    to.set_stream("kept");
    to.mutable_row()->set_partitions(2);
    if (first != nullptr) to.mutable_row()->set_revision(plain.topic_of(*first).row->revision());
    for (const auto& [name, value] : settings) {
      auto& one = *to.mutable_row()->add_settings();
      one.set_name(name);
      one.set_value(value);
    }
    const std::string body = c.SerializeAsString();
    REQUIRE((*this)({.what = proto::op::kafka{body}}).code == errc::none);
  }
  bool send(const std::string& body) {
    const proto::command c{.what = proto::op::compaction{body}};
    CHECK(plain.use_of(c) == actors::room_use::frees);
    return !(*this)(c).replayed;
  }
  /// True if a round begins after this time.
  bool begins(unix_ms after_ms, bool takes_all = false) {
    now_ms += after_ms;
    for (actors::stream_state* const state : {&plain, loaded.get(), &sliced})
      state->compaction().set_round_ranges(2);
    const auto body = loaded->compaction().begin_command({now_ms, now_ms}, takes_all);
    if (body) REQUIRE(send(*body));
    return body.has_value();
  }
  bool finish(std::uint64_t round) { return send(actors::compaction_table::finish_command(round)); }
  /// compact_to, compacted_offset and purged_offset.
  [[nodiscard]] std::string offsets() const {
    const auto now = loaded->compaction().of(loaded->find("kept")->id);
    return fmt::format("{} {} {}", now.compact_to, now.compacted_offset, now.purged_offset);
  }

  letter_writer writer{[this](const proto::command& c) { REQUIRE((*this)(c).code == errc::none); }};
};

TEST_CASE("rounds: the offsets follow each other, and a slow member delays only the second") {
  round_state s(stream_settings{.compact = 1, .compact_within_ms = 2000, .tombstone_ms = 5000});
  s.writer.put("aaB");
  CHECK_FALSE(s.begins(1999));
  CHECK(s.begins(1));
  s.writer.put("cA");
  CHECK_FALSE(s.begins(999, true));
  CHECK(s.begins(1, true));
  CHECK(s.offsets() == "5 0 0");
  CHECK_FALSE(s.finish(3));
  CHECK(s.finish(1));
  CHECK_FALSE(s.finish(1));
  CHECK(s.offsets() == "5 3 0");
  s.now_ms += 3000;
  CHECK(s.finish(2));
  CHECK_FALSE(s.begins(1999));
  const unix_ms wrong_ms = s.now_ms + 86'400'000;
  CHECK_FALSE(s.plain.compaction().has_work({s.now_ms, wrong_ms, wrong_ms}, false));
  CHECK(s.begins(1));
  CHECK(s.offsets() == "5 5 3");
  CHECK(s.begins(3000));
  CHECK(s.offsets() == "5 5 4");
  CHECK_FALSE(s.begins(200'000'000, true));
  CHECK(s.loaded->compaction().streams_after(3).size() == 1);
  s({"kept", proto::op::remove{}});
  CHECK(s.finish(4));
  CHECK(s.loaded->compaction().streams_after(0).empty());
}

TEST_CASE("rounds: young records take no part") {
  round_state s(
      stream_settings{.compact = 1, .compact_lag_ms = 10'000, .compact_within_ms = 10'000});
  for (int i = 0; i < 10; ++i) {
    s.writer.put("a");
    CHECK(s.begins(1000, true) == (i == 9));
  }
  CHECK(s.offsets() == "1 0 0");
  s.now_ms += 3500;
  s.writer.put("a");
  CHECK(s.begins(0));
  CHECK(s.offsets() == "4 0 0");
}

TEST_CASE("rounds: new records must be half of what is stored, and large or old") {
  round_state s;
  s.topic({{"cleanup.policy", "compact"}, {"segment.bytes", "100"}, {"segment.ms", "9000"}});
  s.writer.put("a");
  CHECK_FALSE(s.begins(8999));
  CHECK(s.begins(1));
  s.writer.put(std::string(100, 'a'));
  CHECK(s.begins(1000));
  s.writer.put(std::string(50, 'a'));
  CHECK_FALSE(s.begins(100'000));
  v1::CompactionCommand c;
  c.mutable_measure()->set_round(2);
  c.mutable_measure()->add_streams()->set_id(s.plain.find("kept")->id);
  s.send(c.SerializeAsString());
  CHECK(s.begins(0));
}

TEST_CASE("rounds: they stop at an open record, and the last committed one is never purged") {
  round_state s(stream_settings{.compact = 1, .compact_within_ms = 1000, .tombstone_ms = 0});
  s.writer.put("aA");
  s.writer.put_open("aa");
  CHECK(s.begins(1000));
  CHECK_FALSE(s.begins(1000));
  CHECK(s.offsets() == "2 0 0");
  s.writer.end(false);
  CHECK(s.begins(0));
  s.finish(2);
  CHECK(s.begins(1000));
  CHECK(s.offsets() == "4 4 1");
}

TEST_CASE("rounds: aborted ranges start one, and are forgotten when it has finished") {
  round_state s(stream_settings{});
  for (int i = 0; i < 3; ++i) {
    s.writer.put("k");
    s.writer.put_open("a");
    s.writer.end(false);
    CHECK(s.begins(1000) == (i == 1));
  }
  CHECK(s.loaded->transactions().aborted().size() == 3);
  s.finish(1);
  CHECK(s.loaded->transactions().aborted().size() == 1);
  CHECK(s.begins(1000, true));
  s.finish(2);
  CHECK(s.loaded->transactions().aborted().all().empty());
  CHECK(s.loaded->compaction().may_have_gaps(s.loaded->find("kept")->id));
  CHECK(s.offsets() == "0 0 0");
}

TEST_CASE("rounds: an open transaction keeps no aborted range, and the last record still stays") {
  round_state s(stream_settings{.compact = 1, .compact_within_ms = 1000, .tombstone_ms = 0});
  s.writer.put("aA");
  s.writer.put_open("b");
  const letter_writer slow = s.writer;
  const auto abort_some = [&s](int count) {
    while (count-- > 0) {
      s.writer.put_open("c");
      s.writer.end(false);
    }
  };
  abort_some(2);
  CHECK(s.begins(1000));
  s.finish(1);
  CHECK(s.loaded->transactions().aborted().size() == 2);
  s.expire(proto::k_cluster_version_whole_copies);
  CHECK(s.begins(1000));
  abort_some(1);
  s.finish(2);
  CHECK(s.loaded->transactions().aborted().size() == 1);
  slow.end(false);
  CHECK(s.begins(1000));
  s.finish(3);
  CHECK(s.loaded->transactions().aborted().size() == 0);
  CHECK(s.begins(1000));
  CHECK(s.offsets() == "6 6 1");
}

TEST_CASE("rounds: a held stream keeps what the packs may have, until a round after its release") {
  round_state s(stream_settings{.compact = 1, .compact_within_ms = 1000});
  s.expire(proto::k_cluster_version_whole_copies);
  for (int i = 0; i < 2; ++i) {
    s.writer.put_open("a");
    s.writer.end(false);
  }
  CHECK(s.begins(1000));
  v1::HistoryCommand job;
  const auto send_job = [&] {
    const std::string body = job.SerializeAsString();
    REQUIRE(s({.what = proto::op::history{body}}).code == errc::none);
  };
  job.mutable_begin()->set_token(actors::k_pack_token_bit);
  send_job();
  v1::CompactionCommand c;
  v1::HistoryCommand::Compacted& packs = *c.mutable_bypass()->mutable_packs();
  packs.set_round(1);
  packs.add_held()->set_id(s.plain.find("kept")->id);
  packs.mutable_held(0)->set_below(1);
  CHECK_FALSE(s.send(c.SerializeAsString()));
  packs.set_last_job(1);
  CHECK(s.send(c.SerializeAsString()));
  CHECK(s.loaded->history().head().open_token() == 0);
  CHECK(s.finish(1));
  CHECK(s.loaded->transactions().aborted().size() == 1);
  CHECK(s.loaded->compaction().held().size() == 1);
  packs.clear_held();
  packs.set_releases(true);
  *job.mutable_compacted() = packs;
  send_job();
  CHECK(s.offsets() == "2 0 0");
  CHECK(s.finish(2));
  CHECK(s.offsets() == "2 2 0");
  CHECK(s.loaded->transactions().aborted().size() == 0);
}

TEST_CASE("compact: what it refuses, also through the defaults of a prefix") {
  round_state s(stream_settings{.compact_within_ms = 1000});
  CHECK(s.set(&stream_settings::compact_within_ms, 999).code == errc::invalid_argument);
  CHECK(s.set(&stream_settings::compact_lag_ms, 1001).code == errc::invalid_argument);
  const proto::durable_write typed{.creates = true, .content_type = "application/octet-stream"};
  REQUIRE(s({.stream = "typed", .durable = typed}).code == errc::none);
  const settings_change compact = naming({.compact = 1});
  CHECK(s({"typed", proto::op::configure{compact}}).code == errc::invalid_argument);
  const letter_writer refused([&](const auto& c) { CHECK(s(c).code == errc::invalid_argument); });
  refused.put("A", {.stream = "typed"});
  s({"p/", proto::op::set_defaults{compact}});
  CHECK(s(append_of("\x0a\x03\x0a\x01r", "p/a")).code == errc::invalid_argument);
  CHECK(s({.stream = "p/a", .durable = typed}).code == errc::invalid_argument);
  s.writer.put("a", {.stream = "p/a"});
  s.expire();
  CHECK(s.live("p/a") == 1);
}

TEST_CASE("compact: the cluster's retention spares the stream from then on") {
  round_state s(stream_settings{});
  s.writer.put("a");
  s.expire();
  s.writer.put("b");
  s.set(&stream_settings::compact, 1);
  s.expire();
  CHECK(s.live("kept") == 1);
  CHECK(s.begins(0, true));
  s.set(&stream_settings::compact, 0);
  CHECK(s.live("kept") == 0);
  CHECK(s.offsets() == "2 0 0");
}

TEST_CASE("compact: a topic that had the policy before stays whole until it opts in") {
  round_state s(proto::k_cluster_version_redelivery);
  const std::map<std::string, std::string> policy{{"cleanup.policy", "compact"},
                                                  {"max.compaction.lag.ms", "5"}};
  s.topic(policy);
  s.writer.put("aa");
  s.expire(proto::k_cluster_version_gaps);
  SUBCASE("if it is left alone") {}
  SUBCASE("if it is sent again") {
    s.topic(policy);
  }
  CHECK_FALSE(s.begins(5000, true));
  stream_info info;
  s.loaded->describe_compaction(*s.loaded->find("kept~1"), info);
  CHECK(info.awaits_compact);
  s.set(&stream_settings::compact, 1);
  CHECK(s.loaded->find("kept~1")->settings() ==
        stream_settings{.compact = 1, .compact_within_ms = 1000});
  CHECK(s.begins(0));
  CHECK(s.live("kept") == 1);
  s.topic({{"cleanup.policy", "compact,delete"}});
  CHECK(s.live("kept") == 0);
  s.set(&stream_settings::compact, 0);
  s.topic(policy);
  CHECK(s.loaded->find("kept")->settings().compact == 1);
}

}  // namespace
}  // namespace cairn::testing
