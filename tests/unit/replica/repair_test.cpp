// Damage on several replicas at once is repaired as long as each entry has one good copy.
#include "actors/replica/log_repair.hpp"
#include "actors/replica/log_store.hpp"
#include "storage/log/background_work.hpp"
#include "storage/sim/sim_env.hpp"

#include <algorithm>
#include <array>
#include <doctest/doctest.h>
#include <set>
#include <string>
#include <vector>

using namespace cairn;
using namespace cairn::actors;
using namespace cairn::testing;

namespace {

constexpr std::uint64_t k_second_ns = 1'000'000'000;
constexpr std::size_t k_entries = 60;

log_store_config member_store_config() {
  log_store_config config;
  config.directory = "/log";
  config.log.segment_bytes = 4 * k_kib_bytes;
  config.log.prefill_bytes = 4 * k_kib_bytes;
  return config;
}

raft::persist_batch all_entries() {
  raft::persist_batch batch;
  batch.ticket = raft::persist_ticket(1);
  batch.state = raft::hard_state{term_id(2), raft::k_nobody};
  for (std::size_t i = 1; i <= k_entries; ++i) {
    raft::entry e;
    e.index = log_index(i);
    e.term = term_id(i < 20 ? 1 : 2);
    e.record_count = 1;
    e.base_offset = record_offset(i - 1);
    e.timestamp_ms = 1000 + static_cast<unix_ms>(i);
    e.payload =
        shared_bytes::copy_of(as_byte_span(std::string(300 + i, static_cast<char>('a' + i % 26))));
    batch.entries.push_back(std::move(e));
  }
  return batch;
}

struct member {
  explicit member(std::uint64_t number, repair_config config, std::size_t committed = k_entries)
      : env(number) {
    storage::recovery_report report;
    auto opened = log_store::open(env, member_store_config(),
                                  std::make_shared<admission_control>(log_limits{}),
                                  std::make_shared<log_observer>(), report);
    REQUIRE(opened.ok());
    store = std::move(*opened);
    REQUIRE(store->write(all_entries()).ok());
    REQUIRE(store->publisher().publish(log_index(committed)).ok());
    for (const auto& name : env.names("/log")) {
      if (name.ends_with(".store")) stores.push_back("/log/" + name);
    }
    REQUIRE(stores.size() > 4);
    repair = std::make_unique<log_repair>(store->log().scrubber(), config, 0);
  }

  [[nodiscard]] errc read(std::uint64_t offset) const {
    return store->reader()->read_entries(log_index(offset + 1), {.bytes_max = 1}).code();
  }
  /// The offsets that cannot be read.
  [[nodiscard]] std::vector<std::uint64_t> unreadable() const {
    std::vector<std::uint64_t> found;
    for (std::uint64_t offset = 0; offset < k_entries; ++offset) {
      if (read(offset) != errc::none) found.push_back(offset);
    }
    return found;
  }

  sim_env env;
  std::unique_ptr<log_store> store;
  std::unique_ptr<log_repair> repair;
  std::vector<std::string> stores;
  std::vector<repair_event> events;
  std::vector<record_offset> lost;
};

/// Three members and the links between them.
struct trio {
  explicit trio(repair_config config = {.scrub_interval_ns = 0}) {
    for (std::uint64_t i = 1; i <= 3; ++i)
      members.push_back(std::make_unique<member>(i, config));
    for (std::uint64_t i = 1; i <= 3; ++i) {
      std::vector<raft::node_id> others;
      for (std::uint64_t j = 1; j <= 3; ++j) {
        if (i != j) others.emplace_back(j);
      }
      members[i - 1]->repair->set_peers(others);
    }
  }

  member& operator[](std::size_t i) { return *members[i]; }

  /// Runs all members until they are idle.
  void settle() {
    for (bool busy = true; busy;) {
      busy = false;
      for (std::uint64_t i = 1; i <= 3; ++i) {
        member& m = *members[i - 1];
        m.repair->set_time(now_ns);
        busy = m.repair->work() || busy;
        const auto out = m.repair->take();
        m.events.insert(m.events.end(), out.events.begin(), out.events.end());
        m.lost.insert(m.lost.end(), out.lost.begin(), out.lost.end());
        for (const auto& [to, request] : out.requests) {
          busy = true;
          if (cut.contains(to.value())) {
            m.repair->request_dropped(request.id);
          } else if (!silent.contains(to.value())) {
            const auto answer = answer_repair(*members[to.value() - 1]->store->reader(), request);
            m.repair->receive(to, answer);
          }
        }
      }
    }
  }

