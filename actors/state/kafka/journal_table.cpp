#include "actors/state/kafka/journal_table.hpp"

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

std::size_t level_of_chunk(std::uint64_t number) {
  return k_journal_levels - (number >> k_journal_chunk_bits);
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
  const auto first =
      chunks_.all().lower_bound(position ? 0 : first_chunk_of(k_journal_cut_level - 1));
  if (first != chunks_.all().begin()) {
    const v1::JournalChunk thinned = steps_of_chunk(std::prev(first)->second.bytes);
    note_lost_step(*thinned.steps().rbegin(), *saved.mutable_head());
  }
  for (auto it = first; it != chunks_.all().end(); ++it) {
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
    step_.set_time_ms(static_cast<std::uint64_t>(streams_.applied().timestamp_ms));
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
  const auto* const found = cursors_.find(move.stream_id(), move.cursor());
  if (found == nullptr) return std::nullopt;
  v1::JournalStep::Place place;
  place.set_offset(found->offset.value());
  if (const auto* const commit = groups_.commit_of(found->row)) {
    place.set_text(commit->text());
    place.set_negative_offset(commit->negative_offset());
  }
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

void journal_table::removes(const stream_row& s, std::optional<v1::JournalStep::Removal> last) {
  for (const cursor_info& cursor : cursors_.list(s)) {
    v1::JournalStep::Move move = move_from(s.id, cursor.name);
    step_for(move.ByteSizeLong()).add_moves()->Swap(&move);
  }
  if (last) step_for(last->ByteSizeLong()).add_removals()->Swap(&*last);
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
  if (const auto end = chunks_.all().lower_bound(number + (1ULL << k_journal_chunk_bits));
      end != chunks_.all().lower_bound(number)) {
    const auto last = std::prev(end);
    number = last->first + (last->second.bytes.size() < limits_.chunk_bytes ? 0 : 1);
  }
  chunk& to = chunks_.edit_or_add(number);
  const std::size_t before = to.bytes.size();
  constexpr std::uint64_t k_step_tag = v1::JournalChunk::kStepsFieldNumber * 8 + 2;
  put_numbers(to.bytes, k_step_tag, step.ByteSizeLong());
  step.AppendToString(&to.bytes);
  if (to.bytes.size() >= limits_.chunk_bytes) to.bytes.shrink_to_fit();
  to.cover(step);
  level_bytes_.at(level) += to.bytes.size() - before;

  while (level_bytes_.at(level) > limits_.level_bytes.at(level)) {
    const auto oldest = chunks_.erase(chunks_.all().lower_bound(first_chunk_of(level))->first);
    level_bytes_.at(level) -= oldest->bytes.size();
    v1::JournalChunk steps = steps_of_chunk(oldest->bytes);
    if (level + 1 == k_journal_cut_level) {
      thin_for_cuts(steps, head_);
      // A busy minute fills many chunks, and still becomes one step.
      if (std::size_t& size = level_bytes_.at(level + 1); size != 0) {
        const auto last = std::prev(chunks_.all().lower_bound(first_chunk_of(level)));
        if (last->second.bytes.size() < limits_.chunk_bytes)
          size -= reopen_last_step(chunks_.edit(last->first).bytes, steps);
      }
    }
    for (const v1::JournalStep& merged : merge_by_minute(std::move(steps)))
      add(level + 1, merged);
  }
}

void journal_table::start_anew(bool had_transactions) {
  while (chunks_.size() > 0)
    chunks_.erase(chunks_.all().begin()->first);
  chunks_.set_saved(has_rows());
  level_bytes_ = {};
  head_.Clear();
  const std::uint64_t position = streams_.applied().next_position.value();
  if (position == 0) return;
  head_.set_lost_position(position);
  head_.set_lost_ms(static_cast<std::uint64_t>(streams_.applied().timestamp_ms));
  head_.set_runs_end(position);
  if (had_transactions) head_.set_lost_transactions(position);
}

// --- rows ----------------------------------------------------------------------------------------

bool journal_table::has_rows() const {
  return streams_.rules() >= proto::k_cluster_version_whole_copies;
}

void journal_table::put_head(state_rows& to) const {
  if (has_rows() && head_.ByteSizeLong() != 0)
    to.add(row_subkind::journal, 0, head_.SerializeAsString());
}

bool journal_table::restore(row_type /*type*/, std::uint64_t /*number*/, std::string_view body) {
  return parse_row(body, head_);
}

std::string journal_table::format::save(const chunk& one) {
  return one.bytes;
}

bool journal_table::format::load(std::uint64_t number, std::string_view body, chunk& one) {
  one.bytes = body;
  const bool leaves_room = (number >> (k_journal_chunk_bits - 1)) % 2 == 0;  // for later chunks
  const auto steps = proto::parse_chunk(one.bytes);
  if (!steps || level_of_chunk(number) >= k_journal_levels || !leaves_room) return false;
  for (const v1::JournalStep& step : steps->steps())
    one.cover(step);
  return true;
}

status journal_table::finish_restore() {
  chunks_.set_saved(has_rows());
  for (const auto& [number, one] : chunks_.all())
    level_bytes_.at(level_of_chunk(number)) += one.bytes.size();
  return {};
}

}  // namespace cairn::actors
