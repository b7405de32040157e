#include "apps/cairn/append/append_advice.hpp"

#include "apps/session/context.hpp"

#include <algorithm>
#include <cctype>
#include <fmt/format.h>

namespace cairn::cli {

namespace {

// A producer numbers its batches from the first line. So another first line needs a new epoch.
std::string command_from_line(const append_invocation& command, const append_settings& settings,
                              std::uint64_t line) {
  std::string text = "   ";
  for (const std::string& word : command.words)
    text += ' ' + quoted_for_shell(word);
  if (!settings.producer.empty()) {
    text += fmt::format(" --producer {} --epoch {}", quoted_for_shell(settings.producer),
                        settings.epoch + 1);
  }
  if (command.batch_records) text += fmt::format(" --batch-records {}", *command.batch_records);
  const bool like_option = command.file.starts_with('-') && command.file != "-";
  return fmt::format("{} --from-line {} {}\n", text, line,
                     quoted_for_shell((like_option ? "./" : "") + command.file));
}

}  // namespace

std::string append_advice(const append_invocation& command, const append_settings& settings,
                          const append_outcome& outcome) {
  CAIRN_CHECK(outcome.failure.has_value(), "advice after a success");
  const bool anything = outcome.stored_count + outcome.found_count + outcome.unknown_count > 0;
  const std::uint64_t line = outcome.next_line;
  std::string text;
  if (outcome.unknown_count > 0) {
    text = fmt::format("  Lines {} to {} may or may not be stored.\n", line,
                       outcome.line_after_unknown - 1);
  }
  text += anything ? fmt::format("  All lines before line {} are stored.", line)
                   : "  Nothing was stored.";
  if (outcome.lines_may_be_wrong && anything) {
    if (outcome.input_is_damaged)
      return text + " They may be wrong: compare them with an intact input.\n";
    text += " They may be wrong if the compressed data is damaged.\n ";
  }
  if (outcome.line_after_invalid) {
    return fmt::format(
        "{} To skip {} and continue:\n{}  If you correct it instead, start that command from line "
        "{}.\n",
        text, lines_text(line, *outcome.line_after_invalid),
        command_from_line(command, settings, *outcome.line_after_invalid), line);
  }
  if (outcome.failure->code == errc::too_large && !settings.producer.empty()) {
    append_invocation single = command;
    single.batch_records = 1;
    return text + " To store the lines before the record that is too large:\n" +
           command_from_line(single, settings, line);
  }
  if (!anything) return {};
  const errc code = outcome.failure->code;
  if (code == errc::key_reused || code == errc::expected_offset_missed) return text + "\n";
  if (outcome.input_is_damaged) {
    return text + " When you have an intact input, continue with\n" +
           command_from_line(command, settings, line);
  }
  if (code == errc::invalid_argument) return text + "\n";  // it would fail again
  if (settings.has_identity() || settings.skip_stored)
    return text + " Run the same command again to continue; nothing is stored twice.\n";
  if (outcome.unknown_count == 0)
    return text + " Continue with\n" + command_from_line(command, settings, line);
  if (command.own_producer.empty() || outcome.was_split)
    return text + " 'cairn tail' shows which of the others are stored.\n";
  return fmt::format(
      "{} To avoid duplicates, repeat the command\n  within 10 minutes with --producer {}\n", text,
      command.own_producer);
}

}  // namespace cairn::cli
