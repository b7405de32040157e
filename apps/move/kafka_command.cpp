// `cairn kafka import` and `cairn kafka export`.
#include "apps/cairn/commands.hpp"
#include "apps/move/cairn_topics.hpp"
#include "apps/move/job.hpp"
#include "net/tls/watched_files.hpp"

#include <cstdlib>

namespace cairn::cli {
namespace {

using move_action = status (*)(const moving::move_job&);

result<moving::properties> read_properties(const std::string& path) {
  if (path.empty()) return moving::properties{};
  const auto text = net::read_small_file(path);
  if (!text) return text.error();
  auto all = moving::parse_properties(*text);
  return all ? all : error{all.code(), fmt::format("{}: {}", path, all.error().detail)};
}

/// Ends the process once it has a link to Kafka, which is never destroyed: see kafka_link.
status run_move(const moving::move_flags& flags, command_session& session, move_action action) {
  auto given = read_properties(flags.config);
  if (!given) return session.usage(given.error().detail);
  const global_options& global = session.options;
  const std::chrono::duration<double> patience(std::max(global.timeout_s, global.retry_s));
  moving::kafka_link kafka(flags.address, *std::move(given),
                           std::chrono::ceil<std::chrono::milliseconds>(patience), interrupted());
  moving::move_report report(session);
  const auto warn = [&report](const std::string& text) { report.warn(text); };
  backup_link link(global, warn);
  const auto cluster = link.connect();
  status done = cluster ? moving::require_stream_reads(*cluster) : cluster.error();
  if (done) done = kafka.connect();
  const bool is_misused = done.code() == errc::invalid_argument;
  if (done && kafka.cluster_id() == cluster->id)
    done = error{errc::invalid_argument,
                 fmt::format("{} is a Kafka port of this cluster itself", flags.address)};
  if (done) done = kafka.check_brokers(warn);
  if (done) done = action({flags, kafka, link, *cluster, report});
  std::_Exit(report.end(done, link, is_misused) ? int{exit_ok} : session.code());
}

void add_move_flags(CLI::App& command, const char* address_flag, const char* finish_help,
                    move_action action, command_session& session) {
  auto flags = std::make_shared<moving::move_flags>();
  command
      .add_option(address_flag, flags->address, "Kafka's bootstrap servers, separated by commas")
      ->type_name("HOST:PORT")
      ->required();
  command.add_option("--config", flags->config, "librdkafka's properties, for TLS and logins")
      ->type_name("FILE");
  command
      .add_option(
          "--topic", flags->patterns,
          "Only topics that match; repeat it for more. Default: all that do not start with __")
      ->type_name("GLOB");
  command.add_flag("--dry-run", flags->dry_run, "Show what it would copy, and change nothing");
  command.add_flag("--finish", flags->finish, finish_help);
  if (action == moving::import_topics)
    command.add_flag(
        "--force", flags->force,
        "Continue if the copy may not fit the memory or retention, or if Kafka has a share group");
  command.callback(session.callback(run_move, flags, action));
}

}  // namespace

void add_kafka_command(CLI::App& app, command_session& session) {
  auto* kafka = app.add_subcommand("kafka", "Move topics and groups from Kafka, and back");
  kafka->require_subcommand(1);
  kafka->footer(
      "Examples:\n  cairn kafka import --from kafka1:9092\n  cairn kafka export --to "
      "kafka1:9092\n");
  auto* in = kafka->add_subcommand("import", "Copy topics from Kafka, with the same offsets");
  add_move_flags(*in, "--from",
                 "Also copy the groups, and open the topics. Stop their clients first",
                 moving::import_topics, session);
  in->footer(
      "Kafka is only read. Each run copies what is new, also after an interruption.\n"
      "Kafka clients cannot use the copies before --finish.\n\n"
      "Examples:\n  cairn kafka import --from kafka1:9092 --topic 'shop.*' --dry-run\n"
      "  cairn kafka import --from kafka1:9093 --config kafka.properties --finish\n");
  auto* out = kafka->add_subcommand("export", "Copy new records back to Kafka");
  add_move_flags(*out, "--to", "Also commit the groups' offsets in Kafka. Stop the clients first",
                 moving::export_topics, session);
  out->footer(
      "Each run copies what is new, also after an import or an interruption.\n"
      "Records may get other offsets. Nobody else may write to these topics in Kafka.\n\n"
      "Examples:\n  cairn kafka export --to kafka1:9092\n"
      "  cairn kafka export --to kafka1:9092 --finish\n");
}

}  // namespace cairn::cli
