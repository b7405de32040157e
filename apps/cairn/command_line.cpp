#include "apps/cairn/command_line.hpp"

#include "apps/cairn/commands.hpp"
#include "apps/cairn/suggestion.hpp"
#include "apps/config/variables.hpp"
#include "apps/config/version.hpp"
#include "apps/session/numbers.hpp"
#include "apps/session/screen.hpp"

#include <algorithm>
#include <cstdlib>
#include <fcntl.h>
#include <fmt/format.h>
#include <memory>
#include <string>
#include <string_view>
#include <unistd.h>
#include <vector>

namespace cairn::cli {
namespace {

/// Wraps long descriptions, which CLI11 does not do.
class wrapping_formatter : public CLI::Formatter {
public:
  std::string make_option_desc(const CLI::Option* option) const override {
    constexpr std::size_t k_columns = 68;  // after 30 columns for the option's name
    return cairn::console::wrapped(CLI::Formatter::make_option_desc(option), k_columns, 0);
  }

  /// Scripts read the commands from "Subcommands:" to the next empty line, so groups get none.
  std::string make_subcommands(const CLI::App* app, CLI::AppFormatMode mode) const override {
    std::string text = CLI::Formatter::make_subcommands(app, mode);
    if (app->get_parent() != nullptr) return text;
    for (auto at = text.find("\n\n"); at != std::string::npos; at = text.find("\n\n", at))
      text.erase(at, 1);
    return "\nSubcommands:" + text;
  }
};

/// Other tools use --key for a record's key, and without TLS nothing would open the file.
void warn_of_stray_key(const CLI::App& app, const cairn::net::client_credentials& who) {
  if (who.key_file.empty() || (!who.cert_file.empty() && ::access(who.key_file.c_str(), F_OK) == 0))
    return;
  if (app.got_subcommand("certs")) return;  // it may be about to create the file in CAIRN_KEY
  print_warning(
      "--key names the file with the TLS key of --cert, not a record's key{}",
      app.got_subcommand("append") ? "; for that use --record-key KEY or --key-field FIELD" : "");
}

void add_global_options(CLI::App& app, global_options& options) {
  app.add_option("--server,-s", options.servers,
                 "Nodes to use, tried in turn: URL[,URL] (default: this machine, ports 8080 to "
                 "8083)")
      ->envname("CAIRN_SERVER");
  auto& who = options.credentials;
  const auto add_file = [&](const char* flag, const char* variable, std::string& into,
                            const char* help) {
    app.add_option(flag, into, help)->envname(variable)->type_name("FILE");
  };
  add_file(
      "--ca", "CAIRN_CA", who.ca_file,
      "Trust nodes signed by this CA. With --ca, --cert or a token, addresses without a scheme "
      "mean HTTPS");
  add_file("--cert", "CAIRN_CERT", who.cert_file, "Your client certificate");
  add_file("--key", "CAIRN_KEY", who.key_file, "The key of --cert");
  add_file("--token-file", "CAIRN_TOKEN_FILE", who.token_file,
           "Send the bearer token in this file, instead of the one in CAIRN_TOKEN");
  // Not a flag, because other users can see flags in the list of processes.
  if (const char* token = std::getenv("CAIRN_TOKEN")) who.token = token;
  app.add_option("--timeout", options.timeout_s,
                 "Seconds without progress before giving up, or a time such as 500ms or 2m")
      ->check(decimal_number(0.001, 86'400.0))
      ->transform(in_seconds("--timeout"))
      ->capture_default_str();
  app.add_option("--retry", options.retry_s,
                 "Keep trying for this many seconds if nodes are unreachable or busy; append and "
                 "bench always try the other nodes for 20 s. Without --retry, read and tail try to "
                 "reconnect for 20 s if they lose the connection")
      ->check(decimal_number(0.0, 86'400.0))
      ->transform(in_seconds("--retry"))
      ->capture_default_str();
  app.add_flag("--quiet,-q", options.quiet, "Print no progress bar and no summary");
  app.parse_complete_callback([&app, &who] { warn_of_stray_key(app, who); });
}

/// "unknown command 'apend': did you mean 'cairn append'?"
void say_unknown(const CLI::App& root, const std::string& word) {
  const bool status = word == "status" || word == "explain";
  const auto meant = status ? "console -c explain" : similar_command(root, word);
  print_error(fmt::format(
      "unknown command '{}': {}", word,
      meant.empty() ? "see cairn --help" : fmt::format("did you mean 'cairn {}'?", meant)));
}

// Translates `cairn help COMMAND` to `cairn COMMAND --help`. Empty: unknown command.
std::vector<std::string> words_of_help(const CLI::App& root, int argc, char** argv) {
  std::vector<std::string> words;
  const CLI::App* at = &root;
  for (int i = 2; i < argc; ++i) {
    const std::string word = argv[i];
    if (word.starts_with('-')) continue;
    words.push_back(word);
    const auto below =
        at->get_subcommands([&](const CLI::App* one) { return one->check_name(word); });
    if (below.empty()) {
      say_unknown(root, word);
      return {};
    }
    at = below.front();
  }
  words.emplace_back("--help");
  return words;
}

/// False: `word` is an option of this command, and in its place.
bool told_of_option(const CLI::App& app, const std::string& word) {
  const auto meant = similar_options(app, word);
  const bool exists = meant == std::vector{word};
  if (exists && std::ranges::count(app.remaining(), word) == 0) return false;
  std::string advice =
      meant.empty() ? "see --help" : fmt::format("did you mean '{}'?", fmt::join(meant, "' or '"));
  if (word == "-o" || word == "--output" || word == "--json")
    advice = "this command prints no data";
  if (exists) advice = "put it after the command";
  print_error(fmt::format("unknown option '{}': {}", word, advice));
  return true;
}

void say_missing_subcommand(const CLI::App& group, const std::string& word) {
  const std::string& name = group.get_name();
  std::string text = fmt::format("'cairn {}' needs one of: {}", name, command_names(group));
  const bool takes_back = word == "revoke" || word == "delete" || word == "remove";
  if (takes_back && name == "tokens") {
    text += "; did you mean 'cairn tokens revoke'?";
  } else if (takes_back && name == "certs") {
    text =
        "a certificate cannot be revoked: deny its name all actions with 'cairn auth deny', remove "
        "it from the policy file of every node, and issue the next one under another name";
  } else if (const std::string meant = similar_command(group, word); !meant.empty()) {
    text += fmt::format("; did you mean 'cairn {} {}'?", name, meant);
  }
  print_error(text);
}

/// For a word too many after a command that has --stream.
std::string advice_for_argument(const CLI::App& command, const std::string& word) {
  if (const CLI::Option* first = command.get_option_no_throw("STREAM");
      first != nullptr && !first->results().empty()) {
    return first->results().front().starts_with('-')
               ? "for a number of records use -n"
               : "give one stream at a time; for several, use --prefix or --topic";
  }
  const CLI::Option* file = command.get_option_no_throw("FILE");
  if (file == nullptr || file->results().empty())
    return fmt::format("did you mean 'cairn {} --stream {}'?", command.get_name(), word);
  const auto is_input = [](const std::string& name) {
    return name == "-" || ::access(name.c_str(), F_OK) == 0;
  };
  const std::string& first = file->results().front();
  const bool file_is_first = is_input(first);
  if (file_is_first == is_input(word))
    return "give one file at a time, or records on standard input; name the stream with --stream";
  return fmt::format("did you mean 'cairn {} --stream {} {}'?", command.get_name(),
                     file_is_first ? word : first, file_is_first ? first : word);
}

/// Prints a better message than CLI11's, if there is one.
bool told_better(const CLI::App& app, const CLI::ParseError& problem) {
  if (problem.get_exit_code() == 0) return false;
  const auto commands = app.get_subcommands();
  const auto rest = app.remaining(true);
  if (std::ranges::any_of(
          rest, [](const auto& w) { return w == "--token" || w.starts_with("--token="); })) {
    print_error("use --token-file FILE or CAIRN_TOKEN: other users could see --token");
    return true;
  }
  if (!rest.empty() && rest.front().starts_with('-') &&
      rest.front().find_first_not_of("-0123456789") != std::string::npos &&
      told_of_option(app, rest.front().substr(0, rest.front().find('='))))
    return true;
  if (commands.empty()) {
    if (rest.empty()) {
      print_error(fmt::format("missing command: one of {}", command_names(app)));
    } else {
      say_unknown(app, rest.front());
    }
    return true;
  }
  const CLI::App& command = *commands.front();
  const bool has_stray_word = !rest.empty() && !rest.front().starts_with('-') &&
                              !command_names(command).empty() && command.get_name() != "backup";
  if ((command.get_require_subcommand_min() > 0 || has_stray_word) &&
      command.get_subcommands().empty()) {
    say_missing_subcommand(command, rest.empty() ? "" : rest.front());
    return true;
  }
  if (rest.empty() || rest.front().starts_with('-')) return false;
  const auto line = fmt::format("{}", fmt::join(rest, " "));
  if (command.get_name() == "console") {
    print_error(fmt::format("pass console commands with -c: cairn console -c {}",
                            rest.size() == 1 ? line : "'" + line + "'"));
    return true;
  }
  if (command.get_option_no_throw("--stream") != nullptr) {
    print_error(fmt::format("unexpected argument '{}': {}", rest.front(),
                            advice_for_argument(command, rest.front())));
    return true;
  }
  return false;
}

void add_all_commands(CLI::App& app, command_session& session, std::vector<std::string> words) {
  // The help shows the commands that were added since the last call under this heading.
  const auto group_as = [&app](const char* heading) {
    for (CLI::App* one : app.get_subcommands({})) {
      if (one->get_group() == app.get_group()) one->group(heading);
    }
  };
  add_append_command(app, session);
  add_read_command(app, session);
  add_tail_command(app, session);
  add_streams_command(app, session);
  group_as("Write and read records");
  add_subscriptions_command(app, session);
  add_work_command(app, session, std::move(words));
  add_groups_command(app, session);
  add_transactions_command(app, session);
  group_as("Process records");
  add_backup_commands(app, session);
  add_undo_command(app, session);
  add_history_command(app, session);
  add_kafka_command(app, session);
  group_as("Back up and recover");
  add_cluster_command(app, session);
  add_settings_command(app, session);
  add_quotas_command(app, session);
  add_usage_command(app, session);
  group_as("Run the cluster");
  add_security_commands(app, session);
  group_as("Control access");
  add_doctor_command(app, session);
  add_ready_command(app, session);
  add_console_command(app, session);
  add_log_level_command(app, session);
  add_verify_command(app, session);
  add_recorder_command(app, session);
  add_replay_command(app, session);
  group_as("Find problems");
  add_bench_command(app, session);
  add_sim_command(app, session);
  add_completion_command(app);
  group_as("Other tools");
  add_first_release_commands(app, session);
}

}  // namespace

int run_command_line(int argc, char** argv) {
  CLI::App app{"cairn: append to and read from the streams of a Cairn cluster", "cairn"};
  command_session session;
  app.require_subcommand(1);
  app.fallthrough();
  app.formatter(std::make_shared<wrapping_formatter>());
  app.set_version_flag("--version", fmt::format("cairn {}", cairn::apps::k_version),
                       "Print the version and exit");
  add_global_options(app, session.options);
  app.footer(std::string(k_exit_codes_help) +
             "\n\nExamples:\n"
             "  cairn append events.ndjson\n"
             "  cairn read --from 0 --limit 10\n"
             "  cairn tail -f\n"
             "  cairn help COMMAND\n");
  add_all_commands(app, session, {argv, argv + argc});
  // Called by shell completion. Not a CLI11 command, because any words may follow.
  if (argc > 1 && std::string_view(argv[1]) == "complete-words") {
    for (const std::string& word : completions(app, {argv + 2, argv + argc}))
      fmt::print("{}\n", word);
    return exit_ok;
  }
  // The next socket would take its number, and a cursor would move past records that nobody got.
  if (::fcntl(STDOUT_FILENO, F_GETFD) < 0 && ::open("/dev/full", O_WRONLY) != STDOUT_FILENO) {
    print_error("standard output is closed");
    return exit_failed;
  }
  for (const std::string& warning : cairn::apps::unknown_variables({}, true))
    print_warning("{}", warning);
  for (const std::string& warning : cairn::apps::variables_with_shell_syntax(true))
    print_warning("{}", warning);
  install_interrupt_handler();
  try {
    if (argc > 1 && std::string_view(argv[1]) == "help") {
      auto words = words_of_help(app, argc, argv);
      if (words.empty()) return exit_usage;
      std::reverse(words.begin(), words.end());  // as CLI11 wants them
      app.parse(std::move(words));
    } else {
      app.parse(argc, argv);
    }
  } catch (const CLI::ParseError& problem) {
    if (told_better(app, problem)) return exit_usage;
    // --help and --version also arrive here; everything else is wrong usage.
    return app.exit(problem) == 0 ? exit_ok : exit_usage;
  }
  return session.code();
}

}  // namespace cairn::cli
