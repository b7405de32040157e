#include "tests/unit/state_digests/log_player.hpp"

#include "actors/state/kafka/group_table.hpp"
#include "actors/state/kafka/journal_table.hpp"
#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "storage/base/check.hpp"
#include "tests/unit/state_digests/state_log.hpp"

#include <fmt/format.h>

namespace cairn::testing {
namespace {

using actors::stream_state;
using row_map = std::map<std::uint64_t, std::string>;

constexpr std::uint64_t k_stretch_entries = 100;
constexpr std::uint64_t k_reload_entries = 13;

/// The encoded commands that a leader would propose, except those of rounds. Sorted.
std::vector<std::string> take_due(stream_state& state, const actors::expiry_time& now) {
  std::vector<std::string> due;
  actors::due_commands found{now};
  state.take_due(found);
  due.reserve(found.writes.size());
  for (const append_item& item : found.writes)
    due.emplace_back(item.payload.text());
  std::ranges::sort(due);
  return due;
}

/// Visits the first row of each key.
void for_each_row(const std::vector<std::string>& blocks, const auto& visit) {
  std::set<std::uint64_t> seen;
  for (const std::string& block : blocks) {
    for (varint_reader from(block); !from.empty();) {
      const std::uint64_t key = from.number();
      const std::string_view value = from.text();
      if (seen.insert(key).second) visit(key, value);
    }
  }
}

row_map sorted_rows(const actors::state_rows& rows) {
  row_map sorted;
  for_each_row(rows.blocks,
               [&](std::uint64_t key, std::string_view value) { sorted[key] = value; });
  return sorted;
}

struct digest {
  void add(std::string_view label, std::string_view text, auto... numbers) {
    const std::array<std::uint64_t, sizeof...(numbers)> all{static_cast<std::uint64_t>(numbers)...};
    value = checksum64(as_byte_span(text), checksum64(std::as_bytes(std::span(all)), value));
    if (traces) print(label, text, all);
  }
  static void print(std::string_view label, std::string_view text,
                    std::span<const std::uint64_t> numbers) {
    fmt::print("  {} {} {:?}\n", label, fmt::join(numbers, " "), text);
  }
  std::uint64_t take() { return std::exchange(value, 0) & 0xffffffU; }

  bool traces = false;
  std::uint64_t value = 0;
};

/// Plays one log on two states: one runs on, the other is often loaded from its checkpoints.
class log_player {
public:
  log_player(std::string_view name, const actors::identity_limits& limits, bool traces)
      : name_(name), traces_(traces), identity_limits_(limits) {}

  void take_limits(varint_reader& from) {
    from.numbers(transaction_limits_.finished_ids_max, transaction_limits_.open_bytes_max,
                 transaction_limits_.aborted_ranges_max, round_ranges_,
                 journal_limits_.chunk_bytes);
    for (std::size_t& bytes : journal_limits_.level_bytes)
      from.numbers(bytes);
    set_limits(*steady_);
    set_limits(*loaded_);
  }

  void take_entry(varint_reader& from, std::vector<std::string>& lines) {
    if (last_ + 1 == first_ + k_stretch_entries) lines.push_back(end_stretch());
    const raft::entry e = take_log_entry(from, steady_->applied());
    last_ = e.index.value();
    if (traces_) fmt::print("entry {} {:?}\n", last_, e.payload.text().substr(0, 200));
    add_uses(*steady_, e);
    apply(*steady_, e);
    add_floors(*steady_);
    add_due(*steady_, 0);
    if (traces_) fmt::print("entry {}, on the loaded state\n", last_);
    apply(*loaded_, e);
    save_changes();
    if (last_ % k_reload_entries == 0) reload();
  }

  std::string end_stretch() {
    add_rows(steady_->take_changes(true));
    reload();
    const std::uint64_t first = std::exchange(first_, last_ + 1);
    return fmt::format("{} {}-{} out={:06x} rows={:06x} floors={:06x} leader={:06x}", name_, first,
                       last_, out_.take(), rows_.take(), floors_.take(), leader_.take());
  }

private:
  void set_limits(stream_state& state) const {
    state.transactions().set_limits(transaction_limits_);
    state.compaction().set_round_ranges(round_ranges_);
    state.journal().set_limits(journal_limits_);
  }

  static void add_outcome(digest& to, const append_outcome& o) {
    to.add("outcome", o.detail, o.code, o.offset.value(), o.count, o.timestamp_ms, o.term.value(),
           o.index.value(), o.replayed, o.expected_seq, o.position.value(), o.part);
    to.add("answer", o.answer, o.durable.generation, o.durable.end, o.durable.epoch, o.durable.seq,
           o.durable.closed);
    for (const record_offset offset : o.other_offsets)
      to.add("other offset", {}, offset.value());
  }

  void apply(stream_state& state, const raft::entry& e) {
    const std::uint64_t removals = state.deaths();
    const std::uint64_t revisions = state.revisions();
    actors::applied_entry out;
    const status applied = state.apply(e, out);
    CAIRN_CHECK(applied.ok(), "{}: cannot apply entry {}", name_, last_);
    for (const append_outcome& outcome : out.outcomes)
      add_outcome(out_, outcome);
    for (const storage::run& r : out.runs) {
      out_.add("run", {}, r.stream, r.offset, r.count, r.position, r.previous, r.bytes_before,
               r.time_ms, r.term, r.index, r.at, r.size, r.cut, r.checksum, r.removed_bytes,
               r.gap_span, r.producer_ms, r.rest_bytes, r.rest_count, r.previous_rest);
    }
    for (const std::size_t hash : std::set(out.changed.begin(), out.changed.end()))
      out_.add("changed", {}, hash);
    out_.add("void, may expire", {}, out.void_bytes, out.may_expire);
    // Callers ask only whether the counters have moved.
    floors_.add("removals, revisions, dead, error, limits", {}, state.deaths() != removals,
                state.revisions() != revisions, state.dead_below().value(),
                state.last_error_entry().value(), state.may_limit_records());
  }

