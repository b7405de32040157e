// The pure parts of `cairn kafka`.
#include "apps/move/kafka/acls.hpp"
#include "apps/move/progress.hpp"
#include "apps/move/run_builder.hpp"
#include "apps/move/settings.hpp"
#include "apps/move/unread_search.hpp"
#include "proto/topic_policy.hpp"

#include <doctest/doctest.h>
#include <random>

namespace cairn::moving {
namespace {

proto::new_record record_with(std::string_view key, std::int64_t time_ms = 1) {
  return {{}, as_byte_span(key), {}, {}, {}, time_ms};
}

TEST_CASE("move: runs keep each offset, and obey the rules of a restore") {
  constexpr unix_ms k_now_ms = 500'000;
  std::mt19937_64 random(1);
  std::array<copy_place, 2> places{{{0, 5}, {1, 5, 0, true}}};
  auto stored = places;
  std::array<std::vector<std::uint64_t>, 2> sent;
  std::array<std::vector<std::uint64_t>, 2> got;
  run_builder builder(k_now_ms, [&](const proto::saved_run& r) {
    copy_place& at = stored.at(r.stream);
    REQUIRE(r.offset == std::exchange(at.next, r.offset + r.count));
    REQUIRE(r.time_ms >= std::exchange(at.time_ms, r.time_ms));
    REQUIRE(r.time_ms <= k_now_ms);
    REQUIRE(r.count <= (r.is_gap() ? INT32_MAX : r.bytes.size()));
    REQUIRE(r.sparse == (proto::spread_of(r).count != r.count));
    proto::batch_reader reader(r.bytes.span());
    for (proto::record_view record; reader.next(record);) {
      got.at(r.stream).push_back(r.offset + reader.position() - 1);
      const unix_ms own_ms = std::min(*record.producer_time_ms, k_now_ms);
      REQUIRE(r.time_ms >= own_ms);
      REQUIRE(r.time_ms <= own_ms + (at.shows_log_time ? 0 : 1500));
    }
    return status();
  });
  for (std::int64_t i = 1; i < 6000; ++i) {
    copy_place& to = places.at(static_cast<std::size_t>(i / 50 % 2));
    const std::uint64_t gap = random() % 4 == 0 ? random() >> (31 + random() % 33) : 0;
    const auto jitter_ms = static_cast<std::int64_t>(to.shows_log_time ? 0 : random() % 500);
    sent.at(to.stream).push_back(to.next + gap);
    REQUIRE(builder.add(to, to.next + gap, record_with("k", 100 * i + jitter_ms)));
  }
  REQUIRE(builder.end_at(places[0], places[0].next + 9));
  CHECK(got == sent);
  CHECK(stored[0].next == sent[0].back() + 10);
}

TEST_CASE("move: a group skips and repeats nothing, however each cluster has compacted") {
  std::mt19937_64 random(1);
  for (int round = 0; round < 2000; ++round) {
    std::string keys(30, ' ');
    for (char& key : keys)
      key = static_cast<char>('a' + random() % 6);
    const auto survivors = [&](std::size_t compacted_to) {
      std::set<std::size_t> left;
      for (std::size_t i = 0; i < keys.size(); ++i) {
        if (keys.find(keys[i], i + 1) >= compacted_to) left.insert(i);
      }
      return left;
    };
    const auto at = [&](std::size_t i) { return record_with(std::string_view(keys).substr(i, 1)); };
    const std::size_t group = random() % 30;
    auto unread = survivors(random() % 31);
    unread.erase(unread.begin(), unread.lower_bound(group));
    const auto copy = survivors(random() % 31);
    unread_search search(true);
    for (const std::size_t i : unread)
      search.want(at(i));
    for (const std::size_t i : copy)
      search.count(at(i));
    REQUIRE_FALSE(search.is_sure());
    for (const std::size_t i : copy)
      search.find(i, at(i));
    REQUIRE(search.is_sure());
    REQUIRE(search.found() == *std::ranges::find_first_of(unread, copy));
  }
}

TEST_CASE("move: a record that Cairn cannot hold has a fault") {
  CHECK(fault_of_record(record_with(std::string(16 * k_mib_bytes, 'x'))).empty());
  CHECK_FALSE(fault_of_record(record_with(std::string(16 * k_mib_bytes + 1, 'x'))).empty());
  const std::array headers{proto::header_view{"\xff", {}}};
  CHECK_FALSE(fault_of_record({{}, {}, headers, {}, {}}).empty());
}

TEST_CASE("move: a broker's defaults come along only if they have an effect") {
  topic_config source{{"retention.ms", {"604800000"}},
                      {"flush.ms", {"9"}},
                      {"vendor.default", {"1"}},
                      {"vendor.own", {"1", true}}};
  const imported_settings plain = import_settings(source, 0);
  CHECK(plain.stream == stream_settings{.retention_ms = 604'800'000});
  CHECK(proto::stored_setting(&plain.row, "flush.ms").empty());
  CHECK(plain.skipped == std::vector<std::string>{"vendor.own"});
  source["cleanup.policy"] = {"compact", true};
  CHECK(import_settings(source, 0).stream == stream_settings{.compact = 1});
  CHECK(export_settings({}).at("retention.ms").value == "-1");
}

TEST_CASE("move: an export overrides only those defaults of a broker that would harm records") {
  const topic_config unknown = export_settings({});
  CHECK(unknown.size() == 4);
  CHECK(unknown.at("cleanup.policy").value == "delete");
  const topic_config defaults{{"cleanup.policy", {"delete"}},
                              {"max.message.bytes", {"2000"}},
                              {"message.timestamp.type", {"LogAppendTime"}},
                              {"min.cleanable.dirty.ratio", {"0.1"}},
                              {"retention.ms", {"-1"}}};
  const topic_config known = export_settings({}, defaults, 2000);
  CHECK(known.size() == 3);
  CHECK(known.at("retention.ms").value == "-1");
  CHECK(known.at("message.timestamp.type").value == "CreateTime");
  CHECK(export_settings({}, defaults, 2001).at("max.message.bytes").value == "2048");
  CHECK(export_settings({}, {}, 5'000'000).at("max.message.bytes").value == "5242880");
}

TEST_CASE("move: the stored progress of an export keeps its format") {
  const committed_offset stored{1, "cairn1 2 3 4 5 6 7"};
  CHECK(export_progress::of(stored) == export_progress{1, 2, 3, 4, 5, 6, 7});
  CHECK(export_progress{1, 2, 3, 4, 5, 6, 7}.stored() == stored);
  CHECK_FALSE(export_progress::of({1, "cairn1 2 3"}));
}

TEST_CASE("move: properties may have spaces and comments, and no error shows a value") {
  CHECK(*parse_properties("# x\r\n\r\n sasl.password = a=#b \r\nacks=all") ==
        properties{{"sasl.password", "a=#b"}, {"acks", "all"}});
  for (const char* file :
       {"hunter2", "hunter2==", "sasl.password hunter2", "sasl.jaas.config=hunter2"})
    CHECK(parse_properties(file).error().detail.find("hunter2") == std::string::npos);
}

TEST_CASE("move: an ACL becomes a command only if Cairn has an equal rule") {
  const auto advice = [](auto type, const char* name, const char* who, const char* host,
                         auto operation) {
    const owned<rd_kafka_AclBinding_t, rd_kafka_AclBinding_destroy> acl(
        rd_kafka_AclBinding_new(type, name, RD_KAFKA_RESOURCE_PATTERN_PREFIXED, who, host,
                                operation, RD_KAFKA_ACL_PERMISSION_TYPE_ALLOW, nullptr, 0));
    return advice_for(acl.get());
  };
  const auto topic = RD_KAFKA_RESOURCE_TOPIC;
  const auto read = RD_KAFKA_ACL_OPERATION_READ;
  CHECK(advice(topic, "_s", "User:ada", "*", read) == "cairn auth grant ada read 'kafka:_s*'");
  CHECK(advice(RD_KAFKA_RESOURCE_GROUP, "a'b", "User:$(x)", "*", read) ==
        "cairn auth grant '$(x)' read 'kafka:group/a=27b*'");
  CHECK(advice(topic, "t", "User:ada", "10.0.0.1", read).starts_with("# no equal"));
  CHECK(
      advice(topic, "t", "User:ada", "*", RD_KAFKA_ACL_OPERATION_CREATE).starts_with("# no equal"));
  CHECK(advice(topic, "t", "User:a\nb", "*", read).find('\n') == std::string::npos);
  CHECK(advice(topic, "t", "User:CN=a,O=b", "*", read).starts_with("# no equal"));
}

}  // namespace
}  // namespace cairn::moving
