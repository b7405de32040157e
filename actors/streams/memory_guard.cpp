#include "actors/streams/memory_guard.hpp"

#include "actors/state/rules/memory_rules.hpp"

#include <ranges>

namespace cairn::actors {
namespace {

/// The reserve beyond the budget is for senders that hold little of what they add. So a flood of
/// keys stops neither a new stream, nor the keys of another subject.
constexpr std::uint64_t k_budget_per_small_holder = 32;
/// Removals always have this much, and as much again until the leader has ended some.
constexpr std::uint64_t k_budget_per_removals = 32;
/// Below this, the state is no danger, and not the cause if the process is short of memory.
constexpr std::uint64_t k_budget_per_small_state = 4;

std::uint64_t bytes_above(std::uint64_t bytes, std::uint64_t most) {
  return bytes - std::min(bytes, most);
}

state_part largest_of(state_bytes used, state_part except = state_part::removals) {
  used[state_part::journal] = used[state_part::removals] = used[except] = 0;
  return static_cast<state_part>(std::ranges::max_element(used.parts) - used.parts.begin());
}

std::string_view name_of_part(state_part part) {
  return k_state_part_names.at(std::to_underlying(part));
}

std::string_view advice_for(state_part part) {
  if (part == state_part::keys) return "Keys expire after 10 minutes. Wait, use a producer";
  if (part == state_part::producers)
    return "Idle producers need less memory after 10 minutes. Wait, use fewer producers";
  if (part == state_part::rows) return "Finish or skip the subscriptions' records";
  if (part == state_part::transactions) return "End the open transactions";
  if (part == state_part::removals) return "Try again when the oldest have become final";
  return "Delete what is not needed";
}

}  // namespace

void memory_guard::set_process(std::uint64_t bytes_max, void (*release)()) {
  process_bytes_max_ = bytes_max;
  release_ = release;
}

// The heap keeps much of what is freed, and uses it again. So the state may return to the size that
// it has had, and a deletion makes room even if the process does not shrink.
void memory_guard::follow_process(std::uint64_t process_bytes, const state_bytes& used) {
  if (process_bytes == 0) {
    ceiling_bytes_ = k_endless;
    peak_bytes_ = 0;
  } else if (process_bytes > peak_bytes_) {
    peak_bytes_ = process_bytes;
    ceiling_bytes_ = std::max(std::min(ceiling_bytes_.load(), used.lasting()),
                              own_bytes_ / k_budget_per_small_state);
  }
}

std::uint64_t memory_guard::shared_budget_bytes() const {
  return std::min(own_bytes_.load(), members_bytes_.load());
}

std::uint64_t memory_guard::budget_bytes() const {
  return std::min(shared_budget_bytes(), ceiling_bytes_.load());
}

std::uint64_t memory_guard::budget_to_tell(const state_bytes& used) const {
  return used.total() >= own_bytes_ / k_budget_per_small_state ? own_bytes_.load() : 0;
}

// All subscriptions may read ahead at the same moment, and each holds up to twice this number.
// Together they then take a quarter of what the rest of the state leaves.
std::uint64_t memory_guard::read_ahead(const state_tables& state, std::uint64_t most) const {
  constexpr std::uint64_t k_least = 16;
  const state_bytes used = state.all.memory();
  const std::uint64_t room = bytes_above(budget_bytes(), used.lasting() - used[state_part::rows]);
  const std::uint64_t readers = std::max<std::uint64_t>(state.subscriptions.all().size(), 1);
  return std::min(most, std::max(room / 4 / readers / (2 * cost::k_range), k_least));
}

// An undo adds to the state, and must not push out the removals that it will need next. So it finds
// a quarter of the budget free, which stays open while more undos are likely. The ceiling does not
// count: a burst of requests must not make removals final.
std::uint64_t memory_guard::removals_room(const state_tables& state,
                                          const state_bytes& used) const {
  const std::uint64_t budget = shared_budget_bytes();
  std::uint64_t all_max = state.kept.has_undone() ? budget : budget / 4 * 3;
  if (!state.kept.holds().empty()) all_max = budget + proto::state_reserve_bytes(budget);
  return std::max(bytes_above(all_max, used.lasting()), budget / k_budget_per_removals);
}

std::optional<std::uint64_t> memory_guard::removals_max(const state_tables& state) const {
  const state_bytes used = state.all.memory();
  const std::uint64_t room = removals_room(state, used);
  const std::uint64_t bytes = used[state_part::removals];
  const std::uint64_t weight = state.kept.weight();
  if (bytes <= room || weight == 0 || state.rules() < proto::k_cluster_version_memory)
    return std::nullopt;
  has_shrunk_ = true;
  // Each end makes all members measure their files again, so it frees more than is needed.
  const std::uint64_t fewer = weight * (room - room / 16) / bytes;
  CAIRN_CHECK(fewer < weight, "no removal would end");
  return fewer;
}

bool memory_guard::fits_beside(const state_bytes& old, std::uint64_t file_bytes) const {
  constexpr std::uint64_t k_memory_per_file_byte = 8;
  const std::uint64_t budget = own_bytes_;
  return old.total() <= proto::state_reserve_bytes(budget) ||
         old.total() + k_memory_per_file_byte * file_bytes <= budget;
}

void memory_guard::release_free_memory() const {
  if (const auto release = release_.load()) release();
}

bool memory_guard::begin_group(const state_tables& state) {
  used_ = state.all.memory();
  return used_.total() >= budget_bytes() / k_budget_per_small_state;
}

std::optional<append_outcome> memory_guard::admit(const state_tables& state,
                                                  std::span<const proto::command> write) {
  const state_bytes more = growth_by(state, write);
  asked_ = {more.lasting(), more[state_part::removals]};
  if (asked_.removal_bytes > 0) {
    if (auto refused = refuse_removal(state, write[0])) return refused;
  }
  return refuse_growth(state, write[0], more);
}

std::optional<append_outcome> memory_guard::refuse_removal(const state_tables& state,
                                                           const proto::command& c) const {
  const std::uint64_t budget = shared_budget_bytes();
  const std::uint64_t least = budget / k_budget_per_removals;
  // Its own size does not count, so that any removal gets through in the end.
  const std::uint64_t bytes = used_[state_part::removals] + unapplied_.removal_bytes;
  // A merge of many streams holds only the removal of one at a time, and adds another for each.
  if (c.is<proto::op::merge>() && !state.kept.has_merges() && bytes > least &&
      used_.lasting() + bytes > budget - 2 * least)
    return refusal(largest_of(used_), "merges, which would make other removals final");
  if (bytes <= removals_room(state, used_) + least) return std::nullopt;
  return refusal(state_part::removals,
                 state.rules() >= proto::k_cluster_version_memory
                     ? "further removals"
                     : "further removals until undo_ms has passed, or the upgrade is finished");
}

std::optional<append_outcome> memory_guard::refuse_growth(const state_tables& state,
                                                          const proto::command& first,
                                                          const state_bytes& more) {
  using kind = write_purpose::kind;
  const std::uint64_t budget = budget_bytes();
  const std::uint64_t reserve = proto::state_reserve_bytes(budget);
  const std::uint64_t before = used_.lasting() + unapplied_.lasting_bytes;
  const std::uint64_t excess = bytes_above(before + asked_.lasting_bytes, budget);
  if (before <= budget + reserve / 2) stopped_.clear();
  if (excess == 0 || (asked_.lasting_bytes == 0 && stopped_.empty())) return std::nullopt;

  // Work that has begun can end, even if all else has used up the reserve: a refused result would
  // cost an attempt. It is the next jobs that wait, except those whose end frees memory.
  const auto [what, subscription, freed_bytes] = purpose_of(state, first);
  if (const auto stop = stopped_.find(subscription);
      stop != stopped_.end() && (what == kind::reads_ahead ||
                                 (what == kind::begins_jobs && (stop->second || freed_bytes == 0))))
    return refusal(largest_of(used_), "further jobs of this subscription, whose results add to it");
  if (asked_.lasting_bytes == 0) return std::nullopt;
  if (what == kind::ends_jobs && excess > reserve / 2)
    stopped_[subscription] |= asked_.lasting_bytes > freed_bytes;

  std::uint64_t excess_max = reserve;  // with its marks, the copy of a full state needs that
  if (what == kind::ends_jobs || what == kind::ends_copy) {
    excess_max = 2 * reserve;
  } else if (what != kind::begins_copy) {
    // Receipts get only half of the reserve. They are small and frequent, so they would take each
    // byte that becomes free, and no subscription could pull.
    if (more[state_part::keys] + more[state_part::producers] > 0) excess_max = reserve / 2;
    const state_bytes held = memory_of_sender(state, used_, first);
    for (const auto [added, own] : std::views::zip(more.parts, held.parts)) {
      if (added > 0 && own > budget / k_budget_per_small_holder) excess_max = 0;
    }
  }
  if (excess <= excess_max) return std::nullopt;
  return refusal(largest_of(used_), fmt::format("new {}", name_of_part(largest_of(more))));
}

append_outcome memory_guard::refusal(state_part cause, std::string_view refused) const {
  const std::uint64_t budget = budget_bytes();
  std::string parts = fmt::format("{} take {}", name_of_part(cause), used_[cause] / k_mib_bytes);
  std::string_view advice = advice_for(cause);
  if (const state_part next = largest_of(used_, cause); used_[next] > budget / 10) {
    parts += fmt::format(" and {} {}", name_of_part(next), used_[next] / k_mib_bytes);
    // Nobody should delete streams if waiting is enough.
    if (next == state_part::keys && cause != state_part::removals) advice = advice_for(next);
  }
  const bool is_own = budget != members_bytes_ || budget == own_bytes_;
  return {
      .code = errc::overloaded,
      .detail = fmt::format("{} {}: {} of the {} MiB that it has for the cluster's state, so the "
                            "cluster refuses {}. {}, or give all nodes more memory",
                            is_own ? "the leader's" : "a follower's", k_refusal, parts,
                            budget / k_mib_bytes, refused, advice)};
}

void memory_guard::count_admitted() {
  for (growth* const sum : {&admitted_, &unapplied_}) {
    sum->lasting_bytes += asked_.lasting_bytes;
    sum->removal_bytes += asked_.removal_bytes;
  }
  asked_ = {};
}

void memory_guard::follow_log(log_index last, log_index applied) {
  if (admitted_.lasting_bytes + admitted_.removal_bytes > 0)
    proposed_.emplace_back(last, std::exchange(admitted_, {}));
  // Another leader may have cut the log short.
  while (!proposed_.empty() && std::min(proposed_.front().first, last) <= applied) {
    unapplied_.lasting_bytes -= proposed_.front().second.lasting_bytes;
    unapplied_.removal_bytes -= proposed_.front().second.removal_bytes;
    proposed_.pop_front();
  }
  CAIRN_CHECK(!proposed_.empty() || unapplied_.lasting_bytes + unapplied_.removal_bytes == 0,
              "applied writes still count");
}

bool memory_guard::wants_entry(const state_tables& state, unix_ms log_ms) const {
  return state.identities.has_expired(log_ms) && state.all.memory().total() >= budget_bytes() / 2;
}

}  // namespace cairn::actors
