// Marks, guards and the writer of copies, with a real store as the cluster.
#include "actors/streams/live/search_budget.hpp"
#include "apps/copy/writer.hpp"
#include "storage/base/checksum.hpp"
#include "tests/unit/backup/gapped_backups.hpp"

namespace cairn::copying::copy_test {

/// Copies `letters` into the stream 'kept'. Each is the key of a record of 1,000 bytes, and has a
/// page of its own.
struct letter_copy : copy_source, copy_report {
  letter_copy() {
    listed.streams[7].name = "kept";
    cluster.limits = [this] {
      ++limit_reads;
      return limits;
    };
    cluster.retention = [this](std::uint64_t) { return retention_use{free_bytes, 0}; };
    cluster.write = [this, write = cluster.write](std::string_view body) {
      std::string page(body);
      if (page.size() > 1000) before_record(page);
      return write(page);
    };
  }

  [[nodiscard]] source_traits traits() const override { return nature; }
  [[nodiscard]] const copy_contents& contents() const override { return listed; }
  [[nodiscard]] copy_mark mark_for(std::uint64_t) const override { return mark; }
  void print(const std::string& line) override { warnings.push_back(line); }

  status scan(const destination&, pacer&, const run_handler& take) override {
    ++readings;
    const std::string value(1000, 'x');
    for (std::size_t i = 0; i < letters.size(); ++i) {
      proto::batch_encoder batch;
      batch.append({as_byte_span(value),
                    as_byte_span(letters.substr(i, 1)),
                    {},
                    proto::value_kind::bytes,
                    {}});
      proto::saved_run r{7, i, 1, i, time_ms, batch.finish().payload};
      if (auto taken = take(r); !taken) return taken;
    }
    return {};
  }

  status read(writer& to) override {
    return scan(to.there(), pace, [&to](const proto::saved_run& r) {
      const status added = to.add(r);
      return added ? to.flush() : added;
    });
  }

  status attempt(bool finishes = true) {
    listed.streams[7].bounds.next = record_offset(letters.size());
    writer to(cluster, *this, {force, this}, pace);
    status done = to.list();
    if (done) done = to.check();
    if (done) done = to.open(std::array{std::uint64_t{7}});
    if (done) done = to.fill();
    if (done) done = to.compare();
    return done && finishes ? to.finish() : done;
  }

  [[nodiscard]] destination::stream stored() {
    writer to(cluster, *this, {}, pace);
    REQUIRE(to.list().ok());
    return to.there().of(7);
  }

  void add_neighbour() {
    proto::batch_encoder batch;
    batch.append(as_byte_span(letters), proto::value_kind::bytes);
    const shared_bytes record = batch.finish().payload;
    node.write({k_default_stream, proto::op::append{record.span(), 1}});
  }

