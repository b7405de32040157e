#include "actors/history/loss_search.hpp"

#include "actors/history/pack_builder.hpp"
#include "actors/state/stream_state.hpp"

namespace cairn::actors {
namespace {

constexpr std::size_t k_named_streams_max = 20;
constexpr std::size_t k_streams_at_once = 1024;  // the state is locked for that many

}  // namespace

result<bool> loss_search::advance() {
  const pack_row pack = streams_.with_state([this](const stream_state& state, const auto&) {
    return state.history().object_after(next_);
  });
  if (pack) {
    const auto file = packs_.open(*pack);
    const auto look = [this](const std::vector<storage::run>& runs) {
      look_at(runs);
      return status();
    };
    // The cache may still have the table of the pack in question.
    const status scanned = lost_ ? scan_pack(*file, look) : pack_reader::probe(*file);
    packs_.used(file, scanned);
    if (!scanned && scanned.code() != errc::not_found) return scanned.error();
    if (!scanned) note_lost(*pack);
    next_ = pack->end();
    return !lost_;
  }
  if (!lost_) return true;
  look_at(std::span<const storage::run>());
  const std::uint64_t end = streams_.summary().applied.next_position.value();
  for (std::uint64_t from = next_; from < end;) {
    const auto live = reader_.read_live(from, end, 0);
    if (!live) return live.error();
    look_at(live->runs);
    from = live->next;
  }
  // read_live() leaves out what a new pack has taken meanwhile.
  return streams_.with_state([this](const stream_state& state, const auto&) {
    return !state.history().object_after(next_);
  });
}

// A later lost pack hides the runs that point into an earlier one, so the last is reported first.
void loss_search::note_lost(const v1::PackRow& pack) {
  if (!lost_ || has_looked_) {
    lost_ = {pack.begin(), pack.end()};
    lost_last_ms_ = 0;
  }
  lost_->second = pack.end();
  lost_last_ms_ = std::max(lost_last_ms_, pack.last_ms());
  has_looked_ = false;
  needed_.clear();
}

void loss_search::look_at_newest_runs() {
  for (std::uint64_t id = 0; id != UINT64_MAX;) {
    streams_.with_state([&](const stream_state& state, const auto&) {
      for (std::size_t i = 0; i < k_streams_at_once && id != UINT64_MAX; ++i) {
        const auto* const s = state.find(state.first_id_from(id));
        if (s != nullptr) look_at(state, s->id, s->last_position, s->next_offset, s->total_bytes);
        id = s == nullptr ? UINT64_MAX : s->id + 1;
      }
    });
  }
}

// The newest runs come first, so a stream that grows meanwhile is found in one of the two ways.
void loss_search::look_at(std::span<const storage::run> runs) {
  if (!std::exchange(has_looked_, true)) look_at_newest_runs();
  streams_.with_state([&](const stream_state& state, const auto&) {
    for (const storage::run& r : runs)
      look_at(state, r.stream, r.previous, r.offset, r.bytes_before);
  });
}

void loss_search::look_at(const stream_state& state, std::uint64_t stream, std::uint64_t position,
                          std::uint64_t offset, std::uint64_t bytes) {
  CAIRN_CHECK(lost_.has_value(), "no pack is lost");
  if (position < lost_->first || position >= lost_->second) return;
  const auto* const s = state.find(stream);
  if (s == nullptr) return;
  const storage::run_floor floor = state.floor_of(*s);
  if (offset > floor.offset && bytes > floor.bytes && lost_last_ms_ >= floor.time_ms &&
      position >= floor.position)
    needed_[s->name] = offset;
}

std::string loss_search::advice() const {
  CAIRN_CHECK(lost_.has_value() && !needed_.empty(), "no stream needs a lost pack");
  std::string text = fmt::format(
      "the bucket has lost positions {} to {}. Put the objects back, or accept the loss: delete "
      "each "
      "of these streams, or trim it as shown:",
      lost_->first, lost_->second - 1);
  std::size_t named = 0;
  for (const auto& [name, offset] : needed_) {
    if (named == k_named_streams_max)
      return text + fmt::format(", and {} more", needed_.size() - named);
    text += fmt::format("{} '{}' before offset {}", named++ == 0 ? "" : ",", name, offset);
  }
  return text;
}

}  // namespace cairn::actors
