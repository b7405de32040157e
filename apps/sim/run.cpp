#include "apps/sim/run.hpp"

#include "apps/sim/draw.hpp"
#include "apps/sim/faults/flag_changes.hpp"
#include "apps/sim/faults/member_changes.hpp"
#include "apps/sim/scenario.hpp"
#include "storage/base/amount.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"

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

status change(swarm& s, const swarm& drawn, std::string_view word) {
  if (word == "calm") {
    for (const auto& [one, value] : drawn.settings())
      s.set(*one, one->usual);
    return {};
  }
  const std::string_view name = word.substr(0, word.find('='));
  const option* const named = drawn.find(name);
  if (named == nullptr) return invalid("there is no parameter '{}'", clean_text(name, 64));
  const auto value = name == word ? drawn[*named] : count_from_text(word.substr(name.size() + 1));
  if (!value) return invalid("'{}': expected a whole number", clean_text(word, 64));
  s.set(*named, *value);
  return {};
}

status check_ranges(const swarm& s) {
  for (const auto& [one, value] : s.settings()) {
    std::uint64_t most = one->most != nullptr ? s[*one->most] : k_value_max;
    if (one == &opt::nodes) most = k_nodes_max;
    if (one == &opt::old_version) most = proto::k_cluster_version_max;
    if (one->name.ends_with("_percent")) most = 100;
    if (value < one->least || value > most)
      return invalid("{} is {}: expected {} to {}", one->name, value, one->least, most);
  }
  if (std::max(s[opt::voters], s[opt::founders]) + s[opt::standbys] > s[opt::nodes])
    return invalid("voters and standbys are more than the {} nodes", s[opt::nodes]);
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
  for (const std::string_view word : words_of(choice.changes)) {
    if (const status changed = change(s, drawn, word); !changed) return changed.error();
  }
  if (const status fits = check_ranges(s); !fits) return fits.error();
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
