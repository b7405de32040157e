#include "actors/streams/upkeep/round_recall.hpp"

#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/streams/stored_entry.hpp"

namespace cairn::actors {
namespace {

/// Names some of the streams with records that the files may have to remove. Empty: there is none.
std::string streams_in_doubt(const store_context& store, const auto& is_doubtful) {
  constexpr std::size_t k_named_max = 20;
  std::string names;
  std::size_t count = 0;
  store.streams->with_state([&](const stream_state& state, const auto&) {
    for (const std::uint64_t id : state.compaction().streams_after(store.files.content().round)) {
      const stream_state::stream& s = *state.find(id);
      if (state.floor_of(s).offset >= s.next_offset || !is_doubtful(state, id)) continue;
      if (++count <= k_named_max) names += fmt::format("{}'{}'", count == 1 ? "" : ", ", s.name);
    }
  });
  return count <= k_named_max ? names : fmt::format("{} and {} more", names, count - k_named_max);
}

error refusal_to_guess(std::string_view cause, std::string_view streams) {
  return {errc::unavailable,
          fmt::format("{}. Start a member that has not missed the compaction. If there is none, "
                      "check your backup, then delete these streams, and restore them: {}",
                      cause, streams)};
}

}  // namespace

round_recall::round_recall(const store_context& store) : store_(store) {}

round_recall::~round_recall() = default;

result<bool> round_recall::advance(std::uint64_t finished) {
  constexpr std::uint64_t k_pause_ns = 30'000'000'000;
  // A table from a later round may lack the tombstone for a value in an older one.
  const bool is_mixed = store_.files.content().copied_round > store_.files.content().round;
  const std::string purged = streams_in_doubt(store_, [&](const stream_state& state, auto id) {
    return is_mixed && state.compaction().of(id).purged_offset > 0;
  });
  if (!purged.empty()) return refusal_to_guess("its files may still hold deleted keys", purged);

  if (past_ && past_->compaction().finished_round() >= finished) return true;
  const std::string streams = streams_in_doubt(
      store_, [](const stream_state& state, auto) { return state.transactions().was_used(); });
  if (streams.empty()) return true;
  if (store_.now_ns() >= retry_ns_) {
    replayed_ = past_ ? replay() : load_past();
    if (replayed_) return false;
    past_.reset();
    retry_ns_ = store_.now_ns() + k_pause_ns;
  }
  return refusal_to_guess(fmt::format("its log does not tell which records were aborted ({})",
                                      replayed_.error().detail),
                          streams);
}

// The first n state files are a checkpoint too, and none are the state of an empty log.
status round_recall::load_past() {
  const manifest& files = store_.files.content();
  std::size_t good = 0;
  for (std::size_t stale = files.states.size() + 1; stale - good > 1;) {
    const std::size_t count = (good + stale) / 2;
    const auto state = store_.files.disk().read_state(std::span(files.states).first(count));
    if (!state) return state.error();
    ((*state)->compaction().finished_round() <= files.round ? good : stale) = count;
  }
  auto state = store_.files.disk().read_state(std::span(files.states).first(good));
  if (!state) return state.error();
  past_ = *std::move(state);
  past_->compaction().watch_forgetting([this](std::uint64_t id, offset_span offsets) {
    while (offsets.end > offsets.first)
      aborted_.add(id, --offsets.end);
  });
  return replay();
}

status round_recall::replay() {
  const log_index next = past_->applied().entry.index.next();
  auto frames =
      store_.log->read_entries(next, {.bytes_max = 4 * k_mib_bytes, .published_only = true});
  if (!frames) return frames.error();
  if (frames->empty())
    return error{errc::not_found, fmt::format("it lacks entry {}", next.value())};
  applied_entry out;
  for (storage::stored_frame& frame : *frames) {
    if (auto done = past_->apply(entry_of(std::move(frame)), out); !done) return done;
  }
  static_cast<void>(past_->take_changes(false));  // or the notes of changes would pile up
  return {};
}

}  // namespace cairn::actors
