#pragma once
// Each function adds a subcommand to the parser. The session must outlive the parser.

#include "apps/session/options.hpp"

#include <CLI/CLI.hpp>
#include <string>
#include <vector>

namespace cairn::cli {

void add_append_command(CLI::App& app, command_session& session);
void add_read_command(CLI::App& app, command_session& session);
void add_tail_command(CLI::App& app, command_session& session);
void add_streams_command(CLI::App& app, command_session& session);
/// Below `cairn streams`.
void add_cursors_command(CLI::App& streams, command_session& session);
void add_subscriptions_command(CLI::App& app, command_session& session);
void add_groups_command(CLI::App& app, command_session& session);
/// `words`: the whole command line.
void add_work_command(CLI::App& app, command_session& session, std::vector<std::string> words);
void add_backup_commands(CLI::App& app, command_session& session);
void add_undo_command(CLI::App& app, command_session& session);
void add_kafka_command(CLI::App& app, command_session& session);
void add_log_level_command(CLI::App& app, command_session& session);
void add_doctor_command(CLI::App& app, command_session& session);
void add_ready_command(CLI::App& app, command_session& session);
void add_cluster_command(CLI::App& app, command_session& session);
void add_settings_command(CLI::App& app, command_session& session);
void add_quotas_command(CLI::App& app, command_session& session);
void add_usage_command(CLI::App& app, command_session& session);
void add_history_command(CLI::App& app, command_session& session);
void add_transactions_command(CLI::App& app, command_session& session);
void add_console_command(CLI::App& app, command_session& session);
void add_security_commands(CLI::App& app, command_session& session);
void add_verify_command(CLI::App& app, command_session& session);
void add_bench_command(CLI::App& app, command_session& session);
void add_recorder_command(CLI::App& app, command_session& session);
void add_replay_command(CLI::App& app, command_session& session);
void add_sim_command(CLI::App& app, command_session& session);
void add_completion_command(CLI::App& app);
/// Adds `cairn logs`, and --log to the commands that had it. @pre `app` has all other commands
void add_first_release_commands(CLI::App& app, command_session& session);

/// Completions for the last of `words` (the words after `cairn` up to the cursor; the last may be
/// partial or empty): commands, options and fixed values, sorted. Empty: complete file names.
[[nodiscard]] std::vector<std::string> completions(const CLI::App& root,
                                                   const std::vector<std::string>& words);

}  // namespace cairn::cli