  void wait(std::uint64_t seconds) {
    now_ns += seconds * k_second_ns;
    settle();
  }

  std::vector<std::unique_ptr<member>> members;
  std::set<std::uint64_t> cut;     // nothing can be sent there
  std::set<std::uint64_t> silent;  // nothing comes back
  std::uint64_t now_ns = k_second_ns;
};

}  // namespace

TEST_CASE(
    "repair: one flipped bit on each member, each elsewhere, is repaired once a reader meets it") {
  trio group;
  for (std::size_t i = 0; i < 3; ++i) {
    member& m = group[i];
    m.env.flip_bit(m.stores[i + 1], 150);
    REQUIRE_FALSE(m.unreadable().empty());
    m.repair->look();
    CHECK(m.repair->busy());
    group.settle();
    CHECK_FALSE(m.repair->busy());
    CHECK(m.unreadable().empty());
    CHECK(m.repair->verdict({}).code == errc::none);
    REQUIRE(m.events.size() == 2);
    CHECK(m.events[0].what == repair_event::kind::damaged);
    CHECK(m.events[1].what == repair_event::kind::repaired);
    CHECK(m.events[1].records == 1);
    CHECK(m.repair->counts().repaired_entries == 1);
    CHECK(m.repair->counts().damaged_entries == 0);
  }
}

TEST_CASE("repair: damage that no reader meets is found by scrubbing") {
  trio group({.scrub_interval_ns = 10 * k_second_ns});
  group[1].env.flip_bit(group[1].stores[2], 700);
  for (int i = 0; i < 40 && group[1].events.size() < 2; ++i)
    group.wait(1);
  REQUIRE(group[1].events.size() == 2);
  CHECK(group[1].events[1].what == repair_event::kind::repaired);
  CHECK(group[1].unreadable().empty());
  CHECK(group[0].events.empty());
}

TEST_CASE("repair: scrubbing takes the time that it is given") {
  trio group({.scrub_interval_ns = 3600 * k_second_ns});
  group.wait(1);
  const auto first = group[0].repair->counts().checked_bytes;
  CHECK(first > 0);
  group.settle();
  CHECK(group[0].repair->counts().checked_bytes == first);
  CHECK(group[0].repair->due_ns() > group.now_ns);
}

TEST_CASE("repair: neighbours that are damaged on different members are repaired one by one") {
  trio group;
  const std::vector<std::byte> junk(800, std::byte{0x77});
  group[0].env.overwrite(group[0].stores[1], 500, junk);  // several frames
  const auto lost = group[0].unreadable();
  REQUIRE(lost.size() > 2);
  // The others have each lost one of them.
  REQUIRE(group[1].read(lost[0]) == errc::none);
  const auto spoil = [&](member& m, std::uint64_t offset) {
    const auto bytes = m.env.bytes(m.stores[1]);
    const std::string wanted(30, static_cast<char>('a' + (offset + 1) % 26));
    const auto text = as_text(bytes);
    const auto at = text.find(wanted);
    REQUIRE(at != std::string_view::npos);
    m.env.flip_bit(m.stores[1], at);
    REQUIRE(m.unreadable() == std::vector{offset});
  };
  spoil(group[1], lost[0]);
  spoil(group[2], lost[1]);
  for (std::size_t i = 0; i < 3; ++i)
    group[i].repair->look();
  group.settle();
  for (std::size_t i = 0; i < 3; ++i)
    CHECK(group[i].unreadable().empty());
}

