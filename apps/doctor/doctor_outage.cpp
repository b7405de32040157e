// Reports each cause of an outage once, because a list of its consequences hides what to do.
#include "apps/doctor/doctor.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <ranges>

namespace cairn::console {
namespace {

void sum_up_absence(const std::string& id, bool has_leader, std::vector<finding>& all) {
  const auto is_absence = [&](const finding& one) {
    return one.text.starts_with(id + " is unreachable: ");
  };
  // The leader's view says the most. Without a leader, the topic `nodes` does.
  const auto best = std::ranges::find_if(
      all, [&](const finding& one) { return is_absence(one) && one.topic != k_topic_leader; });
  if (best == all.end()) return;
  finding kept = *best;
  kept.topic = k_topic_nodes;
  // Without a leader, that runbook's way to replace a disk does not work.
  if (has_leader) kept.advice += " See " + manual_page("docs/runbooks/node_down.md") + '.';
  std::erase_if(all, [&](const finding& one) {
    return is_absence(one) || one.text.starts_with(id + " is still unreachable: ") ||
           one.text.starts_with("Cannot check " + id + ": ");
  });
  // Causes come before what follows from them.
  all.insert(
      std::ranges::find_if(all, [](const finding& one) { return one.topic != k_topic_leader; }),
      std::move(kept));
}

bool follows_from_no_leader(const finding& one) {
  return one.text.starts_with("No leader answers: ") ||
         one.text.contains(" refuses appends: no leader is known");
}

}  // namespace

bool is_about_no_leader(const finding& one) {
  return one.topic == k_topic_leader && one.how == weight::bad;
}

void sum_up_outage(const std::vector<cli::listed_member>& members, std::vector<finding>& all) {
  const auto no_leader = std::ranges::find_if(all, is_about_no_leader);
  const bool has_leader = no_leader == all.end();
  if (!has_leader) {
    // That runbook needs a voter. The index also has the ways from a standby or a backup.
    const bool has_voter = !no_leader->text.contains("none of them answers");
    no_leader->advice += fmt::format(
        " If a majority is lost permanently, see {}.",
        manual_page(has_voter ? "docs/runbooks/majority_lost.md" : "docs/runbooks/README.md"));
    std::erase_if(all, follows_from_no_leader);
  }
  for (const auto& member : members | std::views::reverse)
    sum_up_absence(member.id, has_leader, all);
}

}  // namespace cairn::console
