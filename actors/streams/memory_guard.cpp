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

state_part largest_lasting(state_bytes used) {
  used[state_part::removals] = 0;
  return static_cast<state_part>(std::ranges::max_element(used.parts) - used.parts.begin());
}

std::string_view advice_for(state_part part) {
  if (part == state_part::keys) return "They expire after 10 minutes. Wait, use a producer";
  if (part == state_part::producers)
    return "Idle producers need less memory after 10 minutes. Wait, use fewer producers";
  if (part == state_part::rows) return "Finish or skip their records";
  if (part == state_part::transactions) return "End the open ones";
  if (part == state_part::removals) return "Try again when the oldest have become final";
  return "Delete those that are not needed";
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

std::uint64_t memory_guard::budget_bytes() const {
  return std::min({own_bytes_.load(), members_bytes_.load(), ceiling_bytes_.load()});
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

// It ignores the ceiling: a burst of requests must not make removals final.
std::uint64_t memory_guard::removals_room(const state_bytes& used) const {
  const std::uint64_t budget = std::min(own_bytes_.load(), members_bytes_.load());
  return std::max(bytes_above(budget / 4 * 3, used.lasting()), budget / k_budget_per_removals);
}

std::optional<std::uint64_t> memory_guard::removals_max(const state_tables& state) const {
  const state_bytes used = state.all.memory();
  const std::uint64_t room = removals_room(used);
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
  // Its own size does not count, so that any removal gets through in the end.
  if (asked_.removal_bytes > 0 && used_[state_part::removals] + unapplied_.removal_bytes >
                                      removals_room(used_) + budget_bytes() / k_budget_per_removals)
    return refusal(state_part::removals);
  if (fits(state, write[0], more)) return std::nullopt;
  return refusal(largest_lasting(used_));
}

bool memory_guard::fits(const state_tables& state, const proto::command& first,
                        const state_bytes& more) {
  using kind = write_purpose::kind;
  const std::uint64_t budget = budget_bytes();
  const std::uint64_t reserve = proto::state_reserve_bytes(budget);
  const std::uint64_t excess =
      bytes_above(used_.lasting() + unapplied_.lasting_bytes + asked_.lasting_bytes, budget);
  if (excess == 0 || used_.lasting() + unapplied_.lasting_bytes <= budget + reserve / 4)
    stopped_.clear();
  if (excess == 0 || (asked_.lasting_bytes == 0 && stopped_.empty())) return true;

  // Work that has begun can end, even if all else has used up the reserve. If its results keep
  // growing the state, it is the next jobs that wait: a refused result would cost an attempt.
  const auto [what, subscription] = purpose_of(state, first);
  if (what == kind::begins_jobs && stopped_.contains(subscription)) return false;
  if (asked_.lasting_bytes == 0) return true;
  if (what == kind::ends_jobs && excess > reserve / 2) stopped_.insert(subscription);
  if (what == kind::ends_jobs || what == kind::ends_copy) return excess <= 2 * reserve;
  // With its marks, the copy of a full state is larger than the budget.
  if (what == kind::begins_copy) return excess <= reserve;

  const state_bytes held = memory_of_sender(state, used_, first);
  for (const auto [added, own] : std::views::zip(more.parts, held.parts)) {
    if (added > 0 && own > budget / k_budget_per_small_holder) return false;
  }
  // Receipts get only half of the reserve. They are small and frequent, so they would take each
  // byte that becomes free, and no subscription could pull.
  const bool adds_receipts = more[state_part::keys] + more[state_part::producers] > 0;
  return excess <= reserve / (adds_receipts ? 2 : 1);
}

append_outcome memory_guard::refusal(state_part largest) const {
  const std::uint64_t budget = budget_bytes();
  return {.code = errc::overloaded,
          .detail = fmt::format(
              "{} {}: {} take {} of the {} MiB that it has for the cluster's "
              "state. {}, or give all nodes more memory",
              budget == members_bytes_ && budget != own_bytes_ ? "a follower's" : "the leader's",
              k_refusal, k_state_part_names.at(std::to_underlying(largest)),
              used_[largest] / k_mib_bytes, budget / k_mib_bytes, advice_for(largest))};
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
