#include "apps/sim/run.hpp"

#include "apps/sim/draw.hpp"
#include "apps/sim/exclusions.hpp"
#include "apps/sim/faults/clock_faults.hpp"
#include "apps/sim/faults/flag_changes.hpp"
#include "apps/sim/faults/member_changes.hpp"
#include "apps/sim/faults/small_disks.hpp"
#include "apps/sim/scenario.hpp"
#include "apps/sim/workloads/kafka/coordinators.hpp"
#include "storage/base/amount.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"

#include <ranges>
#include <set>

namespace cairn::sim {
namespace {

constexpr std::uint64_t k_nodes_max = 7;
/// Keeps products of options far from an overflow.
constexpr std::uint64_t k_value_max = 10'000'000;

std::vector<std::string_view> words_of(std::string_view text) {
  std::vector<std::string_view> words;
  for (std::size_t at = 0; (at = text.find_first_not_of(" ,", at)) != std::string_view::npos;) {
    words.push_back(text.substr(at, text.find_first_of(" ,", at) - at));
    at += words.back().size();
  }
  return words;
}

/// The parameters that the changes give a number. The others make way for them.
using chosen_set = std::set<const option*>;

status change(swarm& s, const swarm& drawn, std::string_view word, chosen_set& chosen) {
  const std::string_view name = word.substr(0, word.find('='));
  const option* const named = drawn.find(name);
  if (named == nullptr) {
    const auto name_of = [](const swarm::setting& one) { return one.first->name; };
    return invalid("unknown parameter '{}'. These exist: {}", clean_text(name, 64),
                   fmt::join(drawn.settings() | std::views::transform(name_of), " "));
  }
  const auto value = name == word ? drawn[*named] : count_from_text(word.substr(name.size() + 1));
  if (!value) return invalid("'{}': expected a whole number", clean_text(word, 64));
  s.set(*named, *value);
  if (name != word) chosen.insert(named);
  return {};
}

status apply_exclusions(swarm& s, const chosen_set& chosen) {
  for (const exclusion& row : exclusions()) {
    for (const option* const first : row.if_any) {
      for (const option* const second : row.turn_off) {
        if (s[*first] == 0 || s[*second] == 0) continue;
        if (chosen.contains(first) && chosen.contains(second))
          return invalid("{} excludes {}: {}", first->name, second->name, row.reason);
        s.set(chosen.contains(second) ? *first : *second, 0);
      }
    }
  }
  return {};
}

std::uint64_t most_of(const swarm& s, const option& one) {
  if (&one == &opt::nodes) return k_nodes_max;
  if (&one == &opt::voters || &one == &opt::founders)
    return s[opt::nodes] - std::min(s[opt::standbys], s[opt::nodes] - 1);
  if (&one == &opt::standbys) return s[opt::nodes] - 1;
  if (&one == &opt::wrong_clocks || &one == &opt::small_disks) return (s[opt::voters] - 1) / 2;
  if (&one == &opt::without_kafka) return s[opt::voters] - 1;
  if (&one == &opt::old_version) return proto::k_cluster_version_max;
  if (one.name.ends_with("_percent")) return 100;
  return one.most != nullptr ? s[*one.most] : k_value_max;
}

status fit_ranges(swarm& s, const chosen_set& chosen) {
  if (!chosen.contains(&opt::standbys) && s[opt::voters] + s[opt::standbys] > s[opt::nodes])
    s.set(opt::standbys, 0);
  for (const auto& [one, value] : s.settings()) {
    const std::uint64_t most = most_of(s, *one);
    if (!chosen.contains(one)) s.set(*one, std::min(value, most));
    if (value < one->least || value > most)
      return invalid("{} is {}: expected {} to {}", one->name, value, one->least, most);
  }
  return {};
}

}  // namespace

std::string run_choice::command() const {
  std::string text = fmt::format("cairn sim --seed {}", seed);
  if (nodes != 0) text += fmt::format(" --nodes {}", nodes);
  if (!changes.empty()) text += fmt::format(" --set {}", fmt::join(words_of(changes), ","));
  return text;
}

std::string seed_result::failure_text() const {
  return fmt::format(
      "{0}\n\nParameters:\n{1}\n\nThe last events (time, who, what, numbers):\n{2}\n"
      "seed {3} violates a guarantee: {0}\nrepeat it: {4}\n",
      report.broken, config.text(), report.last_events, choice.seed, choice.command());
}

result<swarm> swarm_of(const run_choice& choice) {
  const swarm drawn = draw_swarm(choice.seed, choice.nodes);
  swarm s = drawn;
  chosen_set chosen;
  for (const std::string_view word : words_of(choice.changes)) {
    if (word != "calm") {
      if (const status changed = change(s, drawn, word, chosen); !changed) return changed.error();
      continue;
    }
    chosen.clear();
    for (const auto& [one, value] : drawn.settings())
      s.set(*one, one->default_value);
    if (choice.nodes == 0) continue;
    s.set(opt::nodes, choice.nodes);
    s.set(opt::voters, choice.nodes);
  }
  if (const status fits = apply_exclusions(s, chosen); !fits) return fits.error();
  if (const status fits = fit_ranges(s, chosen); !fits) return fits.error();
  return s;
}

result<seed_result> run_seed(const run_choice& choice) {
  const auto config = swarm_of(choice);
  if (!config) return config.error();
  scenario run(choice.seed, *config);
  run.run_to((*config)[opt::fault_ms] * k_ns_per_ms);
  run.finish();
  return seed_result{choice, *config, run.report()};
}

}  // namespace cairn::sim
