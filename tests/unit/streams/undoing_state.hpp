// A state with removals, and a leader that ends them.
#pragma once

#include "actors/streams/live/liveness.hpp"
#include "actors/streams/removal_driver.hpp"
#include "proto/settings_codec.hpp"
#include "tests/support/keyed_writes.hpp"
#include "tests/unit/streams/checked_state.hpp"

namespace cairn::testing::removals_test {

namespace op = proto::op;
inline constexpr unix_ms k_hour_ms = 3'600'000;

inline std::string patch_of(std::string_view setting, std::uint64_t value) {
  return proto::encode_patch({{setting_number(setting).value_or(0), value}});
}

inline std::string ending(log_index through) {
  v1::RemovalControl c;
  c.set_ends_through(through.value());
  return c.SerializeAsString();
}

inline raft::entry control_after(const actors::applied_point& at, std::string removals,
                                 record_offset begin = {}, std::uint64_t rules = 0) {
  return {.index = at.entry.index.next(),
          .term = term_id(1),
          .kind = raft::entry_kind::control,
          .base_offset = at.next_position,
          .timestamp_ms = at.timestamp_ms,
          .payload = actors::encode_control({begin, at.timestamp_ms, rules, std::move(removals)})};
}

struct undoing : checked_state {
  explicit undoing(std::uint64_t rules = proto::k_cluster_version_undo) {
    apply(control_after({}, {}, {}, rules));
    lead(now_ms, 0);
  }
  void submit(const proto::command& c) {
    for (actors::stream_state* state : {&plain, loaded.get(), &sliced})
      state->kept().set_rows_max(4);
    REQUIRE(write({c}).code == errc::none);
  }
  void lead(unix_ms wall_ms, unix_ms monotonic_ms, log_index unwanted = {},
            wire::wanted_space space = {}) {
    driver.watch(plain, settings.values, static_cast<std::uint64_t>(monotonic_ms) * 1'000'000);
    apply(control_after(plain.applied(), driver.control(plain, settings, {{wall_ms, wall_ms}, true},
                                                        {unwanted, space})));
  }
  /// Both clocks move on.
  void wait(unix_ms ms) {
    lead(now_ms, waited_ms);
    now_ms += ms;
    lead(now_ms, waited_ms += ms);
  }
  /// The mark of an undo of the stream's next removal, if that comes at once.
  [[nodiscard]] proto::undo_mark next_removal_of(std::string_view name) const {
    return {plain.applied().next_position.value(), plain.find(name)->id};
  }
  void restore(proto::restore_step step, const std::string& name, std::uint64_t id,
               std::vector<cursor_info> cursors) {
    proto::saved_stream s;
    s.name = name;
    s.id = id;
    s.cursors = std::move(cursors);
    const std::string page = proto::encode_page({.step = step, .streams = {s}});
    submit({.what = op::restore{as_byte_span(page), 1}});
  }
  void begin_undo(const std::string& copy, const proto::undo_mark& mark) {
    restore(proto::restore_step::open, copy, 0, {{mark.text(), {}}});
  }
  void finish_undo(const std::string& copy) {
    restore(proto::restore_step::finish, copy, plain.find(copy)->id, {});
  }
  /// Deletes a new stream with one record.
  proto::undo_mark lose(std::string_view name) {
    submit(append_of("r", name));
    const proto::undo_mark mark = next_removal_of(name);
    submit({name, op::remove{}});
    return mark;
  }
  /// For each run of records: L if it is live, k if it is kept, else a dot.
  [[nodiscard]] std::string fates() const {
    const actors::liveness live(*loaded);
    std::string all;
    for (const storage::run& r : runs) {
      if (r.stream != storage::k_event_stream) all += live.of(r) ? 'L' : live.kept(r) ? 'k' : '.';
    }
    return all;
  }

  actors::removal_driver driver;
  settings_report settings;
  unix_ms waited_ms = 0;
};

}  // namespace cairn::testing::removals_test
