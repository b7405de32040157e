// What all jobs of a stream_store share: its files, the applied state, and what it tells the node.
//
// Unless a job's header says otherwise: it belongs to the store's thread, which waits for the disk;
// its arguments must outlive it; only its committed edits are durable; disk_full means "try again
// later", and io_error that a write has failed and the node must stop.
#pragma once

#include "actors/streams/files/file_set.hpp"
#include "actors/streams/live/live_scan.hpp"
#include "actors/streams/stream_messages.hpp"
#include "actors/streams/upkeep/budget.hpp"
#include "actors/wire/copy_codec.hpp"

namespace cairn::actors {

struct stream_store_config {
  std::string log_directory;
  std::uint64_t segment_bytes = 64 * k_mib_bytes;
  std::uint64_t scrub_interval_ns = 0;  ///< all files are read once in this time; 0: never
  history_config history{};
  std::uint64_t segment_ms = 0;  ///< see retention_config
};

struct stream_event {
  enum class kind : std::uint8_t { cleaned, copying, copied, damaged, repaired, trouble };
  kind what = kind::cleaned;
  std::string text;
};

struct stream_effects {
  std::vector<std::pair<raft::node_id, wire::envelope_parts>> messages;  ///< may be lost
  std::optional<trim_log> trim;
  std::optional<copy_ended> copied;
  std::vector<stream_event> events;
  segment_span cleaned_changed;  ///< where cleaned segments or packs were added or removed
  bool retention_due = false;    ///< the settings have changed, or over_cap_below() has risen
  std::string fenced;            ///< not empty: a write has failed, and the node must stop
  std::uint64_t due_ns = 0;
};

struct store_context {
  storage::env& env;
  const stream_store_config config;
  const std::shared_ptr<applied_streams> streams;
  const std::shared_ptr<const storage::log_reader> log;
  file_set files{env, config.log_directory, streams.get(),
                 std::make_shared<storage::table_cache>(config.history.open_tables_max,
                                                        config.history.table_block_bytes),
                 config.history.listed_tables_max};
  cluster_settings settings = streams->settings();  ///< as of the start of the turn
  std::vector<raft::node_id> peers{};
  std::uint64_t last_request = env.random_u64();
  step_gauge appends{};
  bool is_urgent = false;              ///< the deadline for erasure is near
  bool leader_keeps_removals = false;  ///< as of its last answer about sizes
  stream_effects out{};
  stream_store_counts counts{};
  status writable{};  ///< the first failed write; nothing is written after it

  void tell(stream_event::kind what, std::string text) {
    out.events.push_back({what, std::move(text)});
  }
  void fence_if(const status& written) {
    if (writable && written.code() == errc::io_error) writable = written;
  }
  [[nodiscard]] std::uint64_t now_ns() const { return env.monotonic_ns(); }
  [[nodiscard]] applied_point applied() const { return streams->summary().applied; }
  [[nodiscard]] bool is_stale() const {
    return streams->with_state(
        [this](const auto& state, const auto&) { return streams->is_stale(state); });
  }
  [[nodiscard]] live_scan scan(std::uint64_t from, std::uint64_t end) const {
    return {*streams, from, end, log.get()};
  }
  /// Of a cleaned segment, before compression.
  [[nodiscard]] std::uint64_t file_bytes_max() const {
    return std::min(config.segment_bytes, applied_streams::k_checkpoint_bytes_max);
  }
  /// The log's retention by age removes whole segments, so cleaned ones must not span more time
  /// than those of the log. 0: no limit.
  [[nodiscard]] std::uint64_t span_ms() const {
    return settings.retention_ms == 0 ? 0 : config.segment_ms;
  }
  /// The time that long ago; nothing for 0. A wrong clock only makes work too early or too late.
  [[nodiscard]] std::optional<std::uint64_t> ago(std::uint64_t age_ms) const {
    const auto now_ms = static_cast<std::uint64_t>(std::max<unix_ms>(env.now_ms(), 0));
    return age_ms == 0 || age_ms > now_ms ? std::nullopt : std::optional(now_ms - age_ms);
  }
  /// A little more than the log's reserve. Only the cleaner and checkpoints use this space.
  [[nodiscard]] std::uint64_t reserve_bytes() const {
    return 4 * (config.segment_bytes + files.state_bytes());
  }
  [[nodiscard]] disk_space space() const {
    const auto free = env.free_bytes(files.disk().directory());
    if (!free) return {};
    // Without a new manifest, no file can be removed.
    const std::uint64_t count = files.tables().size() + files.content().copied.size();
    return {*free - std::min({*free, config.segment_bytes / 4, 16 * k_kib_bytes + 256 * count}),
            *free < reserve_bytes()};
  }
  /// How much a rewrite syncs at once.
  [[nodiscard]] std::uint64_t step_bytes() const {
    constexpr std::uint64_t k_most = storage::block_writer::k_bulk_step_bytes;
    if (is_urgent || space().is_short) return k_most;
    return std::clamp(appends.wanted_bytes(), storage::k_background_step_bytes, k_most);
  }
};

}  // namespace cairn::actors
