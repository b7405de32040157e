// What a node refuses or changes in a request before it passes it on.
#include "actors/requests/request_rules.hpp"

#include "actors/streams/applied_streams.hpp"
#include "proto/cluster_version.hpp"
#include "proto/settings_codec.hpp"
#include "proto/subscriptions.hpp"
#include "proto/topics.hpp"
#include "tests/support/keyed_writes.hpp"

#include <doctest/doctest.h>

namespace cairn::testing {
namespace {

/// Has the topic "t" with two partitions, and an offset of the group "g" in it.
struct ruled_node {
  explicit ruled_node(std::uint32_t first_version, actors::request_rules::node_facts facts = {})
      : version(first_version), rules(std::move(facts), [this] {
          ++looks;
          return version;
        }) {
    v1::KafkaCommand c;
    c.mutable_create_topic()->set_stream("t");
    c.mutable_create_topic()->mutable_row()->set_partitions(2);
    apply(c);
    c.Clear();
    c.mutable_commit()->set_group("g");
    c.mutable_commit()->set_generation(-1);
    c.mutable_commit()->add_offsets()->set_stream("t");
    apply(c);
  }

  void apply(const v1::KafkaCommand& c) {
    const std::string body = c.SerializeAsString();
    const std::vector<proto::command> parts{proto::command{.what = proto::op::kafka{body}}};
    const auto at = streams.summary().applied;
    const auto entry =
        entry_of_write(parts, at.entry.index.next(), at.next_position, 1000, term_id(1));
    std::vector<append_outcome> outcomes;
    REQUIRE(streams.apply(entry, outcomes).ok());
    REQUIRE(outcomes.at(0).code == errc::none);
  }

  result<append_item> prepare(proto::command c, bool has_log = true) {
    return rules.prepare_write({&c, 1}, has_log ? &streams : nullptr);
  }

  bool turns_into(const proto::command& sent, const proto::command& logged) {
    const auto got = prepare(sent);
    const append_item wanted = proto::encode_write({&logged, 1});
    return got.ok() && as_text(got->payload.span()) == as_text(wanted.payload.span());
  }

