#include "actors/state/kafka/journal_table.hpp"

#include "actors/state/kafka/group_table.hpp"
#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/streams/topic_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"

namespace cairn::actors {
namespace {

constexpr std::size_t k_journal_levels = 3;
/// It must reach back to the end of the packs, so it keeps only what a catalog's cut needs.
constexpr std::size_t k_journal_cut_level = k_journal_levels - 1;
constexpr unsigned k_journal_chunk_bits = 48;
constexpr std::size_t k_journal_range_bytes = 24;

/// The chunks of a level have the numbers from this one on, so older levels come first.
std::uint64_t first_chunk_of(std::size_t level) {
  return std::uint64_t{k_journal_levels - level} << k_journal_chunk_bits;
}

v1::JournalRange journal_range(std::uint64_t stream_id, offset_span offsets,
                               std::uint64_t position = 0) {
  v1::JournalRange range;
  range.set_stream_id(stream_id);
  range.set_first(offsets.first);
  range.set_count(offsets.end - offsets.first);
  range.set_position(position);
  return range;
}

/// Only steps of one minute are merged. So a point moves back by less than that to become exact.
bool share_minute(const v1::JournalStep& a, const v1::JournalStep& b) {
  constexpr std::uint64_t k_merged_ms = 60'000;
  return a.time_ms() / k_merged_ms == b.time_ms() / k_merged_ms;
}

v1::JournalChunk steps_of_chunk(const std::string& bytes) {
  v1::JournalChunk steps;
  const bool parsed = steps.ParseFromString(bytes);
  CAIRN_CHECK(parsed && !steps.steps().empty(), "a chunk of the journal is malformed");
  return steps;
}

std::vector<v1::JournalStep> merge_by_minute(v1::JournalChunk steps) {
  std::vector<v1::JournalStep> merged;
  v1::JournalChunk minute;
  for (v1::JournalStep& step : *steps.mutable_steps()) {
    if (!minute.steps().empty() && !share_minute(minute.steps(0), step))
      merged.push_back(proto::merge_steps(std::exchange(minute, {})));
    minute.add_steps()->Swap(&step);
  }
  merged.push_back(proto::merge_steps(minute));
  return merged;
}

void note_lost_step(const v1::JournalStep& step, v1::JournalHead& head) {
  head.set_lost_position(step.position() + step.span() + 1);
  head.set_lost_ms(step.time_ms() + step.span_ms());
}

void thin_for_cuts(v1::JournalChunk& steps, v1::JournalHead& head) {
  for (v1::JournalStep& step : *steps.mutable_steps()) {
    if (step.commits() || !step.aborted().empty())
      head.set_lost_transactions(step.position() + step.span() + 1);
    step.clear_moves();
    step.clear_aborted();
    step.clear_removals();
  }
}

/// Moves the last step of a chunk to the front of `later`. Returns how many bytes it had.
std::size_t reopen_last_step(std::string& bytes, v1::JournalChunk& later) {
  v1::JournalChunk earlier = steps_of_chunk(bytes);
  auto& steps = *later.mutable_steps();
  steps.Add()->Swap(&*earlier.mutable_steps()->rbegin());
  std::rotate(steps.begin(), steps.end() - 1, steps.end());
  earlier.mutable_steps()->RemoveLast();
  const std::size_t before = bytes.size();
  bytes = earlier.SerializeAsString();
  return before - bytes.size();
}

}  // namespace

void journal_table::chunk::cover(const v1::JournalStep& step) {
  lowest = std::min(lowest, step.imported().empty() ? step.position() : 0);
  for (const v1::JournalRange& range : step.committed())
    lowest = std::min(lowest, range.position());
  highest = step.position() + step.span();
}

v1::SavedJournal journal_table::save(std::optional<std::uint64_t> position) const {
  v1::SavedJournal saved;
  *saved.mutable_head() = head_;
  const auto first = chunks_.lower_bound(position ? 0 : first_chunk_of(k_journal_cut_level - 1));
  if (first != chunks_.begin()) {
    const v1::JournalChunk thinned = steps_of_chunk(std::prev(first)->second.bytes);
    note_lost_step(*thinned.steps().rbegin(), *saved.mutable_head());
  }
  for (auto it = first; it != chunks_.end(); ++it) {
    const chunk& one = it->second;
    if (!position || (one.lowest < *position && *position <= one.highest))
      saved.add_chunks(one.bytes);
  }
  return saved;
}

// --- steps ---------------------------------------------------------------------------------------

v1::JournalStep& journal_table::step_for(std::size_t bytes, bool appends) {
  const bool continues = appends ? step_.has_appends() : step_.position() == position_;
  if (!continues || step_bytes_ >= limits_.chunk_bytes) end_step();
  if (step_bytes_ == 0) {
    step_.set_position(position_);
    step_.set_time_ms(static_cast<std::uint64_t>(state_.applied().timestamp_ms));
    step_.set_has_appends(appends);
    step_.set_commits(commit_position_ == position_);
    if (step_.commits()) step_.set_runs_end(head_.runs_end());
  }
  step_bytes_ += bytes;
  return step_;
}

void journal_table::appended(std::uint64_t end) {
  v1::JournalStep& step = step_for(4, true);
  step.add_appends(position_ - step.position());
  step.add_appends(end - position_);
  step.set_span(end - 1 - step.position());
}

void journal_table::commits() {
  commit_position_ = position_;
}

void journal_table::committed(std::uint64_t stream_id, offset_span offsets,
                              std::uint64_t first_position) {
  *step_for(k_journal_range_bytes).add_committed() =
      journal_range(stream_id, offsets, first_position);
}

void journal_table::forgot(std::uint64_t stream_id, offset_span offsets) {
  *step_for(k_journal_range_bytes).add_aborted() = journal_range(stream_id, offsets);
}

void journal_table::imported(std::uint64_t stream_id, offset_span offsets) {
  if (offsets.first < offsets.end)
    *step_for(k_journal_range_bytes).add_imported() = journal_range(stream_id, offsets);
}

std::optional<v1::JournalStep::Place> journal_table::place_of(
    const v1::JournalStep::Move& move) const {
  const auto found = state_.all_cursors().find({move.stream_id(), move.cursor()});
  if (found == state_.all_cursors().end()) return std::nullopt;
  v1::JournalStep::Place place;
  place.set_offset(found->second.offset.value());
  if (const auto* const commit = state_.groups().commit_of(found->second.row))
    place.set_text(commit->text());
  return place;
}

v1::JournalStep::Move journal_table::move_from(std::uint64_t stream_id,
                                               std::string_view name) const {
  v1::JournalStep::Move move;
  move.set_stream_id(stream_id);
  move.set_cursor(std::string(name));
  if (auto place = place_of(move)) *move.mutable_before() = *std::move(place);
  return move;
}

void journal_table::moved(v1::JournalStep::Move move) {
  if (auto place = place_of(move)) *move.mutable_after() = *std::move(place);
  // Idle consumers commit the same offsets again and again.
  if (move.has_before() == move.has_after() &&
      move.before().SerializeAsString() == move.after().SerializeAsString())
    return;
  step_for(move.ByteSizeLong()).add_moves()->Swap(&move);
}

void journal_table::removes(std::uint64_t stream_id) {
  const stream_state::stream& s = *state_.find(stream_id);
  for (const cursor_info& cursor : state_.cursors(s, {})) {
    v1::JournalStep::Move move = move_from(stream_id, cursor.name);
    step_for(move.ByteSizeLong()).add_moves()->Swap(&move);
  }
  const topic_table::row_ptr topic = state_.topics().find(stream_id);
  // Plain streams may come and go by the million, and their runs tell enough. Beside transactions
  // the step only spares a restore a doubt, so it is not worth keeping once their ids are gone.
  if (!topic && first_partition_of(s.name) == s.name && state_.transactions().all().empty() &&
      !state_.compaction().may_have_gaps(stream_id))
    return;
  const compaction_offsets marks = state_.compaction().of(stream_id);
  v1::JournalStep::Removal last;
  last.set_stream_id(stream_id);
  last.set_next_offset(s.next_offset);
  last.set_compact_to(marks.compact_to);
  last.set_purged_offset(state_.compaction().purged_tombstones_end(stream_id));
  last.set_has_forgotten(marks.round != 0 && state_.floor_of(s) != storage::run_floor{});
  for (const stream_setting& one : k_stream_settings)
    last.add_settings(s.settings().*one.value);
  if (topic) {
    v1::TopicRow row = *topic;
    row.clear_spared();
    last.set_topic(row.SerializeAsString());
  }
  step_for(last.ByteSizeLong()).add_removals()->Swap(&last);
}

// --- chunks --------------------------------------------------------------------------------------

void journal_table::store_step() {
  add(0, step_);
  step_.Clear();
  step_bytes_ = 0;
}

void journal_table::add(std::size_t level, const v1::JournalStep& step) {
  if (level == k_journal_levels) return note_lost_step(step, head_);
  std::uint64_t number = first_chunk_of(level);
  if (const auto end = chunks_.lower_bound(number + (1ULL << k_journal_chunk_bits));
      end != chunks_.lower_bound(number)) {
    const auto last = std::prev(end);
    number = last->first + (last->second.bytes.size() < limits_.chunk_bytes ? 0 : 1);
  }
  chunk& to = chunks_[number];
  const std::size_t before = to.bytes.size();
  constexpr std::uint64_t k_step_tag = v1::JournalChunk::kStepsFieldNumber * 8 + 2;
  put_numbers(to.bytes, k_step_tag, step.ByteSizeLong());
  step.AppendToString(&to.bytes);
  if (to.bytes.size() >= limits_.chunk_bytes) to.bytes.shrink_to_fit();
  to.cover(step);
  level_bytes_.at(level) += to.bytes.size() - before;
  if (has_rows()) changed_.insert(number);

  while (level_bytes_.at(level) > limits_.level_bytes.at(level)) {
    const auto oldest = chunks_.extract(chunks_.lower_bound(first_chunk_of(level)));
    level_bytes_.at(level) -= oldest.mapped().bytes.size();
    if (has_rows()) changed_.insert(oldest.key());
    v1::JournalChunk steps = steps_of_chunk(oldest.mapped().bytes);
    if (level + 1 == k_journal_cut_level) {
      thin_for_cuts(steps, head_);
      // A busy minute fills many chunks, and still becomes one step.
      if (std::size_t& size = level_bytes_.at(level + 1); size != 0) {
        std::string& last = std::prev(chunks_.lower_bound(first_chunk_of(level)))->second.bytes;
        if (last.size() < limits_.chunk_bytes) size -= reopen_last_step(last, steps);
      }
    }
    for (const v1::JournalStep& merged : merge_by_minute(std::move(steps)))
      add(level + 1, merged);
  }
}

void journal_table::start_anew() {
  chunks_.clear();
  level_bytes_ = {};
  head_.Clear();
  const std::uint64_t position = state_.applied().next_position.value();
  if (position == 0) return;
  head_.set_lost_position(position);
  head_.set_lost_ms(static_cast<std::uint64_t>(state_.applied().timestamp_ms));
  head_.set_runs_end(position);
  if (state_.transactions().was_used()) head_.set_lost_transactions(position);
}

// --- rows ----------------------------------------------------------------------------------------

bool journal_table::has_rows() const {
  return state_.rules() >= proto::k_cluster_version_whole_copies;
}

void journal_table::put_head(state_rows& to) const {
  if (has_rows() && head_.ByteSizeLong() != 0)
    to.add(row_subkind::journal, 0, head_.SerializeAsString());
}

void journal_table::mark_all_changed() {
  changed_.clear();
  if (has_rows()) sweep_.start();
}

void journal_table::take_slice(state_rows& to) {
  const auto put_row = [&](std::uint64_t number) {
    const auto found = chunks_.find(number);
    if (found == chunks_.end()) return to.add(row_subkind::journal, number, std::nullopt);
    to.add(row_subkind::journal, number, found->second.bytes);
  };
  take_changed(changed_, to, put_row);
  sweep_.take(chunks_, to, [&](const auto& known) { put_row(known.first); });
}

bool journal_table::restore(row_subkind subkind, std::uint64_t number, const std::string& body,
                            varint_reader& from) {
  if (subkind != row_subkind::journal) return false;
  if (number == 0) {
    if (!head_.ParseFromString(body)) from.fail();
    return true;
  }
  const std::uint64_t level = k_journal_levels - (number >> k_journal_chunk_bits);
  const bool leaves_room = (number >> (k_journal_chunk_bits - 1)) % 2 == 0;  // for later chunks
  const auto steps = proto::parse_chunk(body);
  if (!steps || level >= k_journal_levels || !leaves_room || chunks_.contains(number)) {
    from.fail();
    return true;
  }
  chunk& one = chunks_[number] = {body};
  for (const v1::JournalStep& step : steps->steps())
    one.cover(step);
  level_bytes_.at(level) += body.size();
  return true;
}

void journal_table::finish_restore() {
  // What other tables drop as invalid is not a step.
  step_.Clear();
  step_bytes_ = 0;
  if (!has_rows()) start_anew();
}

}  // namespace cairn::actors