TEST_CASE("repair: an entry damaged on all members is reported, refused, and retried later") {
  trio group;
  for (std::size_t i = 0; i < 3; ++i)
    group[i].env.flip_bit(group[i].stores[1], 150);
  member& m = group[0];
  const auto lost = m.unreadable();
  REQUIRE(lost.size() == 1);
  m.repair->look();
  group.settle();
  CHECK_FALSE(m.repair->busy());
  const auto verdict = m.repair->verdict(record_offset(lost[0]));
  CHECK(verdict.code == errc::corruption);
  CHECK(verdict.detail.find("position " + std::to_string(lost[0])) != std::string::npos);
  CHECK(verdict.detail.find(m.stores[1]) != std::string::npos);
  CHECK(m.repair->verdict(record_offset(lost[0] + 1)).code == errc::none);
  CHECK(m.events.back().what == repair_event::kind::stuck);
  CHECK(m.repair->counts().damaged_entries == 1);
  // The others can be read all the same.
  CHECK(m.unreadable() == lost);
  // An operator brings a disk back.
  group[2].env.flip_bit(group[2].stores[1], 150);
  group.wait(31);
  CHECK(m.unreadable().empty());
}

TEST_CASE("repair: a member that cannot be asked may have the copy") {
  trio group;
  group[0].env.flip_bit(group[0].stores[1], 150);
  group[1].env.flip_bit(group[1].stores[1], 150);
  member& m = group[0];
  const auto lost = m.unreadable();
  SUBCASE("no link") {
    group.cut = {3};
  }
  SUBCASE("no answer") {
    group.silent = {3};
  }
  m.repair->look();
  group.settle();
  group.wait(3);
  CHECK_FALSE(m.repair->busy());
  CHECK(m.repair->verdict(record_offset(lost[0])).code == errc::unavailable);
  CHECK(m.lost.empty());
  group.cut.clear();
  group.silent.clear();
  group.wait(31);
  CHECK(m.unreadable().empty());
}

TEST_CASE("repair: a member that is behind does not delay the copy of a cleaned entry") {
  trio group;
  group.members[2] = std::make_unique<member>(3, repair_config{.scrub_interval_ns = 0}, 1);
  member& m = group[0];
  m.env.flip_bit(m.stores[1], 150);
  const auto lost = m.unreadable();
  REQUIRE(lost.size() == 1);
  SUBCASE("it answers") {}
  SUBCASE("it is down") {
    group.cut = {3};
  }
  SUBCASE("the member that has cleaned is away at first") {
    group.cut = {2};
    m.repair->look();
    group.settle();
    CHECK(m.lost.empty());
    group.cut.clear();
  }
  const auto trimmed = group[1].store->trim({record_offset(40), log_index(41)});
  REQUIRE(trimmed.has_value());
  REQUIRE(trimmed->start.index > log_index(lost[0]));
  m.repair->look();
  for (int round = 0; round < 3; ++round) {
    group.wait(3);
    CHECK(m.lost == std::vector{record_offset(lost[0])});
  }
  CHECK(m.repair->verdict(record_offset(lost[0])).code == errc::unavailable);
}

TEST_CASE("repair: a failure to write the copy is reported separately") {
  trio group;
  member& m = group[0];
  m.env.flip_bit(m.stores[1], 150);
  REQUIRE(m.unreadable().size() == 1);
  m.env.fail(sim_op::sync_data, 1, errc::io_error, m.stores[1]);
  m.repair->look();
  group.settle();
  CHECK(m.repair->verdict({}).code == errc::io_error);
}

TEST_CASE("repair: a node without others says so") {
  trio group;
  member& m = group[0];
  m.repair->set_peers({});
  m.env.flip_bit(m.stores[1], 150);
  REQUIRE(m.unreadable().size() == 1);
  m.repair->look();
  group.settle();
  CHECK(m.repair->verdict({}).code == errc::corruption);
}
TEST_CASE("repair: scrubbing restores a damaged file header, which would prevent the next start") {
  trio group({.scrub_interval_ns = k_second_ns});
  member& m = group[0];
  const auto good = m.env.bytes(m.stores[1]);
  m.env.flip_bit(m.stores[1], 20);
  for (int i = 0; i < 40; ++i)
    group.wait(1);
  CHECK((m.env.bytes(m.stores[1]) == good));
  CHECK(m.events.size() == 1);
}
TEST_CASE("repair: scrubbing restores a missing file") {
  trio group({.scrub_interval_ns = k_second_ns});
  member& m = group[0];
  REQUIRE(m.env.remove(m.stores[1]).ok());
  for (int i = 0; i < 40; ++i)
    group.wait(1);
  CHECK(m.env.exists(m.stores[1]));
  CHECK(m.repair->counts().repaired_entries > 1);
  CHECK(m.unreadable().empty());
}
