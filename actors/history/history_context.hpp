// What all parts of a history_keeper share: the node's clock, applied state, records and bucket.
#pragma once

#include "actors/history/backoff.hpp"
#include "actors/history/owned_bucket.hpp"
#include "actors/history/pack_ages.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "actors/streams/live/live_scan.hpp"

namespace cairn::actors {

/// Positions [first, second) that begin and end where packs do.
using pack_span = std::pair<std::uint64_t, std::uint64_t>;
using maybe_command = std::optional<v1::HistoryCommand>;

[[nodiscard]] inline pack_span span_of(const v1::PackRow& pack) {
  return {pack.begin(), pack.end()};
}

/// What one step of a search through the packs asks of the leader.
struct search_step {
  std::optional<pack_span> job{};  ///< replace these packs
  maybe_command report{};          ///< the search has ended; tell the log
  bool has_more = false;           ///< call again soon
};

/// Outlives the parts. Owner: one thread. Each question about the state takes its lock, so ask none
/// inside a `look`, and use one `look` for values that must agree.
struct history_context {
  storage::env& env;
  std::shared_ptr<applied_streams> streams;  ///< a stream_store has loaded them
  std::shared_ptr<const storage::log_reader> log;
  owned_bucket bucket;
  history_config config{};
  std::string spool_directory{};  ///< see storage::spool
  pack_ages ages{config.settle_ms};
  std::shared_ptr<pack_reader> packs = streams->tables()->history->reader;
  std::map<raft::node_id, std::string> standbys{};  ///< with their names
  // What this node has once found at its target. Only the pack_confirmer sets these.
  std::uint64_t found_to = 0;       ///< the packs below this position
  std::uint64_t found_catalog = 0;  ///< a job

  auto with_state(auto look) const {
    return streams->with_state([&](const stream_state& state, const auto&) { return look(state); });
  }
  /// Returns a copy of the answer of `look`: a function of history_table, or one that takes it.
  auto history(auto look, auto... arguments) const {
    return with_state([&](const stream_state& state) {
      return std::invoke(look, state.history(), arguments...);
    });
  }
  [[nodiscard]] std::vector<pack_row> packs_in(std::uint64_t begin, std::uint64_t end) const {
    return history(&history_table::packs_in, begin, end);
  }
  [[nodiscard]] std::uint64_t local_from() const { return streams->tables()->local_from; }
  [[nodiscard]] std::uint64_t now_ns() const { return env.monotonic_ns(); }

  /// Downloads and checks all of the pack. The cache may have what the store has lost.
  [[nodiscard]] status read_anew(const v1::PackRow& pack) const {
    return pack_reader(env, {.target = config.target, .cache_bytes = 0}, "").open(pack)->verify();
  }
  /// True if a read that has ended so, after `attempts`, calls for another upload. A store that has
  /// kept an object's name, but not its bytes, may answer with a server error for ever.
  [[nodiscard]] bool shows_loss(const status& read, const backoff& attempts) {
    if (read.code() == errc::not_found || read.code() == errc::corruption) return true;
    return !read && !ages.is_trusted() && attempts.pause_ns > backoff::k_pause_ns_min &&
           bucket.open() && bucket.objects().list(k_catalog_prefix);
  }

  [[nodiscard]] live_scan scan_of(const v1::PackRow& pack, std::uint64_t from = 0) const {
    return {*streams, *packs, pack, from};
  }
  /// This node's own runs, up to the last applied one.
  [[nodiscard]] live_scan scan_from(std::uint64_t from) const {
    return {*streams, from, streams->summary().applied.next_position.value()};
  }
};

}  // namespace cairn::actors