  void add_uses(const stream_state& state, const raft::entry& e) {
    if (e.kind != raft::entry_kind::data) return;
    std::vector<proto::command> write;
    for (byte_span rest = e.payload.span(); proto::next_write(rest, write);) {
      leader_.add("use", {}, state.use_of(write[0]));
      if (!write[0].is<proto::op::append>()) continue;
      leader_.add("futile", {}, state.is_futile(write));
      if (const auto receipt = state.receipt_of(write)) add_outcome(leader_, *receipt);
    }
  }

  void add_floors(const stream_state& state) {
    const auto add = [this](std::string_view name, const storage::run_floor& f, std::uint64_t end) {
      floors_.add("floor", name, f.offset, f.bytes, f.time_ms, f.position, f.producer_ms, end);
    };
    add({}, state.floor_of_events(), 0);
    for (auto id = state.first_id_from(1); id <= state.last_stream_id();
         id = state.first_id_from(id + 1)) {
      const auto& s = *state.find(id);
      add(s.name, state.floor_of(s), state.stable_offset(s));
    }
  }

  void add_due(stream_state& state, unix_ms after_ms) {
    const unix_ms log_ms = state.applied().timestamp_ms + after_ms;
    const actors::expiry_time now{log_ms - state.doubted_ms(), log_ms};
    leader_.add("time", {}, state.wants_time(log_ms), state.doubted_ms(),
                state.doubt_has_changed({log_ms, log_ms}));
    for (const std::string& command : take_due(state, now))
      leader_.add("due", command, after_ms);
    if (const auto round = state.compaction().begin_command(now))
      leader_.add("round", *round, after_ms);
    for (const auto& task : state.subscriptions().find_tasks(log_ms, {}).due) {
      leader_.add("task", task.of.name, task.of.id, task.ticks, task.ends_leases, task.counts);
      for (const std::uint64_t alarm_ms : task.alarms_ms)
        leader_.add("alarm", {}, alarm_ms);
    }
  }

  void add_rows(const actors::state_rows& all) {
    for (const auto& [key, value] : sorted_rows(all)) {
      if (!value.empty()) rows_.add("row", value, key);
    }
  }

  // A table may save a row that has not changed, so only differences count.
  void save_changes() {
    const actors::state_rows changes = loaded_->take_changes(false);
    for (const auto& [key, value] : sorted_rows(changes)) {
      if (std::exchange(image_[key], value) != value) rows_.add("changed row", value, key);
    }
    saved_.insert(saved_.begin(), changes.blocks.begin(), changes.blocks.end());
  }

  void reload() {
    add_rows(loaded_->take_changes(true));
    for (const unix_ms after_ms : {2'000, 3'600'000, 2'000'000'000})
      add_due(*loaded_, after_ms);
    loaded_ = std::make_unique<stream_state>(identity_limits_);
    set_limits(*loaded_);
    actors::state_rows merged;
    for_each_row(saved_, [&](std::uint64_t key, std::string_view value) {
      if (value.empty()) return;
      const status restored = loaded_->restore(key, value);
      CAIRN_CHECK(restored.ok(), "{}: cannot load row {} after entry {}", name_, key, last_);
      merged.add(key, value);
    });
    const status finished = loaded_->finish_restore();
    CAIRN_CHECK(finished.ok(), "{}: cannot load the state after entry {}", name_, last_);
    saved_ = std::move(merged.blocks);
    add_floors(*loaded_);
  }

  std::string_view name_;
  bool traces_;
  actors::identity_limits identity_limits_;
  actors::transaction_limits transaction_limits_;
  actors::journal_limits journal_limits_;
  std::size_t round_ranges_ = actors::compaction_table::k_round_ranges;
  std::unique_ptr<stream_state> steady_ = std::make_unique<stream_state>(identity_limits_);
  std::unique_ptr<stream_state> loaded_ = std::make_unique<stream_state>(identity_limits_);
  std::vector<std::string> saved_;  // the checkpoints of loaded_, newest first
  row_map image_;                   // what they add up to
  std::uint64_t first_ = 1;         // the entries of this stretch
  std::uint64_t last_ = 0;
  digest out_{traces_};
  digest rows_{traces_};
  digest floors_{traces_};
  digest leader_{traces_};
};

}  // namespace

std::vector<std::string> digest_logs(std::string_view logs, std::string_view traced) {
  std::vector<std::string> lines;
  std::unique_ptr<log_player> player;
  for (varint_reader from(logs); !from.empty();) {
    const auto step = static_cast<log_step>(from.number());
    if (step == log_step::start) {
      if (player) lines.push_back(player->end_stretch());
      const std::string_view name = from.text();
      player = std::make_unique<log_player>(name, take_identity_limits(from), name == traced);
    } else if (player && step == log_step::limits) {
      player->take_limits(from);
    } else if (player && step == log_step::entry) {
      player->take_entry(from, lines);
    } else {
      from.fail();
    }
    CAIRN_CHECK(from.ok(), "a stored log is malformed");
  }
  if (player) lines.push_back(player->end_stretch());
  return lines;
}

}  // namespace cairn::testing
