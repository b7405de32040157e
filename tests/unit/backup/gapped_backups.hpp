// A real store with a compacted stream or transactions, and its backups.
#pragma once

#include "actors/state/rules/merge_rules.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "apps/backup/restore.hpp"
#include "proto/undo_mark.hpp"
#include "storage/sim/sim_bucket.hpp"
#include "tests/support/keyed_writes.hpp"
#include "tests/unit/streams/stored_streams.hpp"

namespace cairn::backup {

struct printed_lines : copying::copy_report {
  void print(const std::string& line) override { all += line; }
  std::string all;
};

struct gapped_node : testing::stored_streams {
  gapped_node() : gapped_node(proto::k_cluster_version_max) {}
  explicit gapped_node(std::uint64_t version) : stored_streams(actors::history_config{}, version) {}

  /// Runs a round with all that it can remove.
  void compact() {
    env.advance_ms(1000);
    const auto [begin, round] =
        log->streams()->with_state([this](const actors::stream_state& state, const auto&) {
          return std::pair(
              state.compaction().begin_command({env.now_ms(), env.now_ms()}, true).value_or(""),
              state.compaction().round() + 1);
        });
    write({.what = proto::op::compaction{begin}});
    for (int i = 0; i < 200 && log->streams()->files_round() < round; ++i)
      work(1);
    REQUIRE(log->streams()->files_round() == round);
    const std::string finish = actors::compaction_table::finish_command(round);
    write({.what = proto::op::compaction{finish}});
  }

  [[nodiscard]] std::uint64_t position() const {
    return log->streams()->summary().applied.next_position.value();
  }

  /// As letter_writer takes them, with a dot for each removed offset.
  [[nodiscard]] std::string letters() const {
    std::string all;
    for (std::uint64_t from = 0; from == 0 || from < all.size();) {
      const auto got = read(from);
      REQUIRE(got.code == errc::none);
      const auto& reply = got.as<records_reply>();
      all.resize(reply.bounds.next.value(), '.');
      for (const record_frame& frame : reply.frames) {
        proto::batch_reader reader(frame.payload.span());
        for (proto::record_view record; reader.next(record);) {
          const char key = as_text(record.key.value_or(byte_span())).at(0);
          all.at(frame.base_offset.value() + reader.position() - 1) =
              record.tombstone ? static_cast<char>(std::toupper(key)) : key;
        }
      }
      REQUIRE(reply.searched_to.value() > from);
      from = reply.searched_to.value();
    }
    return all;
  }

  /// The leader completes this command from its state.
  status begin_merge(const proto::command& request) {
    const append_item item =
        log->streams()->with_state([&](const actors::stream_state& state, const auto&) {
          return actors::encode_merge(state.tables(), request);
        });
    commit({log->log().next_index(), term_id(1), raft::entry_kind::data, 0, item.record_count,
            log->log().next_offset(), env.now_ms(), item.payload});
    const append_outcome& outcome = outcomes.at(0);
    return outcome.code == errc::none ? status() : error{outcome.code, outcome.detail};
  }

  cluster_access access() {
    const auto read_page = [this](const read_request& request) -> result<shared_bytes> {
      if (request.as<saved_runs_query>() != nullptr) std::exchange(before_runs, [] {})();
      const auto* const list = request.as<saved_streams_query>();
      if (!has_journal && list != nullptr && list->consumers == proto::k_consumers_journal)
        return error{errc::invalid_argument, "as an earlier release"};
      const auto got = actors::stream_reader(log->streams(), log->reader()).read(request, false);
      REQUIRE_MESSAGE(got.code == errc::none, got.detail);
      return got.as<backup_reply>().page;
    };
    return {"gapped", read_page, [this](std::string_view bytes) {
              const auto page = proto::decode_page({nullptr, as_byte_span(bytes)});
              if (proto::begins_merge(*page))
                return begin_merge({page->streams[0].name, proto::op::merge{bytes}});
              write({.what = proto::op::restore{as_byte_span(bytes),
                                                static_cast<std::uint32_t>(page->positions())}});
              return status();
            }};
  }

  bool has_journal = true;
  std::function<void()> before_runs = [] {};  ///< is called once
};

struct gapped_backups {
  gapped_backups() = default;
  explicit gapped_backups(std::uint64_t version) : old(version) {}

  void create(const stream_settings& settings) {
    old.write({"kept", proto::op::create{testing::naming(settings)}});
  }
  void send(const proto::backup_page& page) {
    REQUIRE(old.access().write(proto::encode_page(page)).ok());
  }
  /// Begins to restore "kept" in the source. Returns the stream as the step `finish` takes it.
  proto::saved_stream open_import() {
    proto::saved_stream s;
    s.name = "kept";
    s.id = 2;
    s.cursors = {{"_restore/1", {}}};
    send({.step = proto::restore_step::open, .streams = {s}});
    s.cursors.clear();
    return s;
  }
  taken_backup back_up(bool full = false) {
    auto made = take_backup(old.access(), *store, "", full, pace);
    REQUIRE_MESSAGE(made.ok(), made.error().detail);
    return *std::move(made);
  }
  restore_plan plan(const restore_point& point) { return *plan_restore(*store, point, "", pace); }
  std::string restored(const restore_point& point = {}) {
    gapped_node fresh;
    fresh.env.advance_ms(3'600'000);
    const auto done = restore(fresh.access(), *store, plan(point), {}, pace);
    REQUIRE_MESSAGE(done.ok(), done.error().detail);
    std::string letters = fresh.letters();
    CHECK(done->records ==
          letters.size() - static_cast<std::size_t>(std::ranges::count(letters, '.')));
    fresh.seal();
    fresh.work(10);
    REQUIRE(fresh.open().ok());
    CHECK(fresh.letters() == letters);
    return letters;
  }

  gapped_node old;
  testing::letter_writer writer{[this](const proto::command& c) { old.write(c); }};
  testing::sim_env world;
  testing::sim_bucket bucket{world};
  std::unique_ptr<target> store = bucket.open();
  std::atomic<bool> stop = false;
  pacer pace{stop};
};

}  // namespace cairn::backup
