// cairn work: its options.
#include "apps/cairn/commands.hpp"
#include "apps/cairn/consumers/flags.hpp"
#include "apps/cairn/consumers/worker.hpp"
#include "apps/session/numbers.hpp"

#include <algorithm>

namespace cairn::cli {

namespace {

status run_work(work_options options, const std::vector<std::string>& words,
                command_session& session) {
  constexpr std::uint64_t k_max_time_ms_max = std::uint64_t{365} * 86'400'000;
  // CLI11 splits a word such as "[1,2]" into a list, so the command is taken as it was typed.
  auto first = std::ranges::find(words, "--");
  if (first == words.end() || ++first == words.end() || *first != options.command.front()) {
    return session.usage(
        "put the command after --: cairn work NAME [OPTION...] -- COMMAND [ARG...]");
  }
  options.command.assign(first, words.end());
  if (options.max_time_ms == 0U || options.max_time_ms > k_max_time_ms_max)
    return session.usage("--max-time: expected a time from 1ms to 365d");
  return run_worker(options, session);
}

}  // namespace

void add_work_command(CLI::App& app, command_session& session, std::vector<std::string> words) {
  auto options = std::make_shared<work_options>();
  auto* command = app.add_subcommand("work", "Run a command for each record of a subscription");
  add_subscription_operand(*command, options->subscription);
  command
      ->add_option("COMMAND", options->command,
                   "The program and its arguments, after --. No shell is used")
      ->required();
  command->add_option("--jobs,-j", options->jobs, "Run up to this many commands at a time")
      ->transform(whole_number(1, k_jobs_max))
      ->capture_default_str();
  command->add_option("--count,-n", options->count, "Exit after this many runs of the command")
      ->transform(whole_number(1))
      ->option_text("COUNT");
  command->add_flag(
      "--until-empty", options->until_empty,
      "Exit when every record is finished, or waits for 'cairn subscriptions resume'");
  add_time_option(*command, "--max-time", options->max_time_ms,
                  "Stop a command after this long, and count that as a failure");
  command
      ->add_option("--format", options->format,
                   "The command's input. text: the value, without quotes if it is a string. raw: "
                   "strings and text stay JSON. ndjson: the record object, with key and headers")
      ->transform(choice_of<job_format>(
          {{"raw", job_format::raw}, {"text", job_format::text}, {"ndjson", job_format::ndjson}}))
      ->option_text("text|raw|ndjson [text]");
  command->add_option("--worker", options->worker, "The name to show with leases [HOST:PID]");
  command->footer(
      "The command gets the record on its standard input, and the variables CAIRN_WORK_STREAM,\n"
      "CAIRN_WORK_OFFSET, CAIRN_WORK_ATTEMPT, CAIRN_WORK_KEY and others. Exit status 0 acks the\n"
      "record; any other retries it. After SIGINT or SIGTERM, running commands finish. A second\n"
      "signal stops them.\n\n"
      "Exit codes: 0 ended as asked, even if commands failed; 1 the command cannot start, or a "
      "node\n"
      "refuses; 2 wrong usage; 3 no node reachable at the start; 4 an ack was not confirmed;\n"
      "130 commands were stopped.\n\n"
      "Examples:\n"
      "  cairn work mailer --jobs 4 -- ./send-mail\n"
      "  cairn work mailer --until-empty -- sh -c 'echo \"$CAIRN_WORK_STREAM: $(cat)\"'\n");
  command->callback(session.callback([options, words = std::move(words), &session] {
    return run_work(*options, words, session);
  }));
}

}  // namespace cairn::cli
