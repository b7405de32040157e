// Cluster settings: their values, their state, and a node's files when they change.
#include "proto/settings_codec.hpp"
#include "proto/topics.hpp"
#include "tests/unit/streams/checked_state.hpp"
#include "tests/unit/streams/stored_streams.hpp"

namespace cairn::testing {
namespace {

proto::command patch_command(const std::string& body) {
  return {.what = proto::op::patch_settings{body}};
}

void set_in_log(stored_streams& s, std::string_view name, std::optional<std::uint64_t> value) {
  s.write(patch_command(proto::encode_patch({{setting_number(name).value_or(SIZE_MAX), value}})));
}

TEST_CASE("settings: while flags differ, the careful value applies") {
  flags_by_member members{{"a", member_flags{{1, 20, 3, 4000, 0}}},
                          {"b", member_flags{{10, 2, 30, 1000, 9000}}},
                          {"c", member_flags{{5, 5, 5, 2000, 5000}}}};
  CHECK(settings_in_effect({}, members) == cluster_settings{10, 20, 30, 4000, 5000});
  members["d"] = std::nullopt;
  CHECK(settings_in_effect({}, members) == cluster_settings{0, 0, 0, 4000, 5000});
  CHECK(settings_in_effect({1, 2, 3, 1000, 0}, members) == cluster_settings{1, 2, 3, 1000, 0});
}

TEST_CASE("settings: a bucket refuses a cap, and suspends one that was set before") {
  const settings_report report{.set = {std::nullopt, 5000},
                               .members = {{"a", member_flags{.has_bucket = true}}}};
  CHECK(check_patch({{1, 5000}}, report.members).code() == errc::invalid_argument);
  CHECK(check_patch({{1, 0}}, report.members).ok());
  CHECK(settings_in_effect(report.set, report.members).retention_bytes == 0);
  CHECK(conflicts_of(report).at(0).setting == 1);
}

TEST_CASE("settings: a set value conflicts with a given flag, but not with a default") {
  settings_report report{.set = {5000}, .members = {{"a", member_flags{}}, {"b", member_flags{}}}};
  CHECK(conflicts_of(report).empty());
  report.members["b"] = member_flags{.given = 1};
  CHECK(conflicts_of(report).size() == 1);
  report.set = {};
  CHECK(conflicts_of(report).empty());
  report.members["b"] = member_flags{.values = {.retention_ms = 2000}};
  CHECK(conflicts_of(report).at(0).what.find("0 on a; 2000 on b") != std::string::npos);
}

TEST_CASE("settings: a patch is atomic and saved, and only a change may use a full disk") {
  checked_state state;
  const std::string both = proto::encode_patch({{0, 0}, {2, 7}});
  CHECK(state.plain.use_of(patch_command(both)) == actors::room_use::frees);
  REQUIRE(state(patch_command(both)).code == errc::none);
  CHECK(state.plain.use_of(patch_command(both)) == actors::room_use::minor);
  for (const std::string& bad :
       {proto::encode_patch({{0, 1}, {3, 0}}), proto::encode_patch({{0, 1}, {4, 999}}),
        proto::encode_patch({{0, UINT64_MAX}}),
        proto::encode_patch({{k_cluster_settings.size(), 1000}}), std::string("\xff")})
    CHECK(state(patch_command(bad)).code == errc::invalid_argument);
  CHECK(state.loaded->set_settings() == set_values{0, std::nullopt, 7});
  state(patch_command(proto::encode_patch({{0, std::nullopt}, {2, std::nullopt}})));
  CHECK(state.loaded->set_settings() == set_values{});
}

TEST_CASE("settings: a single node obeys its new flag at once, and one of two does not") {
  actors::applied_streams streams(k_segment, {.values = {.retention_ms = 2000}});
  streams.set_members({{"a", member_flags{}}}, true);
  CHECK(streams.settings().retention_ms == 2000);
  streams.set_members({{"a", member_flags{}}, {"b", member_flags{{2000}}}}, true);
  CHECK(streams.settings().retention_ms == 0);
}

TEST_CASE("settings: what was measured for one cap does not count for the next") {
  stored_streams s(actors::history_config{});
  s.fill(300, 1);
  set_in_log(s, "retention_bytes", 2 * k_segment);
  s.work();
  const record_offset by_small = s.log->find_expired({}).value_or(record_offset{});
  set_in_log(s, "retention_bytes", 6 * k_segment);
  s.log->streams()->set_over_cap_below(by_small, 2 * k_segment);  // the cleaner was measuring
  CHECK_FALSE(s.log->find_expired({}));
  CHECK(s.store->work().retention_due);
  s.work();
  const record_offset by_large = s.log->find_expired({}).value_or(record_offset{});
  CHECK(by_large > record_offset{});
  CHECK(by_large < by_small);
}

TEST_CASE("settings: a deadline starts erasure, survives a restart, and ends with a reset") {
  stored_streams s(actors::history_config{});
  s.fill(20, 2);
  s.delete_junk();
  set_in_log(s, "erase_within_ms", 30'000);
  s.work(30);
  const record_offset end = s.log->log().next_offset();
  CHECK(s.store->counts().erasure.erased_to == end);
  REQUIRE(s.open().ok());
  s.store->set_members(raft::node_id(1), {raft::node_id(1), raft::node_id(2)});
  s.fill(1, 1);
  s.work(40);
  REQUIRE(s.store->counts().erasure.delay_ms > 30'000);
  set_in_log(s, "erase_within_ms", std::nullopt);
  s.work(1);
  const actors::erasure_status after = s.store->counts().erasure;
  CHECK(after.delay_ms == 0);
  CHECK(after.waits.empty());
  CHECK(after.erased_to == end);
  CHECK(s.has(s.kept));
}

TEST_CASE("commands: a nearly full follower writes all that a leader accepts to free space") {
  v1::KafkaCommand shorten;
  shorten.mutable_change_topic()->set_retention_ms(1);
  const std::string kafka = shorten.SerializeAsString();
  const std::string removals = proto::removals_of("t", 2);
  const std::string patch = proto::encode_patch({{0, 1}});
  const std::string name(200, 't');  // so that no command is smaller than the append
  const auto stores = [&](const proto::operation& what) {
    stored_streams s;
    s.fill(1, 1);
    s.env.set_capacity_bytes(s.env.used_bytes() + 24 * k_segment);
    std::uint64_t ticket = 1;
    const auto write = [&](const proto::command& c) {
      raft::persist_batch batch;
      batch.ticket = raft::persist_ticket(++ticket);
      batch.entries.push_back(entry_of_write({&c, 1}, s.log->log().next_index(),
                                             s.log->log().next_offset(), s.env.now_ms()));
      return s.log->write(batch).ok();
    };
    while (write(append_of(name.substr(20)))) {
    }
    return write({.stream = name, .what = what});
  };
  CHECK_FALSE(stores(proto::op::create{}));
  CHECK_FALSE(stores(proto::op::kafka{}));
  CHECK(stores(proto::op::remove{}));
  CHECK(stores(proto::op::remove_topic{as_byte_span(removals), 2}));
  CHECK(stores(proto::op::kafka{kafka}));
  CHECK(stores(proto::op::patch_settings{patch}));
}

}  // namespace
}  // namespace cairn::testing
