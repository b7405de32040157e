// A compacted stream on a simulated disk or bucket, with a model of its keys.
#pragma once

#include "actors/state/upkeep/compaction_table.hpp"
#include "proto/record_walk.hpp"
#include "proto/settings_codec.hpp"
#include "storage/sim/sim_random.hpp"
#include "tests/support/keyed_writes.hpp"
#include "tests/unit/streams/tiered_streams.hpp"

namespace cairn::testing::compactor_test {

using keys_by_offset = std::map<std::uint64_t, std::string>;

/// A leader with the compacted stream "kept".
template <class Node>
struct compacting : Node {
  explicit compacting(auto... arguments) : Node(arguments...) {
    this->write({.stream = "kept", .what = proto::op::create{}});
    set(&stream_settings::compact, 1);
    set(&stream_settings::compact_within_ms, 1000);
  }

  void set(std::uint64_t stream_settings::*setting, std::uint64_t value) {
    settings_change change;
    change[number_of_setting(setting)] = value;
    this->write({.stream = "kept", .what = proto::op::configure{change}});
  }
  /// An empty value deletes.
  void put(const std::vector<std::string>& keys, const std::string& value = std::string(150, '1')) {
    proto::batch_encoder batch;
    for (const std::string& key : keys) {
      proto::new_record record;
      record.key = as_byte_span(key);
      record.value = as_byte_span(value);
      record.tombstone = value.empty();
      batch.append(record);
      std::erase_if(latest, [&](const auto& one) { return one.second == key; });
      latest[next++] = key;
    }
    const auto made = batch.finish();
    this->write(append_of(made.payload.text(), "kept", made.record_count));
  }
  void put_some(int appends, std::uint64_t keys) {
    while (appends-- > 0) {
      std::vector<std::string> some(1 + dice.below(4));
      for (std::string& key : some)
        key.assign(dice.below(keys), 'k');  // also the empty key
      put(some);
      if (dice.one_in(8)) this->write(append_of("plain", "other"));
    }
  }

  void lead() {
    const unix_ms now_ms = this->env.now_ms();
    actors::due_commands due{{now_ms, now_ms}};
    this->log->streams()->take_due(due, this->env.monotonic_ns());
    for (const append_item& item : due.writes) {
      this->commit({this->log->log().next_index(), term_id(1), raft::entry_kind::data, 0,
                    item.record_count, this->log->log().next_offset(), now_ms, item.payload});
    }
  }
  void pass(int seconds = 8, bool leads = true) {
    while (seconds-- > 0) {
      if (leads) lead();
      for (int turn = 0; turn < 1000; ++turn) {
        const actors::stream_effects out = this->store->work();
        if (out.trim) this->log->trim(*out.trim);
        if (out.due_ns > this->env.monotonic_ns()) break;
      }
      if constexpr (std::is_same_v<Node, stored_streams>) {
        this->env.advance_ms(1000);
      } else {
        this->run(1);
      }
    }
  }

  [[nodiscard]] actors::compaction_offsets offsets(std::string_view stream = "kept") const {
    return this->log->streams()->with_state([&](const actors::stream_state& state, const auto&) {
      return state.compaction().of(state.find(stream)->id);
    });
  }
  [[nodiscard]] keys_by_offset shown() const {
    keys_by_offset all;
    for (record_offset from; from.value() < next;) {
      const actors::read_outcome got =
          actors::stream_reader(this->log->streams(), this->log->reader())
              .read_history(bucket_test::tiered::page(from.value()));
      REQUIRE_MESSAGE(got.code == errc::none, got.detail);
      const auto& reply = got.as<records_reply>();
      proto::record_walk walk(reply.frames, from);
      for (proto::record_view record; walk.next(record);)
        all[walk.offset().value()] = as_text(record.key.value_or(byte_span()));
      REQUIRE((walk.ok() && reply.searched_to > from));
      from = reply.searched_to;
    }
    return all;
  }
  void check_compacted() const {
    REQUIRE(offsets().compacted_offset == next);
    REQUIRE(shown() == latest);
  }
  [[nodiscard]] bool disk_has(std::string_view wanted) const {
    for (const std::string directory : {"/log", "/log/streams"}) {
      for (const std::string& name : this->env.names(directory)) {
        if (name != "streams" &&
            as_text(this->env.bytes(fmt::format("{}/{}", directory, name))).find(wanted) !=
                std::string_view::npos)
          return true;
      }
    }
    return false;
  }

  sim_random dice{7};
  keys_by_offset latest;
  std::uint64_t next = 0;
};
using on_disk = compacting<stored_streams>;
using with_bucket = compacting<bucket_test::tiered>;

}  // namespace cairn::testing::compactor_test
