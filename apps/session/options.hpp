#pragma once
// Options with a fixed set of values.

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <map>
#include <string>
#include <type_traits>
#include <vector>

namespace cairn::cli {

/// Converts a word to its enum value. The error for an unknown word lists the valid ones. (CLI11's
/// CheckedTransformer cannot print enum classes.)
template <class Enum>
[[nodiscard]] CLI::Validator choice_of(std::map<std::string, Enum> values) {
  return CLI::Validator(
      [values = std::move(values)](std::string& word) -> std::string {
        const auto found = values.find(word);
        if (found != values.end()) {
          word = std::to_string(static_cast<std::underlying_type_t<Enum>>(found->second));
          return {};
        }
        std::string known;
        for (const auto& [name, value] : values)
          known += (known.empty() ? "" : ", ") + name;
        return fmt::format("'{}': expected one of {}", word, known);
      },
      "");
}

/// Adds --output, which is "json" or the initial value of `into`, and --json.
inline void add_output_option(CLI::App& command, std::string& into, const std::string& help = {}) {
  std::vector<std::string> forms{into};
  if (into != "json") forms.emplace_back("json");
  command
      .add_option("--output,-o", into,
                  help.empty() ? fmt::format("{}", fmt::join(forms, " or ")) : help)
      ->check(CLI::IsMember(forms))
      ->capture_default_str();
  command.add_flag_callback(
      "--json,-j", [&into] { into = "json"; }, "The same as -o json");
}

}  // namespace cairn::cli
