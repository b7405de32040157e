#pragma once
// Options that the commands of this folder share.

#include "apps/session/numbers.hpp"
#include "apps/session/options.hpp"
#include "apps/session/stream_choice.hpp"
#include "proto/topics.hpp"
#include "storage/base/amount.hpp"
#include "storage/base/topic.hpp"

#include <CLI/CLI.hpp>
#include <cstdint>
#include <fmt/format.h>
#include <optional>
#include <string>

namespace cairn::cli {

/// An option that takes milliseconds, or a time such as 30s. `into` must outlive the parser.
inline CLI::Option* add_time_option(CLI::App& command, const std::string& flag,
                                    std::optional<std::uint64_t>& into, const std::string& help) {
  const auto take = [&into, flag](const std::string& word) {
    warn_of_missing_unit(flag, word);
    into = milliseconds_from_text(word);
  };
  const auto check = [](const std::string& word) {
    if (milliseconds_from_text(word)) return std::string();
    return fmt::format("'{}': expected milliseconds, or a time such as 30s, 5m, 12h or 7d", word);
  };
  return command.add_option_function<std::string>(flag, take, help)
      ->check(check)
      ->option_text("TIME");
}

/// An option for which "" is a value. CLI11 would leave the optional empty.
inline CLI::Option* add_text_option(CLI::App& command, const std::string& flag,
                                    std::optional<std::string>& into, const std::string& help) {
  return command.add_option_function<std::string>(
      flag, [&into](const std::string& word) { into = word; }, help);
}

inline void add_subscription_operand(CLI::App& command, std::string& into) {
  command.add_option("NAME", into, "The subscription")
      ->required()
      ->check([](const std::string& word) { return word.empty() ? "the name is empty" : ""; });
}

}  // namespace cairn::cli
