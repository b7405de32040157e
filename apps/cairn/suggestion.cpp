#include "apps/cairn/suggestion.hpp"

#include "net/text/spelling.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <utility>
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

/// A row applies where its command exists.
constexpr auto k_words_of_other_tools =
    std::to_array<std::pair<std::string_view, std::string_view>>({
        {"topics", "streams list"},
        {"consumer-groups", "groups"},
        {"produce", "append"},
        {"consume", "read"},
        {"ls", "list"},
        {"list", "members"},
        {"status", "members"},
        {"rm", "delete"},
        {"remove", "delete"},
        {"delete", "reset"},
        {"unset", "reset"},
        {"get", "describe"},
        {"show", "describe"},
        {"show", "list"},
        {"info", "describe"},
        {"configure", "set"},
        {"alter", "set"},
        {"update", "set"},
        {"reset", "seek"},
        {"seek", "reset"},
        {"reset-offsets", "reset"},
        {"truncate", "trim"},
    });

constexpr std::size_t k_unlike = 6;

/// Lower is nearer: the same, a slip, the start or end of the name, two slips, the same first word.
std::size_t option_distance(std::string_view word, std::string_view name) {
  const std::size_t slips = net::spelling_distance(word, name);
  if (slips < 2) return slips;
  if (word.size() < 3) return k_unlike;
  if (name.starts_with(word) || name.ends_with(word)) return 2;
  if (slips == 2) return 3;
  if (word == "format" && name == "output") return 4;
  return word.substr(0, word.find_first_of("-_")) == name.substr(0, name.find('-')) ? 5 : k_unlike;
}

}  // namespace

std::string similar_command(const CLI::App& root, const std::string& word) {
  for (const auto& [other, ours] : k_words_of_other_tools) {
    const auto first = ours.substr(0, ours.find(' '));
    const auto is_first = [first](const CLI::App* one) { return one->get_name() == first; };
    if (other == word && std::ranges::any_of(below(root), is_first)) return std::string(ours);
  }
  // Short words are similar to everything.
  candidate best{{}, word.size() < 4 ? std::size_t{2} : std::size_t{3}};
  search(root, "", word, best);
  return best.command;
}

std::vector<std::string> similar_options(const CLI::App& root, const std::string& word) {
  const std::string bare = word.substr(std::min(word.find_first_not_of('-'), word.size()));
  std::vector<std::string> best;
  std::size_t least = k_unlike - 1;
  for (const CLI::App* at = &root; at != nullptr;) {
    for (const CLI::Option* option : at->get_options()) {
      if (option->check_name(word)) return {word};
      for (const std::string& name : option->get_lnames()) {
        const std::size_t distance = option_distance(bare, name);
        if (distance > least || option->get_group().empty()) continue;
        if (std::exchange(least, distance) > distance) best.clear();
        if (std::ranges::count(best, "--" + name) == 0) best.push_back("--" + name);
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
