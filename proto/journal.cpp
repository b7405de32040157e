#include "proto/journal.hpp"

#include "storage/base/check.hpp"
#include "storage/base/stream.hpp"

#include <charconv>
#include <map>

namespace cairn::proto {
namespace {

bool is_sound_step(const v1::JournalStep& step) {
  for (const auto* const ranges : {&step.committed(), &step.aborted(), &step.imported()}) {
    if (!std::ranges::all_of(*ranges, [](const auto& one) { return is_sound(one); })) return false;
  }
  return std::max({step.position(), step.span(), step.time_ms(), step.span_ms()}) <= INT64_MAX;
}

}  // namespace

bool is_sound(const v1::JournalRange& range) {
  return range.count() > 0 && std::max(range.first(), range.count()) <= INT64_MAX;
}

result<v1::JournalChunk> parse_chunk(const std::string& bytes) {
  v1::JournalChunk chunk;
  if (!chunk.ParseFromString(bytes) || chunk.steps().empty() ||
      !std::ranges::all_of(chunk.steps(), is_sound_step))
    return error{errc::corruption, "malformed journal"};
  return chunk;
}

status visit_steps(const v1::SavedJournal& journal, const journal_point& after,
                   const std::function<void(const v1::JournalStep&)>& take) {
  for (auto bytes = journal.chunks().rbegin(); bytes != journal.chunks().rend(); ++bytes) {
    const auto chunk = parse_chunk(*bytes);
    if (!chunk) return chunk.error();
    for (auto step = chunk->steps().rbegin(); step != chunk->steps().rend(); ++step) {
      if (!after.precedes(*step)) return {};
      take(*step);
    }
  }
  return {};
}

v1::JournalStep merge_steps(const v1::JournalChunk& chunk) {
  CAIRN_CHECK(!chunk.steps().empty(), "a chunk of the journal is empty");
  v1::JournalStep all;
  all.set_is_merged(true);
  all.set_position(chunk.steps(0).position());
  all.set_time_ms(chunk.steps(0).time_ms());
  std::map<std::pair<std::uint64_t, std::string_view>, v1::JournalStep::Move*> moves;
  for (const v1::JournalStep& step : chunk.steps()) {
    all.set_span(std::max(step.position() + step.span(), all.position()) - all.position());
    all.set_span_ms(std::max(step.time_ms() + step.span_ms(), all.time_ms()) - all.time_ms());
    all.set_commits(all.commits() || step.commits());
    all.set_has_appends(all.has_appends() || step.has_appends());
    for (const v1::JournalRange& range : step.committed()) {
      if (range.position() < all.position()) *all.add_committed() = range;
    }
    for (const v1::JournalStep::Move& move : step.moves()) {
      v1::JournalStep::Move*& first = moves[{move.stream_id(), move.cursor()}];
      if (first == nullptr) first = &(*all.add_moves() = move);
      move.has_after() ? first->mutable_after()->CopyFrom(move.after()) : first->clear_after();
    }
    all.mutable_aborted()->MergeFrom(step.aborted());
    all.mutable_imported()->MergeFrom(step.imported());
    all.mutable_removals()->MergeFrom(step.removals());
  }
  return all;
}

std::uint64_t start_of_append(const v1::JournalStep& step, std::uint64_t position) {
  for (int i = 0; i + 1 < step.appends_size(); i += 2) {
    const std::uint64_t start = step.position() + step.appends(i);
    if (start < position && position - start < step.appends(i + 1)) return start;
  }
  return position;
}

std::string group_of_cursor(std::string_view name) {
  std::string id;
  for (std::size_t i = 0; i < name.size(); ++i) {
    auto byte = static_cast<unsigned char>(name[i]);
    if (byte == '=' && i + 2 < name.size()) {
      std::from_chars(name.data() + i + 1, name.data() + i + 3, byte, 16);
      i += 2;
    }
    id += static_cast<char>(byte);
  }
  return id;
}

}  // namespace cairn::proto
