// Clients that call at random, on a log whose stores fail and arrive late.
#include "storage/sim/sim_random.hpp"
#include "tests/unit/groups/group_rig.hpp"

namespace cairn::testing {
namespace {

class random_clients {
public:
  explicit random_clients(std::uint64_t seed) : random_(seed) {
    for (int i = 0; i < 5; ++i) {
      clients_.push_back({.name = fmt::format("c{}", i),
                          .instance = i < 2 ? "pod" : (i == 2 ? "other" : ""),
                          .group = random_.one_in(4) ? "h" : "g",
                          .session_ms = static_cast<std::int32_t>(1000 + random_.below(4000)),
                          .rebalance_ms = static_cast<std::int32_t>(random_.below(4000)),
                          .needs_id = random_.coin(),
                          .can_skip = random_.coin()});
    }
    rig.holds_log = true;
  }

  void step() {
    random_.one_in(3) ? act_as_node() : act_as_client(clients_[random_.below(clients_.size())]);
    std::erase_if(open_, [this](const open_call& call) {
      if (!rig.waits(call.id)) learn(call);
      return !rig.waits(call.id);
    });
  }

  group_rig rig{{.members_max = 3}};
  std::uint64_t assignments = 0;

private:
  struct open_call {
    groups::call_id id;
    consumer* by;
    bool is_join;
    std::string member;
  };

  void act_as_client(consumer& c) {
    const std::uint64_t choice = random_.below(20);
    if (choice == 0) c.id.clear();
    if (choice == 1) c.protocols = {random_.coin() ? "range" : "sticky", "sticky"};
    if (choice == 2) rig.leave({c});
    if (choice < 7 && (c.id.empty() || random_.coin())) {
      open_.push_back({rig.join(c), &c, true, {}});
    } else if (choice < 17) {
      std::vector<consumer*> all;
      all.reserve(clients_.size());
      for (consumer& one : clients_)
        all.push_back(&one);
      open_.push_back({rig.sync(c, all), &c, false, c.id});
    } else {
      v1::GroupCall call = c.call();
      call.mutable_heartbeat();
      rig.send(call);
    }
  }

  void act_as_node() {
    if (rig.barrier) rig.core.barrier_ended(*std::exchange(rig.barrier, {}), !random_.one_in(4));
    if (!rig.stores.empty() && random_.one_in(5)) {
      late_.push_back(rig.end_store(errc::outcome_unknown));
    } else if (!rig.stores.empty() && !random_.one_in(3)) {
      rig.end_store();
    } else if (!late_.empty() && random_.one_in(4)) {
      rig.apply(late_[random_.below(late_.size())]);
    } else if (random_.one_in(40)) {
      rig.new_term();
    } else {
      rig.wait(random_.below(random_.one_in(8) ? 3000 : 200));
    }
    rig.run();
  }

  // What a client is told about its assignment must be what the state has.
  void learn(const open_call& call) {
    const v1::GroupAnswer& answer = rig.answer(call.id);
    consumer& c = *call.by;
    if (call.is_join && (answer.error() == 25 || answer.error() == 82)) c.id.clear();
    if (call.is_join && answer.error() == 79) c.id = answer.member();
    if (answer.error() != 0) return;
    if (call.is_join) return static_cast<void>(rig.joined(c, call.id));
    const v1::Generation stored = rig.stored(c.group);
    REQUIRE(stored.number() == answer.generation().number());
    const auto found = std::ranges::find(stored.members(), call.member, &v1::GroupMember::id);
    REQUIRE(found != stored.members().end());
    REQUIRE(found->assignment() == answer.assignment());
    ++assignments;
  }

  sim_random random_;
  std::vector<consumer> clients_;
  std::vector<open_call> open_;
  std::vector<append_item> late_;
};

}  // namespace

TEST_CASE("coordinator: random calls keep its invariants, and everything ends once they stop") {
  std::uint64_t assignments = 0;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    CAPTURE(seed);
    random_clients world(seed);
    for (int i = 0; i < 400; ++i)
      world.step();
    assignments += world.assignments;
    group_rig& rig = world.rig;
    rig.holds_log = false;
    rig.run();
    rig.wait(60'000);
    CHECK(rig.answers.size() == rig.last_call);
    CHECK(rig.core.bytes() == 0);
    CHECK_FALSE(rig.core.next_deadline_ms());
    CHECK(rig.stored("g").members().empty());
    CHECK(rig.stored("h").members().empty());
  }
  CHECK(assignments > 1000);
}

}  // namespace cairn::testing
