// One node with a simulated disk and bucket.
#pragma once

#include "actors/history/history_keeper.hpp"
#include "actors/state/stream_state.hpp"
#include "storage/sim/sim_bucket.hpp"
#include "tests/unit/streams/stored_streams.hpp"

namespace cairn::testing::bucket_test {

using actors::read_outcome;

struct test_target final : storage::object_target {
  result<std::unique_ptr<storage::object_store>> open(patience /*how*/) override {
    ++opened;
    return bucket.open();
  }
  [[nodiscard]] std::string name() const override { return "sim:/"; }
  [[nodiscard]] std::vector<std::string> packs() const {
    std::vector<std::string> names = bucket.names();
    std::erase(names, actors::k_owner_name);
    std::erase_if(names, actors::is_catalog);
    return names;
  }
  [[nodiscard]] std::vector<std::string> catalogs() const {
    std::vector<std::string> names = bucket.names();
    std::erase_if(names, std::not_fn(actors::is_catalog));
    return names;
  }

  int opened = 0;
  sim_env dice{1};
  sim_bucket bucket{dice};
};

struct tiered : stored_streams {
  explicit tiered(std::shared_ptr<test_target> to = std::make_shared<test_target>(),
                  std::uint64_t erase_ms = 0, std::uint64_t cache_bytes = k_mib_bytes,
                  std::uint64_t version = proto::k_cluster_version_max)
      : stored_streams({0, erase_ms, to, 2000, cache_bytes}, version), target(std::move(to)) {
    start_keeper();
  }

  void start_keeper(const std::string& cluster = "c1") {
    keeper.emplace(env, actors::keeper_config(log->config(), cluster), log->streams(),
                   log->reader());
    keeper->set_voters(raft::node_id(1), {raft::node_id(1)});
    keeper->set_leading(true);
  }

  /// One step of the keeper. Its command is returned, not written.
  std::optional<append_item> step() {
    actors::history_effects out = keeper->work();
    status = out.status;
    idle_at = out.idle_at;
    return std::move(out.command);
  }
  void submit(const append_item& item) {
    commit({log->log().next_index(), term_id(1), raft::entry_kind::data, 0, item.record_count,
            log->log().next_offset(), env.now_ms(), item.payload});
  }
  void run(int seconds = 60) {
    for (; seconds > 0; --seconds) {
      for (int i = 0; i < 10; ++i) {
        const auto command = step();
        if (!command) continue;
        submit(*command);
        keeper->command_ended(errc::none);
      }
      work(1);
    }
  }

  [[nodiscard]] read_outcome ask(const read_request& request, bool bucket = true) const {
    const actors::stream_reader reader(log->streams(), log->reader());
    return bucket ? reader.read_history(request) : reader.read(request, false);
  }
  [[nodiscard]] static read_request page(std::uint64_t offset, std::uint32_t count = 100,
                                         const std::string& stream = "kept") {
    return {records_query{.stream = stream, .page = {record_offset(offset), count}}};
  }
  [[nodiscard]] std::string text(std::uint64_t from = 0) const {
    std::string all;
    for (;;) {
      const read_outcome got = ask(page(from + all.size() / 500));
      REQUIRE_MESSAGE(got.code == errc::none, got.detail);
      if (got.as<records_reply>().frames.empty()) return all;
      for (const record_frame& frame : got.as<records_reply>().frames)
        all += frame.payload.text();
    }
  }
  [[nodiscard]] std::uint64_t reads() const {
    return log->streams()->tables()->history->reader->objects()->counts().requests;
  }
  [[nodiscard]] v1::HistoryRow head() const {
    return log->streams()->with_state(
        [](const actors::stream_state& state, const auto&) { return state.history().head(); });
  }
  [[nodiscard]] actors::history_counts counts() const { return store->counts().history; }
  /// Lets all records expire, as --retention-ms does. Returns the log's new first position.
  record_offset expire() {
    retention = {.ms = 1000};
    restart();
    const record_offset begin = log->find_expired({env.now_ms(), env.now_ms()}).value();
    begin_at(begin);
    return begin;
  }
  void begin_at(record_offset begin) {
    commit({.index = log->log().next_index(),
            .term = term_id(1),
            .kind = raft::entry_kind::control,
            .base_offset = log->log().next_offset(),
            .timestamp_ms = env.now_ms(),
            .payload = actors::encode_control({begin, env.now_ms()})});
  }
  void restart() {
    keeper.reset();
    REQUIRE(open().ok());
    start_keeper();
  }

  std::shared_ptr<test_target> target;
  std::optional<actors::history_keeper> keeper;
  log_index idle_at;
  actors::upload_status status;
};

}  // namespace cairn::testing::bucket_test