  backup::gapped_node node;
  cluster_access cluster = node.access();
  const unix_ms time_ms = node.env.now_ms();
  std::string_view letters = "abc";
  source_traits nature{.repeats = true, .bytes_max = 10'000};
  copy_mark mark = copy_mark::of_restore("letters");
  copy_contents listed;
  cluster_limits limits;
  std::uint64_t free_bytes = 0;
  bool force = false;
  std::function<void(std::string&)> before_record = [](std::string&) {};
  std::vector<std::string> warnings;
  int readings = 0;
  int limit_reads = 0;
  std::atomic<bool> stop = false;
  pacer pace{stop};
};

TEST_CASE("mark: each kind has its released text, and the command that resumes it") {
  const auto check = [](const copy_mark& mark, copy_kind kind, const std::string& text,
                        const std::string& command) {
    CHECK(mark.text == text);
    CHECK((mark.kind() == kind));
    CHECK(mark.command("orders~1") == command);
  };
  check(copy_mark::of_restore("c"), copy_kind::restore,
        fmt::format("_restore/{:016x}", checksum64(as_byte_span(std::string_view("c")))),
        "cairn restore");
  check(copy_mark::of_removal({12, 3}), copy_kind::undo, "_restore/undo-12-3",
        "cairn undo --position 12");
  check(copy_mark::of_removal({12, 3, 4}), copy_kind::merge, "_restore/merge-12-3-4",
        "cairn undo orders --merge");
  check(copy_mark::of_import("abc"), copy_kind::import, "_restore/kafka/abc",
        "cairn kafka import --finish");
  CHECK((copy_mark::of({}).kind() == copy_kind::none));
}

TEST_CASE_FIXTURE(letter_copy,
                  "writer: a growing source writes each record once, over two passes") {
  nature = {.grows = true};
  int records = 0;
  before_record = [&records](std::string&) { ++records; };
  REQUIRE(attempt(false).ok());
  CHECK(stored().is_ours);
  letters = "abcde";
  REQUIRE(attempt().ok());
  CHECK(!stored().is_ours);
  CHECK(node.letters() == "abcde");
  CHECK(records == 5);
}

TEST_CASE_FIXTURE(letter_copy, "writer: a copy that differs from its source is not finished") {
  SUBCASE("a source that repeats") {}
  SUBCASE("one that does not") {
    nature.repeats = false;
  }
  SUBCASE("a growing one stops at that page") {
    nature = {.grows = true};
  }
  before_record = [](std::string& page) { page.at(page.size() / 2) = 'y'; };
  CHECK(attempt().code() == errc::corruption);
  CHECK(stored().is_ours);
  CHECK(node.letters() == std::string(nature.grows ? "a" : "abc"));
}

TEST_CASE_FIXTURE(letter_copy, "writer: it refuses the name of another copy, and says which") {
  mark = copy_mark::of_import("abc");
  REQUIRE(attempt(false).ok());
  mark = copy_mark::of_restore("other");
  const status done = attempt();
  REQUIRE(done.code() == errc::already_exists);
  CHECK(done.error().detail.find("cairn kafka import") != std::string::npos);
}

TEST_CASE_FIXTURE(letter_copy, "writer: the cost of its list does not grow with other streams") {
  nature.prefix = "kept";
  REQUIRE(attempt().ok());
  const auto steps_of_list = [this] {
    int steps = 0;  // a list asks for its budget at each stream that it looks at
    const actors::budget_override counting([&steps] {
      ++steps;
      return UINT64_MAX;
    });
    CHECK(stored().bounds.next.value() == letters.size());
    return steps;
  };
  const int alone = steps_of_list();
  for (const char* const name : {"a", "kep", "kepu", "z"})
    node.write({name, proto::op::create{}});
  CHECK(steps_of_list() == alone);
}

TEST_CASE_FIXTURE(letter_copy, "writer: two large topics are opened by one command each") {
  std::vector<std::uint64_t> ids;
  for (const std::uint32_t partitions : {7000U, k_partitions_max}) {  // no page can have both
    const std::uint64_t first = ids.size() + 1;
    listed.kafka.topics[first].set_partitions(partitions);
    for (std::uint32_t i = 0; i < partitions; ++i) {
      listed.streams[first + i].name = partition_stream(std::to_string(first), i);
      listed.topics[first].push_back(ids.emplace_back(first + i));
    }
  }
  std::vector<std::size_t> counts;
  cluster.write = [&counts](std::string_view body) {
    const auto page = proto::decode_page({nullptr, as_byte_span(body)});
    counts.push_back(page ? page->streams.size() : 0);
    return status();
  };
  writer to(cluster, *this, {}, pace);
  REQUIRE(to.check().ok());
  REQUIRE(to.open(ids).ok());
  CHECK((counts == std::vector<std::size_t>{7000, k_partitions_max}));
}

TEST_CASE_FIXTURE(letter_copy, "guards: retention_bytes refuses a copy before any change") {
  limits.has_retention_bytes = true;
  free_bytes = 2500;
  SUBCASE("beside other records") {
    add_neighbour();
  }
  SUBCASE("also one of unknown size") {
    add_neighbour();
    nature = {.grows = true};
  }
  SUBCASE("one that must fit, in an empty cluster") {
    nature.must_fit = true;
  }
  CHECK(attempt().code() == errc::limit_reached);
  CHECK(stored().id == 0);
  force = true;
  CHECK(attempt().ok());
}

TEST_CASE_FIXTURE(letter_copy, "guards: a copy stops for a new writer, and needs only its rest") {
  limits.has_retention_bytes = true;
  before_record = [this](std::string&) { add_neighbour(); };
  CHECK(attempt().code() == errc::limit_reached);
  CHECK(node.letters() == "a");
  free_bytes = 2500;
  CHECK(attempt().ok());
  CHECK(node.letters() == "abc");
}

TEST_CASE_FIXTURE(letter_copy, "guards: the memory refuses a copy before any change") {
  listed.streams[7].cursors = {{"a", {}}, {"b", {}}};
  limits.memories = {{"large", 1000, 1'000'000}, {"small", 990, 1100}};
  const status refused = attempt();
  CHECK(refused.code() == errc::limit_reached);
  CHECK(refused.error().detail.contains("but small has room for 100 B"));
  CHECK(stored().id == 0);
  SUBCASE("the reserve is enough for a warning") {
    limits.memories[1].bytes_max = 1300;
  }
  SUBCASE("an attempt that resumes needs only the rest") {
    force = true;
    REQUIRE(attempt(false).ok());
    force = false;
  }
  CHECK(attempt().ok());
  CHECK(warnings.size() == 1);
}

TEST_CASE_FIXTURE(letter_copy, "guards: a small disk refuses only a copy that must fit") {
  limits.disks = {{"large", 1'000'000}, {"small", 2500}};
  nature.must_fit = true;
  CHECK(attempt().code() == errc::disk_full);
  SUBCASE("and has no bucket") {
    limits.has_bucket = true;
  }
  SUBCASE("others get a warning") {
    nature.must_fit = false;
  }
  CHECK(attempt().ok());
  REQUIRE(warnings.size() == 1);
  CHECK(warnings[0].find("small has room") != std::string::npos);
}

TEST_CASE_FIXTURE(letter_copy, "guards: a copy of unknown size is warned once, at no extra read") {
  nature = {.grows = true};
  letters = "abcd";
  limits.quotas = {{"kept", 400, 2000}, {"other", 9, 1}};
  limits.disks = {{"n1", 2500}};
  std::string counts;
  before_record = [&](std::string&) { counts += std::to_string(warnings.size()); };
  CHECK(attempt().ok());
  CHECK(counts == "0122");
  CHECK(readings == 1);
  CHECK(limit_reads == 1);
}

}  // namespace cairn::copying::copy_test
