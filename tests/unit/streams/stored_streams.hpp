// A log with its streams on a simulated disk.
#pragma once

#include "actors/replica/log_store.hpp"
#include "actors/streams/read/stream_reader.hpp"
#include "actors/streams/stream_store.hpp"
#include "storage/sim/sim_env.hpp"
#include "tests/support/writes.hpp"

#include <doctest/doctest.h>

namespace cairn::testing {

inline constexpr std::uint64_t k_segment = 16 * k_kib_bytes;
inline const std::string k_first_store = "/log/00000000000000000001.store";

/// A log that commits what it writes.
struct stored_streams {
  stored_streams() { REQUIRE(open().ok()); }
  /// As the only member.
  explicit stored_streams(const actors::history_config& wanted,
                          std::uint64_t version = proto::k_cluster_version_max)
      : history(wanted) {
    REQUIRE(open().ok());
    write_control({}, version);
  }

  /// Sets the time for retention, and the rules. The records below `begin` expire.
  void write_control(record_offset begin = {}, std::uint64_t rules = proto::k_cluster_version_max) {
    commit({.index = log->log().next_index(),
            .term = term_id(1),
            .kind = raft::entry_kind::control,
            .base_offset = log->log().next_offset(),
            .timestamp_ms = env.now_ms(),
            .payload = actors::encode_control({begin, env.now_ms(), rules})});
  }

  /// `committed`: the last entry that is known to be so, as after a power cut. By default all are.
  status open(std::optional<log_index> committed = {}) {
    store.reset();
    log.reset();
    storage::recovery_report report;
    const storage::log_config sizes{
        .segment_bytes = segment_bytes, .prefill_bytes = 4096, .spare_segments_max = 0};
    log = std::move(
        *actors::log_store::open(env, {"default", "/log", sizes, retention, history},
                                 std::make_shared<actors::admission_control>(actors::log_limits{}),
                                 std::make_shared<actors::log_observer>(), report));
    REQUIRE(
        log->publisher().publish(committed.value_or(raft::prior(log->log().next_index()))).ok());
    auto boot = log->load_streams(k_hour_ns);
    if (!boot) return boot.error();
    store = std::move(boot->store);
    store->set_members(raft::node_id(1), {raft::node_id(1)});
    return {};
  }

  void write(const proto::command& c) {
    commit(
        entry_of_write({&c, 1}, log->log().next_index(), log->log().next_offset(), env.now_ms()));
  }

  void commit(const raft::entry& e) {
    if (on_commit) on_commit(e);
    raft::persist_batch batch;
    batch.entries.push_back(e);
    batch.ticket = raft::persist_ticket(e.index.value());
    if (e.index == log_index(1)) batch.state = {term_id(1), {}};
    REQUIRE(log->write(batch).ok());
    REQUIRE(log->publisher().publish(e.index).ok());
    outcomes.clear();
    REQUIRE(log->streams()->apply(e, outcomes).ok());
    if (saves_in_time && log->streams()->checkpoint_due()) REQUIRE(store->save().ok());
  }

  /// Ends the active segment of the log.
  void seal() const {
    log->trim(
        {.begin = {}, .first_kept = {}, .seal_through = raft::prior(log->log().next_index())});
    REQUIRE(log->log().active_base_index() == log->log().next_index());
  }

  /// Every `step`th of `count` appends goes to "kept", the others to "junk".
  void fill(int count, int step) {
    for (int i = 0; i < count; ++i) {
      const std::string text = fmt::format("{:500}", i);
      write(append_of(text, i % step == 0 ? "kept" : "junk"));
      if (i % step == 0) kept += text;
    }
  }
  void delete_junk() { write({.stream = "junk", .what = proto::op::remove{}}); }

  /// Background work; `peers` are the nodes 2 and following.
  void work(int rounds = 60, stored_streams* peers = nullptr) {
    while (rounds-- > 0) {
      env.advance_ms(1000);
      const actors::stream_effects out = store->work();
      if (out.trim) log->trim(*out.trim);
      if (out.copied) copied = out.copied->done;
      for (const auto& [to, request] : out.messages) {
        if (peers == nullptr) continue;
        stored_streams* const peer = peers + (to.value() - 2);
        REQUIRE(peer->store->receive(to, request.kind, request.head, request.body).ok());
        for (const auto& [from, answer] : peer->store->work().messages)
          REQUIRE(store->receive(from, answer.kind, answer.head, answer.body).ok());
      }
    }
  }

  [[nodiscard]] actors::read_outcome read(std::uint64_t offset, std::uint32_t count = 100) const {
    return actors::stream_reader(log->streams(), log->reader())
        .read({records_query{.stream = "kept", .page = {record_offset(offset), count}}}, false);
  }
  [[nodiscard]] bool has(const std::string& expected) const {
    std::string text;
    for (auto got = read(0); got.code == errc::none && !got.as<records_reply>().frames.empty();
         got = read(text.size() / 500)) {
      for (const record_frame& frame : got.as<records_reply>().frames)
        text += frame.payload.text();
    }
    return text == expected;
  }
  /// The space of the second copies, in whole pages. None may outlive its file.
  [[nodiscard]] std::uint64_t copy_bytes() const {
    std::uint64_t bytes = 0;
    for (const std::string directory : {"/log/", "/log/streams/"}) {
      for (const std::string& name : env.names(directory.substr(0, directory.size() - 1))) {
        if (!name.ends_with(".copy")) continue;
        REQUIRE(env.exists(directory + name.substr(0, name.size() - 5)));
        bytes += (env.bytes(directory + name).size() + 4095) / 4096 * 4096;
      }
    }
    return bytes;
  }
  [[nodiscard]] std::string first_file(std::string_view suffix) const {
    for (const std::string& name : env.durable_names("/log/streams")) {
      if (name.ends_with(suffix) && env.exists("/log/streams/" + name))
        return "/log/streams/" + name;
    }
    return {};
  }

  static constexpr std::uint64_t k_hour_ns = 3'600'000'000'000;
  std::uint64_t segment_bytes = k_segment;
  actors::history_config history;
  actors::retention_config retention;
  sim_env env{5};
  std::unique_ptr<actors::log_store> log;
  std::unique_ptr<actors::stream_store> store;
  std::vector<append_outcome> outcomes;  ///< of the last entry
  std::string kept;
  bool copied = false;
  std::function<void(const raft::entry&)> on_commit;
  bool saves_in_time = true;  ///< false: as if the thread for upkeep were busy
};

inline actors::copy_wanted offer_of(stored_streams& leader) {
  const actors::applied_point saved = leader.log->streams()->summary().saved;
  return {raft::node_id(2), saved.entry.index, saved.next_position};
}

}  // namespace cairn::testing
