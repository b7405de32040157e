#include "actors/streams/upkeep/compactor.hpp"

#include "actors/state/compaction_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/transaction_table.hpp"

namespace cairn::actors {

bool compactor::is_behind() const {
  return files_.content().round < store_.streams->summary().round;
}

// Files from a later state may lack the records that replace others. And for stale files, the state
// has forgotten what was aborted, so they are copied anew if there is another member.
bool compactor::must_catch_up() const {
  return store_.applied().entry.index < files_.content().whole_at ||
         (store_.is_stale() && !(store_.peers.empty() && ledger.is_alone()));
}

std::uint64_t compactor::due_ns() const {
  return is_behind() && !must_catch_up() ? retry_ns_ : k_never_ns;
}

result<pace> compactor::step() {
  CAIRN_CHECK(is_behind(), "no round is due");
  if (!search_ || search_->round() <= files_.content().round) {
    search_.emplace(store_.env, *store_.streams, *store_.log, nullptr, files_.content().round,
                    store_.config.history.key_table_bytes);
    static_cast<void>(load_.pace_at(store_.applied().entry.index.value(), store_.now_ns()));
  }
  const status done = advance(*search_);
  if (auto settled = cleaner_.settle("compact", done, failure_); !settled) return settled.error();
  retry_ns_ = done ? 0 : store_.now_ns() + k_look_again_ns;
  return load_.pace_at(store_.applied().entry.index.value(), store_.now_ns());
}

status compactor::advance(dead_search& search) {
  if (const auto position = search.next_rewrite()) {
    const std::size_t i = files_.index_of(*position);
    return i < files_.tables().size() ? rewrite(search, i) : checkpoints_.save();
  }
  if (!search.is_done()) {
    const status read = search.advance();
    if (read) return {};
    if (const std::size_t i = files_.index_of(search.failed_at()); i < files_.tables().size())
      scrubber_.after_read(*files_.tables()[i], read);
    return error{errc::unavailable, read.error().detail};  // it was only a read
  }
  if (files_.content().states.empty()) return checkpoints_.save();  // there is no manifest yet
  if (!store_.streams->with_state([](const auto& state, const auto&) { return has_packs(state); }))
    store_.streams->rounds.set_measure(search.measure_command());
  CAIRN_CHECK(search.round() > files_.content().round, "round {} was passed", search.round());
  if (store_.is_stale())
    store_.tell(stream_event::kind::trouble,
                "this node has missed a compaction, and has no member to copy from: records of "
                "aborted transactions may be visible. If that matters, restore a backup");
  files_.apply({.round = search.round()});
  search_.reset();
  return files_.commit();
}

// Takes the following tables too, while they have dead records and fit in one segment.
status compactor::rewrite(dead_search& search, std::size_t first) {
  const table_layout now = cleaner_.layout();
  const std::size_t end = now.one_segment({first, now.tables.size()}).end;
  rewrite_choice choice{first, first};
  for (double bytes = 0; choice.end < end; ++choice.end) {
    const table_facts& table = now.tables[choice.end];
    const auto dead = static_cast<double>(search.dead_bytes(table.begin, table.end));
    const double share = dead / std::max({dead, static_cast<double>(table.live_bytes), 1.0});
    bytes += (1 - share) * static_cast<double>(table.kept_bytes());
    if (dead == 0 || bytes > static_cast<double>(now.space.room_bytes)) break;
  }
  if (auto written = cleaner_.rewrite(now, choice, &search); !written) return written;
  search.rewritten(now.tables[choice.end - 1].end);
  return {};
}

void compactor::report(std::uint64_t in_packs, bool copying) {
  const std::uint64_t in_files = files_.content().round;
  if (files_.is_committed() || in_files < durable_round_) durable_round_ = in_files;
  round_ledger::own_facts own{{std::min(durable_round_, in_packs)}};
  store_.streams->with_state([&own](const stream_state& state, const auto&) {
    const transaction_table& transactions = state.transactions();
    own.round = state.compaction().round();
    own.finished = state.compaction().finished_round();
    own.is_pressing = 2 * transactions.aborted().size() >= transactions.limits().aborted_ranges_max;
  });
  if (durable_round_ >= own.round) {
    failure_.clear();
    if (in_packs < own.round) own.report.activity = "waits for the leader to compact the bucket";
  } else if (copying || must_catch_up()) {
    own.report.activity = "is copying records from another member";
  } else {
    own.report.works = failure_.empty();
    own.report.activity = own.report.works ? "is compacting" : "cannot compact: " + failure_;
  }
  CAIRN_CHECK(own.report.passed <= in_files, "the files have not passed the reported round");
  for (const raft::node_id node : ledger.update(own, store_.now_ns()))
    store_.out.messages.emplace_back(
        node, wire::encode_copy(wire::copy_request{.compaction = own.report}));
  store_.streams->rounds.set_progress(ledger.progress());
}

}  // namespace cairn::actors
