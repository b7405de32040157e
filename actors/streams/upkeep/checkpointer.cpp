#include "actors/streams/upkeep/checkpointer.hpp"

#include "proto/cluster_version.hpp"

namespace cairn::actors {

constexpr std::size_t k_state_files_max = 32;

bool checkpointer::is_due() const {
  return unwritten_ || wants_complete_ || scrubber_.states_are_damaged() ||
         store_.streams->checkpoint_due() || holds_unused_segment() || holds_old_runs();
}

// The log keeps all entries after the checkpoint. So a segment that was sealed after its records
// had expired needs another checkpoint, which an idle log would never write.
bool checkpointer::holds_unused_segment() const {
  const applied_point& saved = files_.saved();
  const record_offset unused = std::max(record_offset(files_.cleaned_end()), saved.kept_below);
  if (unused == record_offset{}) return false;
  const log_index needed = store_.log->segment_start(unused);
  return saved.entry.index.next() < needed && store_.applied().entry.index.next() >= needed;
}

// Likewise for a quiet log: only records before a checkpoint can leave it, and each ends a table.
bool checkpointer::holds_old_runs() const {
  const std::uint64_t age_ms = store_.config.history.compress_after_ms;
  if (age_ms == 0 && store_.settings.erase_within_ms == 0) return false;
  std::vector<storage::run> oldest;
  if (!store_.streams->tables()->recent.back()->scan(0, 0, 1, false, oldest) || oldest.empty())
    return false;
  if (oldest[0].time_ms <= store_.ago(store_.span_ms())) return true;
  const record_offset sealed_to = store_.log->active_offset();
  const streams_summary now = store_.streams->summary();
  return now.rules >= proto::k_cluster_version_history && oldest[0].time_ms <= store_.ago(age_ms) &&
         files_.saved().next_position < sealed_to && now.applied.next_position >= sealed_to;
}

status checkpointer::save(bool complete) {
  if (!store_.writable) return store_.writable;
  if (auto written = write(); !written) return written;
  CAIRN_CHECK(!unwritten_, "the rows of the last checkpoint would be lost");
  complete |= std::exchange(wants_complete_, false) || scrubber_.states_are_damaged();
  if (complete || store_.applied().entry != files_.saved().entry)
    unwritten_ = store_.streams->take_checkpoint(complete);
  if (auto written = write(); !written) return written;
  return files_.commit();
}

status checkpointer::write() {
  if (!unwritten_) return {};
  const checkpoint& taken = *unwritten_;
  CAIRN_CHECK(taken.tables.front().info.begin == files_.saved().next_position.value(),
              "a checkpoint is missing");
  // The scrubber rebuilds a table from the state files with lower numbers. So the state file gets
  // the number of its last table.
  for (unsaved_table& one : unwritten_->tables)
    one.info.number = files_.new_number();
  state_file_info state{taken.tables.back().info.number, 0, taken.at.entry.index};
  if (auto written = files_.disk().write_state(state, taken.rows); !written) return written;

  auto tables = write_tables(taken);
  if (!tables) {
    files_.discard(state);
    return tables.error();
  }
  file_edit edit{.state = state, .replaces_states = taken.complete, .saved = taken.at};
  edit.added = *std::move(tables);
  files_.apply(edit);
  if (taken.complete) states_hold.work_is_done();
  if (!edit.added.empty()) meter_.assume_live(taken);
  unwritten_.reset();
  ++store_.counts.checkpoints;
  return {};
}

// Leaves no file if it fails.
result<run_files> checkpointer::write_tables(const checkpoint& taken) {
  const stream_files& disk = files_.disk();
  run_files written;
  for (auto [table, info] : taken.tables) {
    storage::block_writer to(store_.env, disk.path(info.name()));
    if (auto done = storage::write_run_file(to, table->runs(), info); !done) {
      for (const auto& file : written)
        static_cast<void>(disk.remove(file->path));  // or else the next start does
      return done.error();
    }
    if (info.log_bytes != 0) written.push_back(disk.open(info));
  }
  return written;
}

void checkpointer::start_over(bool rewrites) {
  unwritten_.reset();
  wants_complete_ = rewrites;
  states_hold.work_is_done();
}

// Waits until the changes are as large as the oldest file, so that the cost follows the changes.
bool checkpointer::merge_is_due() const {
  const auto& states = files_.content().states;
  return states.size() >= k_state_files_max ||
         (states.size() >= 4 && files_.state_bytes() >= 2 * states.front().bytes);
}

status checkpointer::merge() {
  const auto& states = files_.content().states;
  CAIRN_CHECK(states.size() > 1, "there is nothing to merge");
  if (states.size() < k_state_files_max && store_.space().room_bytes < files_.state_bytes())
    return {};
  const auto are_too_many = [&] { return states.size() >= 2 * k_state_files_max; };
  if (states_hold.postpones(store_.now_ns(), are_too_many)) return {};
  state_file_info merged{files_.new_number(), 0, states.back().index};
  storage::block_writer to(store_.env, files_.disk().path(merged.name()));
  state_rows rows;
  const status read = files_.disk().read_rows(states, [&](auto key, std::string_view value) {
    rows.add(key, value);
    if (rows.blocks.size() > 1) {
      to.add_block(rows.blocks.front());
      rows.blocks.erase(rows.blocks.begin());
    }
    return true;
  });
  scrubber_.after_read(read);
  if (!read) return {};
  to.add_block(rows.blocks.front());
  merged.bytes = to.size_bytes();
  if (auto written = to.finish(); !written) return written;
  files_.apply({.state = merged, .replaces_states = true});
  states_hold.work_is_done();
  return files_.commit();
}

}  // namespace cairn::actors
