#include "actors/streams/upkeep/compactor.hpp"

#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/state/upkeep/removal_table.hpp"
#include "storage/base/text.hpp"

namespace cairn::actors {
namespace {

/// See round_ledger::own_facts.
std::string obstacle_of_rounds(const stream_state& state) {
  if (const auto& held = state.compaction().held(); !held.empty()) {
    return fmt::format("waits for the bucket to compact '{}'{}; see history.trouble on the leader",
                       state.find(*held.begin())->name,
                       held.size() == 1 ? "" : fmt::format(" and {} more", held.size() - 1));
  }
  const transaction_table& all = state.transactions();
  if (state.rules() >= proto::k_cluster_version_whole_copies ||
      all.aborted().size() < compaction_table::k_round_ranges)
    return {};
  for (const auto& [position, t] : all.open()) {
    for (const auto& [key, part] : t->parts) {
      if (part->firsts.empty() || !all.aborted().next(key.first, part->firsts.front())) continue;
      return fmt::format(
          "keeps the aborted ranges behind the open transaction '{}'; end it, or finish the "
          "upgrade",
          clean_text(t->row.id()));
    }
  }
  return {};
}

}  // namespace

bool compactor::is_behind() const {
  return files_.content().round < store_.streams->summary().round;
}

// Files from a later state may lack the records that replace others.
bool compactor::must_catch_up() const {
  return store_.applied().entry.index < files_.content().whole_at ||
         (!has_no_help_ && store_.is_stale());
}

void compactor::look(bool renewal_is_stuck) {
  bypass_.look();
  has_no_help_ = renewal_is_stuck || (store_.peers.empty() && ledger.is_alone());
  if (!recall_ || (has_no_help_ && store_.is_stale())) return;
  search_.reset();
  recall_.reset();
  failure_.clear();
}

bool compactor::waits_for_removals() const {
  return recall_ && store_.streams->with_state([this](const stream_state& state, const auto&) {
    const auto has_missed = [&](const v1::KeptStream& s) {
      return std::max(s.round(), state.compaction().of(s.id()).round) > files_.content().round;
    };
    return std::ranges::any_of(state.kept().all(), [&](const auto& row) {
      return std::ranges::any_of(row.second->streams(), has_missed);
    });
  });
}

bool compactor::needs_past() const {
  const bool is_in_doubt = store_.streams->with_state([this](const auto& state, const auto&) {
    return store_.streams->is_stale(state) && state.transactions().was_used();
  });
  return is_in_doubt && !store_.space().is_short;
}

std::uint64_t compactor::due_ns() const {
  if (bypass_.is_due()) return 0;
  return is_behind() && !must_catch_up() ? retry_ns_ : k_never_ns;
}

void compactor::begin_search(bool purges) {
  search_.emplace(store_.env, *store_.streams, *store_.log, nullptr, files_.content().round,
                  store_.config.history.key_table_bytes,
                  search_scope{recall_ ? &recall_->aborted() : nullptr, purges});
  owes_purge_ = recall_ && !purges;
  static_cast<void>(load_.pace_at(store_.applied().entry.index.value(), store_.now_ns()));
}

// A round may finish during any step, and the search then takes aborted records for committed ones.
// What a step finds is used only by later steps, so it is enough to look before each.
result<bool> compactor::prepare() {
  const std::uint64_t passed = files_.content().round;
  const std::uint64_t finished = store_.streams->with_state(
      [](const stream_state& state, const auto&) { return state.compaction().finished_round(); });
  if (search_ && search_->round() > passed && finished <= knows_to_) return true;
  search_.reset();
  if (finished > passed) {
    if (!has_no_help_) return false;
    if (!recall_) recall_.emplace(store_);
    if (waits_for_removals())
      return error{errc::unavailable, "it waits for the leader to make recent removals final"};
    if (auto knows = recall_->advance(finished); !knows || !*knows) return knows;
  }
  knows_to_ = std::max(passed, finished);
  begin_search(false);
  return true;
}

result<pace> compactor::step() {
  if (bypass_.is_due()) {
    bypass_.step();
    return pace::reclaim;
  }
  CAIRN_CHECK(is_behind(), "no round is due");
  const result<bool> prepared = prepare();
  status done = prepared ? status() : prepared.error();
  if (prepared && *prepared && search_) done = advance(*search_);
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
  if (owes_purge_) {
    begin_search(true);
    return {};
  }
  if (files_.content().states.empty()) return checkpoints_.save();  // there is no manifest yet
  if (!store_.streams->with_state([](const auto& state, const auto&) { return has_packs(state); }))
    store_.streams->rounds.set_measure(search.measure_command());
  CAIRN_CHECK(search.round() > files_.content().round, "round {} was passed", search.round());
  if (recall_)
    store_.tell(stream_event::kind::cleaned, "made up for the missed compaction without a copy");
  // The search has skipped streams that are deleted by now, so an earlier state must not trust it.
  files_.apply({.whole_at = store_.applied().entry.index, .round = search.round()});
  search_.reset();
  recall_.reset();
  return files_.commit();
}

// Takes the following tables too, while they have dead records and fit in one segment.
status compactor::rewrite(dead_search& search, std::size_t first) {
  const table_layout now = cleaner_.layout();
  // The log drops only its oldest segments. Rewriting later ones must not take the last room.
  if (first > now.in_log && !now.tables[first].cleaned &&
      now.space.room_bytes < now.tables[first].kept_bytes() + 2 * now.file_bytes_max) {
    if (const rewrite_choice oldest = now.if_room({now.in_log, first}))
      return cleaner_.rewrite(now, oldest);
  }
  const std::size_t end = now.one_segment({first, now.tables.size()}).end;
  rewrite_choice choice{first, first};
  for (double bytes = 0; choice.end < end; ++choice.end) {
    const table_facts& table = now.tables[choice.end];
    const auto dead = static_cast<double>(search.dead_bytes(table.begin, table.end));
    const double share = dead / std::max({dead, static_cast<double>(table.live_bytes), 1.0});
    bytes += (1 - share) * static_cast<double>(table.kept_bytes());
    if (dead == 0 || bytes > static_cast<double>(now.space.room_bytes)) break;
  }
  const std::uint64_t rewritten_to = choice ? now.tables[choice.end - 1].end : 0;
  if (auto written = cleaner_.rewrite(now, choice, &search); !written) return written;
  search.rewritten(rewritten_to);
  return {};
}

void compactor::report(std::uint64_t in_packs, bool copying, const unwanted_removals& unwanted) {
  const std::uint64_t in_files = files_.content().round;
  if (files_.is_committed() || in_files < durable_round_) durable_round_ = in_files;
  round_ledger::own_facts own{{std::min(durable_round_, in_packs)}};
  const bool may_have_dead =
      store_.streams->with_state([&own](const stream_state& state, const auto&) {
        const transaction_table& transactions = state.transactions();
        own.obstacle = obstacle_of_rounds(state);
        own.round = own.report.begun = state.compaction().round();
        own.finished = state.compaction().finished_round();
        own.is_pressing =
            2 * transactions.aborted().size() >= transactions.limits().aborted_ranges_max;
        own.is_critical =
            4 * transactions.aborted().size() >= 3 * transactions.limits().aborted_ranges_max;
        const tombstone_load tombstones = state.quotas().tombstones();
        own.tombstones_pile_up = tombstones != tombstone_load::light;
        own.tombstones_block = tombstones == tombstone_load::blocking;
        return state.compaction().any_may_have_gaps();
      });
  // Twice the reserve, so that the round begins before appends are refused.
  own.report.needs_room = may_have_dead && store_.space().room_bytes < 2 * store_.reserve_bytes();
  own.report.ends_through = unwanted.through;
  own.report.space = unwanted.space;
  const state_bytes used = store_.streams->memory_used();
  own.state_bytes = used.lasting();
  own.report.state_bytes_max = store_.streams->memory.budget_to_tell(used);
  own.awaited = store_.streams->rounds.awaited_entry();
  own.has_passed = durable_round_ >= own.round;
  if (own.has_passed) {
    failure_.clear();
    if (in_packs < own.round) own.report.activity = "waits for the leader to compact the bucket";
  } else if (copying || must_catch_up()) {
    own.report.activity = "is copying records from another member";
  } else {
    own.report.works = failure_.empty();
    own.report.activity = own.report.works ? "is compacting" : "cannot compact: " + failure_;
  }
  CAIRN_CHECK(own.report.passed <= in_files, "the files have not passed the reported round");
  for (const auto& [node, request] : ledger.update(own, store_.now_ns()))
    store_.out.messages.emplace_back(node, wire::encode_copy(request));
  store_.streams->rounds.set_progress(ledger.progress());
  store_.streams->memory.set_members_budget(ledger.progress().state_bytes_max);
}

}  // namespace cairn::actors
