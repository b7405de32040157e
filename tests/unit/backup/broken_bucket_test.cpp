// Backups, pruning and restores against a simulated bucket that fails at random.
#include "apps/backup/restore.hpp"
#include "proto/record_codec.hpp"
#include "storage/objects/guarded_store.hpp"
#include "storage/sim/sim_bucket.hpp"

#include <doctest/doctest.h>

namespace cairn::backup {
namespace {

/// The live records, by stream and offset.
using live_records = std::map<std::pair<std::string, std::uint64_t>, std::string>;

/// As much of a cluster as a backup and a restore see. Each run has one record.
class model_cluster {
public:
  void append(const std::string& name, std::string_view value) {
    proto::batch_encoder batch;
    batch.append(as_byte_span(value), proto::value_kind::text);
    const proto::saved_stream& s = stream(name);
    add({s.id, s.bounds.next.value(), 1, 0, k_time_ms, batch.finish().payload});
  }

  void expire_oldest(const std::string& name) {
    log_range& bounds = stream(name).bounds;
    bounds.lowest = std::min(bounds.next, record_offset(bounds.lowest.value() + 1));
    ++position_;
  }

  [[nodiscard]] std::uint64_t position() const { return position_; }

  [[nodiscard]] live_records records() const {
    live_records all;
    for (const proto::saved_run& r : runs_) {
      const proto::saved_stream& s = streams_.at(r.stream);
      if (r.offset >= s.bounds.lowest.value()) all[{s.name, r.offset}] = r.bytes.text();
    }
    return all;
  }

  cluster_access access() {
    return {"model", [this](const read_request& request) { return read(request); },
            [this](std::string_view page) { return write(page); }};
  }

private:
  static constexpr unix_ms k_time_ms = 1000;

  proto::saved_stream& stream(const std::string& name) {
    for (auto& [id, s] : streams_) {
      if (s.name == name) return s;
    }
    proto::saved_stream& made = streams_[streams_.size() + 1];
    made.id = streams_.size();
    made.name = name;
    return made;
  }

  void add(proto::saved_run r) {
    r.position = position_++;
    streams_.at(r.stream).bounds.next = record_offset(r.offset + 1);
    runs_.push_back(std::move(r));
  }

  [[nodiscard]] result<shared_bytes> read(const read_request& request) const {
    proto::backup_page page;
    if (const auto* const wanted = request.as<saved_runs_query>()) {
      page = {.begin = wanted->from, .end = std::min(wanted->to, wanted->from + 5)};
      for (const proto::saved_run& r : runs_) {
        if (r.position >= page.begin && r.position < page.end) page.runs.push_back(r);
      }
    } else if (!request.as<saved_streams_query>()->consumers.empty()) {
      return error{errc::invalid_argument, "there is no journal, as in earlier releases"};
    } else {
      page = {.begin = position_, .end = position_, .time_ms = k_time_ms};
      page.last_stream_id = streams_.size();
      for (const auto& [id, s] : streams_)
        page.streams.push_back(s);
    }
    return shared_bytes::from(proto::encode_page(page));
  }

  status write(std::string_view bytes) {
    const auto page = proto::decode_page(shared_bytes::from(std::string(bytes)));
    if (!page) return page.error();
    for (const proto::saved_stream& s : page->streams) {
      proto::saved_stream& ours = stream(s.name);
      if (ours.bounds.next.value() == 0) ours.bounds = {s.bounds.lowest, s.bounds.lowest};
      ours.cursors = s.cursors;
    }
    for (const proto::saved_run& r : page->runs) {
      if (r.offset == streams_.at(r.stream).bounds.next.value()) add(r);
    }
    return {};
  }

  std::map<std::uint64_t, proto::saved_stream> streams_;
  std::vector<proto::saved_run> runs_;
  std::uint64_t position_ = 0;
};

class backup_world {
public:
  explicit backup_world(std::uint64_t seed) : env_(std::make_shared<testing::sim_env>(seed)) {}

  std::uint64_t below(std::uint64_t limit) { return env_->random_u64() % limit; }

