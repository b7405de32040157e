// Loads the streams at startup: the newest checkpoint, then the entries after it.
#include "actors/replica/log_store.hpp"
#include "actors/streams/stream_store.hpp"
#include "storage/base/log_line.hpp"

namespace cairn::actors {

status log_store::load_checkpoint(stream_store& store) const {
  const auto terms = log_->term_runs();
  if (!terms) return terms.error();
  const log_index start = log_->start().index;
  const auto in_log = [&](raft::log_position entry) {
    const auto after =
        std::ranges::upper_bound(*terms, entry.index, {}, &storage::stored_term_run::first);
    return entry.index < log_->next_index() && after != terms->begin() &&
           std::prev(after)->term == entry.term;
  };
  // A copied state is ahead of the log until that has been reset.
  const status loaded = store.load([&](raft::log_position last, bool needs_log) {
    return last.index == start || in_log(last) || (last.index > start && !needs_log);
  });
  if (loaded) {
    const raft::log_position last = streams_->summary().applied.entry;
    const auto shown = publisher().publish(in_log(last) ? last.index : start);
    return shown ? status() : shown.error();
  }
  if (loaded.code() != errc::corruption || start != log_index{}) return loaded;
  log_warning(log_component::storage)
      .field("log", config_.name)
      .say("{}. Rebuilding the streams from the log.", loaded.error().detail);
  return store.reset();
}

result<stream_boot> log_store::load_streams(std::uint64_t scrub_interval_ns) {
  stream_boot boot;
  boot.store = std::make_unique<stream_store>(
      env_,
      stream_store_config{config_.directory, config_.log.segment_bytes, scrub_interval_ns,
                          config_.history, config_.retention.segment_ms},
      streams_, reader_);
  if (auto loaded = load_checkpoint(*boot.store); !loaded) return loaded.error();

  const bool rebuilds = boot.store->applied() == log_index{};
  std::vector<append_outcome> outcomes;
  for (log_index next = streams_->summary().applied.entry.index.next();
       next < log_->next_index();) {
    const auto entries = load(next, log_->next_index(), 4 * k_mib_bytes);
    if (!entries) return entries.error();
    if (entries->empty())
      return error{errc::corruption,
                   fmt::format("{}: entry {} is missing", config_.directory, next.value())};
    for (const raft::entry& e : *entries) {
      if (e.index > publisher().published()) {
        boot.unapplied.push_back(e);
      } else if (auto applied = streams_->apply(e, outcomes); !applied) {
        return error{applied.code(),
                     fmt::format("{}: {}", config_.directory, applied.error().detail)};
      }
      if (auto passed = rebuilds ? boot.store->pass_round() : status(); !passed)
        return passed.error();
    }
    next = entries->back().index.next();
    if (!streams_->checkpoint_due()) continue;
    if (auto saved = boot.store->save(); saved.code() == errc::io_error) return saved.error();
  }
  admission_->stream_counts.set(boot.store->counts());
  measure_room();  // the reserve depends on those counts
  return boot;
}

}  // namespace cairn::actors
