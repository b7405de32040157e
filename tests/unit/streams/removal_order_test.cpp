// Which removals end first, for space and above the limit of rows.
#include "actors/state/upkeep/removal_order.hpp"

#include "storage/sim/sim_random.hpp"
#include "tests/unit/streams/undoing_state.hpp"

namespace cairn::testing::removals_test {

/// With the usual limit of rows.
struct crowded : undoing {
  crowded() : undoing(proto::k_cluster_version_breaks) {}

  void send(std::string_view subject, proto::command c) {
    c.sender = subject;
    REQUIRE(write({c}).code == errc::none);
  }
  void trim_queue(std::uint64_t times, std::string_view name = "queue") {
    while (times-- > 0) {
      send({}, append_of(std::string(100, 'q'), name));
      send("ops", {name, op::trim{plain.find(name)->next_offset}});
    }
  }
  void remove(std::string_view subject, std::string_view name, std::size_t bytes) {
    send({}, append_of(std::string(bytes, 'r'), name));
    send(subject, {name, op::remove{}});
  }
  void free(std::uint64_t bytes, bool only_routine = false) {
    lead(now_ms, waited_ms, {}, {plain.applied().entry.index, bytes, only_routine});
  }
  /// The first letter of each row's stream.
  [[nodiscard]] std::string rows() const {
    REQUIRE(plain.kept().routine() == loaded->kept().routine());
    std::string all;
    for (const auto& [number, row] : plain.kept().all())
      all += row->streams(0).name().front();
    return all;
  }
};

TEST_CASE("removals: for space, routine trims end first, and then those of the largest subject") {
  crowded s;
  s.remove("ada", "mistake", 500);
  s.remove("bob", "a", 1000);
  s.trim_queue(3);
  s.remove("bob", "b", 1000);
  s.free(1);
  CHECK(s.rows() == "maqqb");
  s.free(1'000'000, true);
  CHECK(s.rows() == "maqb");
  s.free(1);
  CHECK(s.rows() == "mqb");
  s.free(1200);
  CHECK(s.rows() == "q");
}

TEST_CASE("removals: a request for space counts once, and passes over what an undo holds") {
  crowded s;
  s.send({}, append_of(std::string(100, 'q'), "queue"));
  const proto::undo_mark mark = s.next_removal_of("queue");
  s.send("ops", {"queue", op::trim{1}});
  s.trim_queue(3);
  s.begin_undo("copy", mark);
  v1::RemovalControl c;
  c.mutable_frees()->set_bytes(1);
  c.mutable_frees()->set_asked_at(s.plain.applied().entry.index.value());
  for (int i = 0; i < 2; ++i)
    s.apply(control_after(s.plain.applied(), c.SerializeAsString()));
  CHECK(s.rows() == "qqq");
  s.free(1'000'000);
  CHECK(s.rows() == "q");
  CHECK(s.plain.kept().is_held(1));
}

TEST_CASE("removals: above the limit of rows, routine trims end before their subject's mistake") {
  for (const auto rules :
       {proto::k_cluster_version_fetch_codecs, proto::k_cluster_version_replace}) {
    undoing s(rules);
    s.lose("mistake");
    for (std::uint64_t offset = 1; offset <= 5; ++offset) {
      s.submit(append_of("r", "queue"));
      s.submit({"queue", op::trim{offset}});
    }
    CHECK(s.fates() == (rules == proto::k_cluster_version_replace ? "k..kkk" : "..kkkk"));
  }
}

TEST_CASE("removals: the routine rows are those that the others imply") {
  crowded s;
  sim_random dice(1);
  for (int step = 0; step < 200; ++step) {
    const std::string name(1, static_cast<char>('a' + dice.below(3)));
    if (dice.one_in(8)) s.remove("ada", name, 1 + dice.below(500));
    s.trim_queue(dice.below(3), name);
    if (dice.one_in(3)) s.free(dice.below(700), dice.coin());
    std::set<std::uint64_t> routine;
    std::map<std::uint64_t, std::uint64_t> last_trims;
    for (const auto& [number, row] : s.plain.kept().all()) {
      if (row->kind() != v1::RemovalRow::TRIM) continue;
      if (const auto before = std::exchange(last_trims[row->streams(0).id()], number))
        routine.insert(before);
    }
    REQUIRE(s.plain.kept().routine() == routine);
    REQUIRE(s.loaded->kept().routine() == routine);
  }
}

TEST_CASE("removals: rows whose records are in the bucket do not end for space") {
  crowded s;
  s.remove("ada", "uploaded", 5000);
  const std::uint64_t bucket_end = s.plain.applied().next_position.value();
  s.remove("bob", "local", 100);
  CHECK(actors::choose_removals(s.plain.kept(), bucket_end, 9000, false).numbers ==
        std::vector<std::uint64_t>{2});
}

TEST_CASE("removals: no row ends for space before the older ones of its name") {
  crowded s;
  s.remove("ada", "x", 1);
  s.remove("ada", "other", 1);
  s.remove("bob", "x", 1000);
  s.free(1);
  CHECK(s.rows() == "o");

  s.send({}, append_of("r", "queue"));
  s.send("ada", {"queue", op::configure{naming({.retention_ms = 1'000'000})}});
  s.trim_queue(3);
  s.free(1, true);  // behind that row, the trims would free nothing
  CHECK(s.rows() == "oqqqq");
  s.free(20);
  CHECK(s.rows() == "oqq");
}

TEST_CASE("removals: no row ends above the limit before the older ones of its name") {
  crowded s;
  s.remove("ada", "x", 1);
  for (const char* const name : {"x", "a", "b"})
    s.remove("bob", name, 1);
  s.send({}, append_of("r", "c"));
  proto::command last{"c", op::remove{}};
  last.sender = "bob";
  s.submit(last);  // with a limit of 4
  REQUIRE(s.rows() == "xabc");
  CHECK(s.plain.kept().all().begin()->second->subject() == "bob");
}

TEST_CASE("removals: for space, all earlier trims end while an undo holds the newest") {
  crowded s;
  s.trim_queue(2);
  s.send({}, append_of("q", "queue"));
  const proto::undo_mark mark = s.next_removal_of("queue");
  s.send("ops", {"queue", op::trim{3}});
  s.begin_undo("copy", mark);
  s.free(1'000'000);
  REQUIRE(s.rows() == "q");
  CHECK(s.plain.kept().is_held(s.plain.kept().all().begin()->first));
}

TEST_CASE("removals: routine trims in the bucket make way for those on the disk") {
  crowded s;
  s.trim_queue(2);
  const std::uint64_t bucket_end = s.plain.applied().next_position.value();
  s.trim_queue(3);
  CHECK(actors::choose_removals(s.plain.kept(), bucket_end, 1, true).numbers ==
        std::vector<std::uint64_t>{1, 2, 3});
}

}  // namespace cairn::testing::removals_test
