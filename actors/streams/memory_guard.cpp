#include "actors/streams/memory_guard.hpp"

#include "actors/state/rules/memory_rules.hpp"

namespace cairn::actors {
namespace {

/// A reserve beyond the budget is for senders that hold little of what they add. So a flood of keys
/// stops neither a new stream, nor the keys of another subject.
constexpr std::uint64_t k_budget_per_reserve = 8;
constexpr std::uint64_t k_budget_per_small_holder = 32;

append_outcome memory_is_full(const state_bytes& used, std::uint64_t budget_bytes) {
  const auto largest =
      static_cast<std::size_t>(std::ranges::max_element(used.parts) - used.parts.begin());
  const auto part = static_cast<state_part>(largest);
  std::string_view advice = "Delete those that are not needed";
  if (part == state_part::keys) advice = "They expire after 10 minutes. Wait, use a producer";
  if (part == state_part::producers)
    advice = "Idle producers need less memory after 10 minutes. Wait, use fewer producers";
  if (part == state_part::rows) advice = "Finish or skip their records";
  if (part == state_part::transactions) advice = "End the open ones";
  return {.code = errc::overloaded,
          .detail = fmt::format("{}: {} take {} of the {} MiB that it has for the cluster's state. "
                                "{}, or give all nodes more memory",
                                memory_guard::k_refusal, k_state_part_names.at(largest),
                                used.parts.at(largest) / k_mib_bytes, budget_bytes / k_mib_bytes,
                                advice)};
}

}  // namespace

bool memory_guard::is_watching(const state_tables& state) const {
  return memory_of(state).total() >= budget_bytes() / 4;
}

std::optional<append_outcome> memory_guard::admit(const state_tables& state,
                                                  std::span<const proto::command> write) {
  state_bytes more = growth_by(state, write);
  asked_bytes_ = more.total();
  if (asked_bytes_ == 0) return std::nullopt;
  const state_bytes used = memory_of(state);
  const std::uint64_t budget = budget_bytes();
  if (const std::uint64_t after = used.total() + unapplied_bytes_ + asked_bytes_; after > budget) {
    const state_bytes held = memory_of_sender(state, write[0]);
    // Receipts get only half of the reserve. They are small and frequent, so they would take each
    // byte that becomes free, and no subscription could pull.
    const bool adds_receipts = more[state_part::keys] + more[state_part::producers] > 0;
    bool fits = after <= budget + budget / k_budget_per_reserve / (adds_receipts ? 2 : 1);
    for (std::size_t i = 0; i < more.parts.size(); ++i) {
      if (more.parts.at(i) > 0 && held.parts.at(i) > budget / k_budget_per_small_holder)
        fits = false;
    }
    if (!fits) return memory_is_full(used, budget);
  }
  return std::nullopt;
}

void memory_guard::count_admitted() {
  admitted_bytes_ += asked_bytes_;
  unapplied_bytes_ += std::exchange(asked_bytes_, 0);
}

void memory_guard::follow_log(log_index last, log_index applied) {
  if (admitted_bytes_ > 0) proposed_.emplace_back(last, std::exchange(admitted_bytes_, 0));
  // Another leader may have cut the log short.
  while (!proposed_.empty() && std::min(proposed_.front().first, last) <= applied) {
    unapplied_bytes_ -= proposed_.front().second;
    proposed_.pop_front();
  }
  CAIRN_CHECK(!proposed_.empty() || unapplied_bytes_ == 0, "applied writes still count");
}

bool memory_guard::wants_entry(const state_tables& state, unix_ms log_ms) const {
  return state.identities.has_expired(log_ms) && memory_of(state).total() >= budget_bytes() / 2;
}

}  // namespace cairn::actors
