#include "actors/streams/copy/repair_copy.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/compaction_table.hpp"

namespace cairn::actors {

void repair_copy::look() {
  if (is_running() || !store_.writable) return;
  if (renewal_ && renewal_->round <= files_.content().round) renewal_.reset();
  if (renewal_ && renewal_->next >= renewal_->end) {
    files_.apply({.round = renewal_->round});
    renewal_.reset();
  }
  store_.streams->with_state([this](const stream_state& state, const auto&) {
    if (store_.peers.empty() || !store_.streams->is_stale(state)) {
      renewal_.reset();
    } else if (!renewal_) {
      renewal_ =
          renewal{state.compaction().finished_round(), 0, state.applied().next_position.value()};
    }
  });
}

std::shared_ptr<storage::run_file> repair_copy::next_table() const {
  if (store_.peers.empty() || (!renewal_ && !scrubber_.has_found_damage())) return nullptr;
  const auto found = std::ranges::find_if(files_.tables(), [this](const auto& table) {
    const bool is_stale =
        renewal_ && table->begin <= renewal_->next && renewal_->next < table->info.end;
    return (is_stale || !scrubber_.health(*table)) && store_.now_ns() >= failures_[*table].retry_ns;
  });
  return found == files_.tables().end() ? nullptr : *found;
}

void repair_copy::begin() {
  const auto table = next_table();
  CAIRN_CHECK(table != nullptr, "no repair is due");
  table_ = table;
  start(store_.peers, {.from = table->begin, .end = table->info.end});
  drive();
}

status repair_copy::outlook(const storage::run_file& table) const {
  const status& health = scrubber_.health(table);
  const errc last = failures_[table].code;
  if (health || (last == errc::none && store_.peers.empty())) return health;
  return last == errc::none ? error{errc::would_block, {}} : error{last, health.error().detail};
}

status repair_copy::take(const wire::copy_answer& answer) {
  const auto table = table_.lock();
  CAIRN_CHECK(table != nullptr, "the table was replaced during its repair");
  if (renewal_ && answer.round < renewal_->round) return k_older_round;
  auto runs = take_runs(answer, table.get());
  if (!runs) return runs.error();
  if (!renewal_ || table->begin > renewal_->next) note_mixing(answer);
  // Members that lacked a good copy of an earlier record may have one of the next.
  const raft::node_id source = std::exchange(sources_, store_.peers).back();
  std::erase(sources_, source);
  sources_.push_back(source);
  for (live_run& r : *runs) {
    // A member that is behind sends records that this node may have erased.
    r.range = store_.streams->with_state(
        [&r](const stream_state& state, const auto&) { return liveness(state).kept(r); });
    if (!r.range.needs_row()) continue;
    cut_to(r.range, r, r.bytes);
    writer_->add(r, r.bytes.text());
  }
  ask(answer.next);
  if (answer.next < request_.end) return {};
  sources_.resize(1);  // another member would not help if the write fails
  const auto made = writer_->finish(answer.next);
  if (!made) return made.error();
  whole_at_ = std::max(whole_at_, store_.applied().entry.index);
  files_.apply({.removed = {table}, .added = {*made}, .whole_at = whole_at_});
  CAIRN_CHECK(files_.content().whole_at >= answer.applied, "holes would go unnoticed");
  if (renewal_ && table->begin <= renewal_->next)
    renewal_ = renewal{renewal_->round, std::max(renewal_->next, answer.next), renewal_->end};
  store_.tell(stream_event::kind::repaired,
              fmt::format("repaired positions {} to {}", table->begin, answer.next));
  stop();
  return {};
}

void repair_copy::failed(const error& why, bool was_silent) {
  constexpr std::uint64_t k_pause_ns = 30'000'000'000;
  const auto table = table_.lock();
  CAIRN_CHECK(table != nullptr, "the table was replaced during its repair");
  if (renewal_) ++renewal_->failures;
  const bool may_pass = was_silent || renewal_ || why.code == k_older_round.code;
  failures_[*table] = may_pass ? failure{errc::unavailable, store_.now_ns() + k_retry_ns}
                               : failure{errc::corruption, store_.now_ns() + k_pause_ns};
  store_.tell(stream_event::kind::trouble,
              fmt::format("cannot repair {}: {}", table->path, why.detail));
}

}  // namespace cairn::actors
