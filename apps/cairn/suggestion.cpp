#include "apps/cairn/suggestion.hpp"

#include "net/text/spelling.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <vector>

namespace cairn::cli {

namespace {

std::vector<const CLI::App*> below(const CLI::App& group) {
  return group.get_subcommands(
      [](const CLI::App* one) { return !one->get_name().empty() && !one->get_group().empty(); });
}

struct candidate {
  std::string command;
  std::size_t distance = 0;
};

void search(const CLI::App& group, const std::string& path, const std::string& word,
            candidate& best) {
  for (const CLI::App* one : below(group)) {
    const std::string command = path + one->get_name();
    const std::size_t far = net::spelling_distance(word, one->get_name());
    if (far < best.distance) best = {command, far};
    search(*one, command + " ", word, best);
  }
}

}  // namespace

std::string similar_command(const CLI::App& root, const std::string& word) {
  // Short words are similar to everything.
  candidate best{{}, word.size() < 4 ? std::size_t{2} : std::size_t{3}};
  search(root, "", word, best);
  return best.command;
}

std::string similar_option(const CLI::App& root, const std::string& word) {
  std::string best;
  std::size_t least = 3;
  for (const CLI::App* at = &root; at != nullptr;) {
    for (const CLI::Option* option : at->get_options()) {
      for (const std::string& name : option->get_lnames()) {
        const std::size_t distance = net::spelling_distance(word, "--" + name);
        if (distance >= least || (distance > 0 && option->get_group().empty())) continue;
        least = distance;
        best = "--" + name;
      }
    }
    const auto given = at->get_subcommands();
    at = given.empty() ? nullptr : given.front();
  }
  return best;
}

std::string command_names(const CLI::App& group) {
  std::string out;
  for (const CLI::App* one : below(group)) {
    if (!out.empty()) out += ", ";
    out += one->get_name();
  }
  return out;
}

}  // namespace cairn::cli
