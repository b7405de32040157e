#include "apps/cairn/commands.hpp"
#include "apps/cairn/inspect/replay_printer.hpp"
#include "apps/session/numbers.hpp"
#include "storage/base/check_hook.hpp"

#include <cstdio>
#include <filesystem>
#include <fmt/format.h>
#include <fstream>
#include <optional>
#include <sstream>
#include <unistd.h>

namespace cairn::cli {

namespace {

struct replay_options {
  std::string file;
  std::string show = "all";
  std::uint64_t from = 1;
  std::uint64_t until = ~std::uint64_t{0};
  bool wait = false;
};

// For tell_failed_check(), which gets no context.
std::uint64_t step_in_flight = 0;
output* output_in_flight = nullptr;

// If a failed check stopped the recorded node, it fails in the replay too.
void tell_failed_check(std::string_view) {
  if (output_in_flight != nullptr) output_in_flight->flush();
  fmt::print(stderr, "cairn: a check failed in step {}, as it did on the recorded node\n",
             step_in_flight);
  std::fflush(stderr);
  ::_exit(exit_failed);
}

std::optional<std::string> read_file(const std::string& path) {
  std::error_code failed;
  if (std::filesystem::file_size(path, failed) == 0 && !failed) return std::string();
  std::ifstream file(path, std::ios::binary);
  std::ostringstream text;
  // Opening a directory succeeds, but reading it does not.
  if (!file || !(text << file.rdbuf())) return std::nullopt;
  return std::move(text).str();
}

// @returns false: the user wants to quit.
bool wait_for_enter() {
  fmt::print(stderr, "Enter: next step, q: quit ");
  std::fflush(stderr);
  bool quits = false;
  for (char c = 0; !interrupted();) {
    const ssize_t got = ::read(STDIN_FILENO, &c, 1);
    if (got <= 0) return false;
    if (c == 'q' || c == 'Q') quits = true;
    if (c == '\n') return !quits;
  }
  return false;
}

replay_show shown(const std::string& name) {
  if (name == "changes") return replay_show::changes;
  return name == "elections" ? replay_show::elections : replay_show::all;
}

status run_replay(const replay_options& options, command_session& session) {
  if (options.wait && ::isatty(STDIN_FILENO) != 1)
    return session.usage("--step requires a terminal on standard input");
  if (options.from > options.until) {
    return session.usage(fmt::format("--from {} is greater than --until {}",
                                     count_text(options.from), count_text(options.until)));
  }
  const auto bytes = read_file(options.file);
  if (!bytes) return session.fail(fmt::format("cannot read {}", options.file));
  const auto dump = actors::decode_dump(as_byte_span(*bytes));
  if (!dump) return session.fail(fmt::format("{}: {}", options.file, dump.error().detail));
  output out;
  output_in_flight = &out;
  set_check_hook(tell_failed_check);
  actors::replay run(*dump);
  replay_printer printer(*dump, shown(options.show), session.options.json, out);
  printer.head(run);
  std::string mismatch;
  std::uint64_t done = 0;
  bool unfinished = false;
  std::optional<std::int64_t> first_us;
  std::int64_t last_us = 0;
  while (mismatch.empty() && run.next() != nullptr && !interrupted()) {
    step_in_flight = run.next_number();
    if (step_in_flight > options.until) break;
    const actors::replay_step step = run.step();
    mismatch = step.mismatch;
    unfinished = step.unfinished;
    ++done;
    if (step.number < options.from && mismatch.empty()) {
      printer.pass(step, run);
      continue;
    }
    if (!first_us) first_us = step.unix_us;
    last_us = step.unix_us;
    if (!printer.step(step, run) || !options.wait) continue;
    out.flush();
    if (!wait_for_enter()) break;
  }
  if (!printer.has_shown() && !interrupted()) {
    printer.nothing_shown(run.step_count(), first_us, last_us);
  }
  printer.end(done, mismatch, unfinished);
  out.flush();
  set_check_hook(nullptr);
  output_in_flight = nullptr;
  if (interrupted()) return session.end_with(exit_interrupted);
  if (mismatch.empty()) return {};
  return session.fail(fmt::format("{}: the replay differs from the recording in step {}: {}",
                                  options.file, step_in_flight, mismatch));
}

}  // namespace

void add_replay_command(CLI::App& app, command_session& session) {
  auto options = std::make_shared<replay_options>();
  auto* command = app.add_subcommand(
      "replay", "Replay a flight recording: what a node's Raft core did, and why");
  command->add_option("FILE", options->file, "A file from 'cairn recorder save'")->required();
  command
      ->add_option("--show", options->show,
                   "all: every step; changes: steps that changed something; elections: steps about "
                   "leadership")
      ->check(CLI::IsMember({"all", "changes", "elections"}))
      ->capture_default_str();
  command->add_option("--from", options->from, "First step to show")->transform(whole_number(1));
  command->add_option("--until", options->until, "Last step to show")->transform(whole_number(1));
  command->add_flag("--step", options->wait, "Wait for Enter after each step");
  add_output_option(*command, session, "text", "text, or json (one object per step)");
  command->footer(
      "Runs the Raft core with the recorded inputs, without contacting a node. '=>' lines say\n"
      "what changed and why, '->' lines show the core's outputs. The command reports the first\n"
      "step whose outputs differ from the recording.\n\n"
      "Exit codes: 0 identical outputs; 1 different outputs or damaged FILE; 2 wrong usage;\n"
      "130 interrupted.\n\n"
      "Examples:\n"
      "  cairn recorder save n2.dump && cairn replay n2.dump --show elections\n"
      "  cairn replay n2.dump --from 1041 --until 1060\n");
  command->callback(session.callback(run_replay, options));
}

}  // namespace cairn::cli