  /// Changes the cluster, and tries a backup and a prune. Returns the backup's number, or 0.
  std::uint64_t work(const testing::bucket_faults& faults, bool full) {
    for (std::uint64_t left = 1 + below(6); left > 0; --left) {
      const std::string name = fmt::format("s{}", below(3));
      cluster_.append(name, fmt::format("{}", env_->random_u64()));
      if (below(3) == 0) cluster_.expire_oldest(name);
    }
    expected_[cluster_.position()] = cluster_.records();
    env_->advance_ms(storage::k_lock_lease_ms);  // the last attempt may have left its lock
    bucket.set_faults(faults);
    const auto to = storage::guarded(bucket.open(), env_);
    if (!to->lock()) return 0;
    const auto made = take_backup(cluster_.access(), *to, "", full, pace_);
    if (!made) return 0;
    static_cast<void>(prune(*to, {1 + below(3)}, [](auto&) { return status(); }));
    return made->number;
  }

  testing::bucket_faults random_faults() {
    const auto sometimes = [this] { return below(2) == 0 ? 0 : 4 + below(30); };
    return {below(12) == 0,  below(4) == 0 ? 100'000U : 10U,
            2 * sometimes(), sometimes(),
            sometimes(),     sometimes(),
            sometimes()};
  }

  /// A restore may fail and be resumed. But if it succeeds, it is exact.
  bool restores(std::uint64_t number, const testing::bucket_faults& faults) {
    model_cluster fresh;
    for (const testing::bucket_faults& now : {faults, testing::bucket_faults()}) {
      bucket.set_faults(now);
      const auto from = bucket.open();
      const auto plan = plan_restore(*from, {number}, "", pace_);
      if (!plan || !restore(fresh.access(), *from, *plan, {}, pace_)) continue;
      REQUIRE((fresh.records() == expected_.at(plan->source.position)));
      return true;
    }
    return false;
  }

  std::vector<std::uint64_t> listed() {
    bucket.set_faults({});
    return *backup_numbers(*bucket.open());
  }

private:
  std::shared_ptr<testing::sim_env> env_;
  const std::atomic<bool> never_ = false;
  pacer pace_{never_};
  model_cluster cluster_;
  std::map<std::uint64_t, live_records> expected_;  // by position

public:
  testing::sim_bucket bucket{*env_};
};

TEST_CASE("backup: whatever requests fail, every listed backup can be restored") {
  int taken = 0;
  int failed = 0;
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    CAPTURE(seed);
    backup_world world(seed);
    std::uint64_t newest = 0;
    for (int round = 0; round < 12; ++round) {
      const std::uint64_t number = world.work(world.random_faults(), world.below(3) == 0);
      ++(number == 0 ? failed : taken);
      newest = std::max(newest, number);
      world.bucket.settle();
      const auto listed = world.listed();
      REQUIRE(newest <= (listed.empty() ? 0 : listed.back()));
      for (const std::uint64_t one : listed)
        REQUIRE(world.restores(one, world.random_faults()));
    }
  }
  CHECK(taken > 100);
  CHECK(failed > 100);
}

TEST_CASE("backup: lost and damaged objects never give wrong records, and a full backup heals") {
  int refused = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    CAPTURE(seed);
    backup_world world(seed);
    for (int round = 0; round < 10; ++round) {
      world.work(world.random_faults(), false);
      if (const auto names = world.bucket.names(); !names.empty() && world.below(2) == 0) {
        const std::string& name = names[world.below(names.size())];
        world.below(2) == 0 ? world.bucket.lose(name) : world.bucket.damage(name);
      }
      for (const std::uint64_t one : world.listed())
        refused += world.restores(one, world.random_faults()) ? 0 : 1;
    }
    world.bucket.settle();
    const std::uint64_t healed = world.work({}, true);
    REQUIRE(healed != 0);
    REQUIRE(world.restores(healed, {}));
  }
  CHECK(refused > 40);
}

}  // namespace
}  // namespace cairn::backup
