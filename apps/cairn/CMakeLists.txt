# What the commands do for each record. It is hot, and its fuzzer needs no commands.
cairn_library(cli_base
  SRCS append/append_session.cpp append/csv_header.cpp append/csv_row.cpp append/csv_sample.cpp
    append/json_joiner.cpp append/line_batch.cpp append/line_source.cpp append/printed_record.cpp
    append/record_labels.cpp append/text_encoding.cpp append/text_input.cpp append/topic_batch.cpp
    inspect/bench_load.cpp
    read/read_start.cpp read/record_printer.cpp
  DEPS cairn::net_client cairn::net_compression cairn::net_explain cairn::net_records cairn::proto
    cairn::session_base cairn::storage simdjson::simdjson)

# The parts of `cairn work` and `cairn subscriptions` that need no parser of options.
cairn_library(cli_consumers KIND cold
  SRCS consumers/job.cpp consumers/job_process.cpp consumers/offset_position.cpp consumers/requeue.cpp
    consumers/subscription_text.cpp consumers/worker.cpp
  DEPS cairn::cli_base cairn::json cairn::session Threads::Threads)

# The commands are a library, so that tests can link them.
cairn_library(cli KIND cold
  SRCS completion_command.cpp first_release_commands.cpp suggestion.cpp
    append/append_advice.cpp append/append_command.cpp append/append_target.cpp
    append/first_release_options.cpp
    cluster/cluster_command.cpp cluster/largest_streams.cpp cluster/quotas_command.cpp
    cluster/removal.cpp cluster/settings_command.cpp cluster/streams_command.cpp
    consumers/cursors_command.cpp consumers/groups_command.cpp consumers/subscriptions_command.cpp
    consumers/transactions_command.cpp consumers/work_command.cpp
    copies/backup_commands.cpp copies/backup_link.cpp copies/backup_names.cpp
    copies/cluster_restore.cpp copies/history_command.cpp copies/restore_flags.cpp
    copies/undo_command.cpp
    inspect/bench_command.cpp inspect/log_level_command.cpp inspect/ready_command.cpp
    inspect/recorder_command.cpp inspect/replay_command.cpp inspect/replay_printer.cpp
    inspect/sim_command.cpp inspect/verify_command.cpp
    read/log_reading.cpp read/read_command.cpp read/reading.cpp read/stream_reading.cpp
  DEPS cairn::backup cairn::cli_base cairn::cli_consumers cairn::first_release_data cairn::json
    cairn::history_plan cairn::net_tls cairn::proto cairn::recorder cairn::session
    simdjson::simdjson CLI11::CLI11
  PCH <fmt/format.h> <memory> <string> <vector>)

# All commands together. apps/console, apps/doctor and apps/move build on the library above.
cairn_library(command_line KIND cold
  SRCS command_line.cpp
    access/holdings_report.cpp access/rule_commands.cpp access/security_commands.cpp
    access/token_commands.cpp
  DEPS cairn::cli cairn::config_values cairn::console cairn::doctor cairn::move cairn::net_auth
  DEFINES CAIRN_VERSION="${PROJECT_VERSION}")

cairn_executable(cairn KIND cold
  SRCS cairn.cpp
  DEPS cairn::cli_base cairn::net_client cairn::net_records cairn::net_text cairn::replica
    cairn::streams cairn::storage cairn::proto cairn::proto_generated cairn::base cairn::command_line)