  std::uint32_t version;
  int looks = 0;
  actors::applied_streams streams;
  actors::request_rules rules;
};

TEST_CASE("request rules: a feature is refused by name until the cluster has its version") {
  v1::ConsumerCommand c;
  v1::Ack& ack = *c.mutable_acknowledge()->add_acks();
  const std::string done = c.SerializeAsString();
  ack.set_action(v1::Ack::DELAY);
  const std::string delay = c.SerializeAsString();
  const std::string patch = proto::encode_patch({{0, 5000}});
  struct feature_case {
    proto::command sent;
    std::uint32_t from;
    std::string named;
  };
  const std::vector<feature_case> cases{
      {{.what = proto::op::restore{}}, 2, "restoring a backup"},
      {{.what = proto::op::consumer{done}}, 4, "a subscription"},
      {{.stream = "s", .acks = done}, 4, "a subscription"},
      {{.what = proto::op::kafka{}}, 5, "the Kafka port"},
      {{.identity = proto::append_identity{.producer = true, .batch = true}}, 5, "the Kafka port"},
      {{.what = proto::op::history{}}, 7, "a takeover"},
      {{.what = proto::op::patch_settings{patch}}, 7, "setting"},
      {{.what = proto::op::consumer{delay}}, 8, "the action delay"},
      {{.stream = "s", .acks = delay}, 8, "the action delay"},
      {{"s", proto::op::create{naming({.compact = 1})}}, 9, "compaction"},
      {{"s", proto::op::configure{naming({.tombstone_ms = 0})}}, 9, "compaction"},
      {{"s", proto::op::set_defaults{naming({.compact_lag_ms = 1})}}, 9, "compaction"},
      {{.what = proto::op::restore{as_byte_span(std::string_view("\x02")), 1}},
       9,
       "restoring gaps"},
      {{.what = proto::op::transaction{}}, 9, "a transaction"},
      {{.what = proto::op::quota{}}, 13, "a quota"},
      {{.what = proto::op::access{}}, 13, "rules and tokens"},
      {{.identity = proto::append_identity{.producer = true, .batch = true}, .transaction = "x"},
       9,
       "a transaction"},
  };
  for (const feature_case& one : cases) {
    CAPTURE(one.named);
    ruled_node node(1, {.flags = {.has_bucket = true}});
    for (; node.version < one.from; ++node.version) {
      const auto refused = node.prepare(one.sent);
      REQUIRE(refused.code() == errc::unsupported);
      CHECK(refused.error().detail.find(one.named) != std::string::npos);
    }
    CHECK(node.turns_into(one.sent, one.sent));
  }
}

TEST_CASE("request rules: what reaches the log") {
  const std::string removals = proto::removals_of("t", 2);
  const proto::op::remove removal;
  const proto::command owned{.stream = "s", .subject = 7, .forgets_refusal = true};
  const proto::command sparing{
      .stream = "t", .what = proto::op::set_cursor{"c", 0}, .spares_groups = true};
  const proto::command durable{.stream = "t", .what = removal, .durable = proto::durable_write{}};
  struct change_case {
    std::string name;
    std::uint32_t version;
    proto::command sent;
    proto::command logged;
  };
  const std::vector<change_case> cases{
      {"a subject too early", 2, owned, {.stream = "s"}},
      {"a subject", 3, owned, owned},
      {"a removal's subject", 8, {.stream = "s", .what = removal, .subject = 7}, {"s", removal}},
      {"sparing too early", 7, sparing, {"t", sparing.what}},
      {"sparing", 8, sparing, sparing},
      {"a partition", 8, {.stream = "u~1"}, {.stream = "u~1", .may_create = false}},
      {"the record limit", 1, {"s", proto::op::create{}}, {"s", proto::op::create{{}, 99}}},
      {"a topic", 8, {"t", removal}, {"t", proto::op::remove_topic{as_byte_span(removals), 2}}},
      {"a topic through Durable Streams", 8, durable, durable},
  };
  for (const change_case& one : cases) {
    CAPTURE(one.name);
    ruled_node node(one.version, {.max_record_bytes = 99});
    CHECK(node.turns_into(one.sent, one.logged));
  }
  ruled_node strict(1, {.auto_create = false});
  CHECK(strict.turns_into({.stream = "s"}, {.stream = "s", .may_create = false}));
}

TEST_CASE("request rules: refusals, and which of them come before the log is open") {
  const std::string cursor = proto::cursor_of_group("g");
  const std::string cap = proto::encode_patch({{setting_number("retention_bytes").value(), 5000}});
  const proto::command durable{.stream = "u~1", .durable = proto::durable_write{.creates = true}};
  const proto::command of_group{
      .stream = "t", .what = proto::op::remove_cursor{cursor}, .spares_groups = true};
  const proto::command capping{.what = proto::op::patch_settings{cap}};
  struct refusal_case {
    std::string name;
    std::uint32_t version;
    proto::command sent;
    errc with_log;
    errc without_log = errc::none;
  };
  const errc bad = errc::invalid_argument;
  const std::vector<refusal_case> cases{
      {"a partition's name", 8, {"u~1", proto::op::create{}}, bad, bad},
      {"the same through Durable Streams", 8, durable, bad, bad},
      {"a group's cursor", 7, of_group, errc::forbidden, errc::unavailable},
      {"the same, left to the log", 8, of_group, errc::none},
      {"no bucket, and too early", 6, {.what = proto::op::history{}}, errc::unsupported},
      {"no bucket", 7, {.what = proto::op::history{}}, bad},
      {"a cap without a bucket", 7, capping, errc::none},
  };
  for (const refusal_case& one : cases) {
    CAPTURE(one.name);
    ruled_node node(one.version);
    CHECK(node.prepare(one.sent).code() == one.with_log);
    CHECK(node.prepare(one.sent, false).code() == one.without_log);
  }
  ruled_node with_bucket(7, {.id = "n1", .flags = {.has_bucket = true}});
  CHECK(with_bucket.prepare(capping).code() == bad);
}

TEST_CASE("request rules: a whole topic is read only when every member can") {
  ruled_node node(proto::k_cluster_version_redelivery - 1);
  CHECK(node.rules.check_read({log_query{.prefix = "t"}}).ok());
  CHECK(node.rules.check_read({log_query{.prefix = "t~"}}).code() == errc::unsupported);
  CHECK(node.rules.check_read({last_query{.prefix = "t~"}}).code() == errc::unsupported);
  ++node.version;
  CHECK(node.rules.check_read({log_query{.prefix = "t~"}}).ok());
}

TEST_CASE("request rules: older members get no tombstone, and no setting that they cannot read") {
  ruled_node node(proto::k_cluster_version_consumers);
  errc code = errc::none;
  const letter_writer writer([&](const proto::command& c) { code = node.prepare(c).code(); });
  writer.put("aB");
  CHECK(code == errc::unsupported);
  ++node.version;
  writer.put("aB");
  CHECK(code == errc::none);
  const settings_change shown{1, 2, 3, 4, 5, 0, 0, 0, 86'400'000};
  CHECK(node.turns_into({"s", proto::op::configure{shown}},
                        {"s", proto::op::configure{settings_change{1, 2, 3, 4, 5}}}));
}

TEST_CASE("request rules: appends do not keep asking for the version, which takes a lock") {
  ruled_node node(proto::k_cluster_version_safeguards);
  CHECK(node.prepare({.stream = "s"}).ok());
  CHECK(node.looks == 0);
  CHECK(node.prepare({.stream = "s", .subject = 7}).ok());
  CHECK(node.prepare({.stream = "s", .subject = 8}).ok());
  CHECK(node.looks == 1);
}

}  // namespace
}  // namespace cairn::testing
