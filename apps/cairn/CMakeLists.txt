# What the commands do for each record. It is hot, and its fuzzer needs no commands.
cairn_library(cli_base
  SRCS append_session.cpp bench_load.cpp context.cpp csv_header.cpp csv_row.cpp csv_sample.cpp
    json_joiner.cpp line_batch.cpp line_source.cpp printed_record.cpp raw_json.cpp read_start.cpp
    record_labels.cpp record_printer.cpp text_input.cpp topic_batch.cpp visible_text.cpp
  DEPS cairn::net_client cairn::net_compression cairn::net_explain cairn::net_records cairn::proto
    cairn::storage simdjson::simdjson)

# The parts of `cairn work` and `cairn subscriptions` that need no parser of options.
cairn_library(cli_consumers KIND cold
  SRCS consumers/job.cpp consumers/job_process.cpp consumers/requeue.cpp
       consumers/offset_position.cpp consumers/subscription_text.cpp consumers/worker.cpp
  DEPS cairn::cli_base cairn::json Threads::Threads)

# The commands are a library, so that tests can link them.
cairn_library(cli KIND cold
  SRCS append_advice.cpp append_command.cpp append_target.cpp
    log_reading.cpp reading.cpp stream_reading.cpp
    backup_commands.cpp backup_link.cpp backup_names.cpp cluster_restore.cpp restore_flags.cpp
    bench_command.cpp name_advice.cpp consumers/groups_command.cpp
    cluster_command.cpp completion_command.cpp first_release_commands.cpp json_fields.cpp
    history_command.cpp largest_streams.cpp quotas_command.cpp
    settings_command.cpp stream_choice.cpp transactions_command.cpp
    log_level_command.cpp numbers.cpp progress_bar.cpp read_command.cpp ready_command.cpp
    recorder_command.cpp removal.cpp replay_command.cpp replay_printer.cpp room_check.cpp
    screen.cpp sim_command.cpp streams_command.cpp suggestion.cpp undo_command.cpp verify_command.cpp
    consumers/cursors_command.cpp consumers/subscriptions_command.cpp consumers/work_command.cpp
  DEPS cairn::backup cairn::cli_base cairn::cli_consumers cairn::first_release_data cairn::json
    cairn::history_plan cairn::net_tls cairn::proto cairn::recorder simdjson::simdjson CLI11::CLI11
  PCH <fmt/format.h> <memory> <string> <vector>)

# All commands together. apps/console, apps/doctor and apps/move build on the library above.
cairn_library(command_line KIND cold
  SRCS command_line.cpp holdings_report.cpp rule_commands.cpp security_commands.cpp token_commands.cpp
  DEPS cairn::cli cairn::config_values cairn::console cairn::doctor cairn::move cairn::net_auth
  DEFINES CAIRN_VERSION="${PROJECT_VERSION}")

cairn_executable(cairn KIND cold
  SRCS cairn.cpp
  DEPS cairn::cli_base cairn::net_client cairn::net_records cairn::net_text cairn::replica
    cairn::streams cairn::storage cairn::proto cairn::proto_generated cairn::base cairn::command_line)
