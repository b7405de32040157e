#include "apps/cairnd/accept_loss_command.hpp"

#include "actors/replica/log_store.hpp"
#include "actors/streams/upkeep/loss_acceptor.hpp"
#include "apps/cairnd/node.hpp"
#include "apps/cairnd/stopped_node.hpp"
#include "proto/cluster_version.hpp"
#include "storage/base/text.hpp"
#include "storage/files/paths.hpp"
#include "storage/files/posix_env.hpp"
#include "storage/log/damaged_log.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

namespace cairn::apps {
namespace {

/// The latest configuration. With other members, the log must not be replaced: they may count on
/// its entries.
result<shared_bytes> sole_membership(storage::env& env, const std::string& log_directory) {
  const auto configs =
      storage::read_config_file(env, storage::join_path(log_directory, storage::k_configs_name));
  if (!configs) return configs.error();
  if (configs->empty()) return error{errc::invalid_argument, log_directory + " has no log"};
  const auto members = raft::decode_configuration(configs->back().payload);
  if (!members) return members.error();
  if (members->members().size() == 1) return configs->back().payload;
  return error{
      errc::invalid_argument,
      "the cluster has other members, and this node repairs itself from them. If it does not "
      "start, replace it. If no member has a good copy, first remove all other members"};
}

std::string describe_loss(const actors::stream_loss& loss) {
  std::string text;
  const auto out = std::back_inserter(text);
  for (const auto& [stream, ranges] : loss.records) {
    for (const auto& [first, end] : ranges)
      fmt::format_to(out, "LOST  stream '{}': offsets {} to {}\n", stream, first, end - 1);
  }
  for (const std::uint64_t position : loss.events) {
    fmt::format_to(out, "LOST  position {}: the notice of a deletion or trim; it stays in effect\n",
                   position);
  }
  if (loss.cut) {
    fmt::format_to(out,
                   "LOST  all writes after {} (position {} and later): records, cursors,\n"
                   "      deletions and settings. The first of them is too damaged to read.\n",
                   utc_text(loss.cut->timestamp_ms), loss.cut->next_position.value());
  }
  for (const auto& [stream, lost] : loss.dropped) {
    fmt::format_to(out, "LOST  stream '{}': offset {} and later (at least {} records)\n", stream,
                   lost.first, lost.end - lost.first);
  }
  return text.empty() ? "Files are damaged, but no live record is lost.\n" : text;
}

void print_loss_preview(const actors::stream_loss& loss, const std::string& path,
                        const std::string& code, bool replaces) {
  fmt::print(
      "\nIf you accept this:\n"
      "- The node can free disk space and take backups again. Set a new backup target, and keep\n"
      "  the old one: pruning it could remove the last good copy.\n"
      "- Releases before 0.3.0 cannot open this directory any more.\n");
  if (!loss.records.empty())
    fmt::print("- A read of a lost offset fails, and the error says where to continue.\n");
  if (loss.cut) {
    fmt::print(
        "- New records will reuse the offsets of the dropped writes, in any stream. The cluster\n"
        "  gets a new id.\n");
    fmt::print(
        "- With --replace, a reader that has seen dropped writes gets the error 'rolled-back'.\n"
        "  That needs cluster version {}. Otherwise, such readers may SKIP new records.\n",
        proto::k_cluster_version_breaks);
  }
  fmt::print(
      "\nNothing has been given up yet. A backup may still have these records.\n"
      "To continue without them, run:\n"
      "  cairnd accept-loss --data-dir {} --confirm {}{}\n",
      path, code, replaces ? " --replace" : "");
}

status accept_loss_in(const std::string& path, const std::string& confirmation, bool replaces) {
  const auto env = storage::make_posix_env();
  auto data = open_stopped_node(*env, path);
  if (!data) return data.error();
  const actors::log_store_config log;
  const std::string directory = data->log_path(log.name);
  const auto configuration = sole_membership(*env, directory);
  if (!configuration) return configuration.error();
  fmt::print(stderr, "Verifying all data in {}...\n", directory);
  // What needs no loss comes first.
  static_cast<void>(storage::correct_store_headers(*env, directory));
  static_cast<void>(storage::correct_frame_headers(*env, directory, log.log.log_id));
  actors::loss_acceptor acceptor(*env, directory, log.log.log_id);
  const auto loss = acceptor.assess();
  if (loss.code() == errc::corruption) {
    return error{errc::corruption,
                 loss.error().detail + ". The lost records cannot be listed: restore a backup"};
  }
  if (!loss) return loss.error();
  if (!loss->damaged) {
    fmt::print("No record is damaged. Start the node: it repairs all other files itself.\n");
    return {};
  }
  // The code is valid only for this loss in this directory.
  const std::string text = describe_loss(*loss);
  const std::string code =
      fmt::format("{:08x}", checksum32(as_byte_span(data->identity().data_id + text)));
  fmt::print("{}", text);
  if (confirmation.empty()) {
    print_loss_preview(*loss, path, code, replaces);
    return {};
  }
  if (confirmation != code) {
    return error{errc::invalid_argument,
                 fmt::format("--confirm {}: wrong code for this loss; run the command without "
                             "--confirm first",
                             confirmation)};
  }
  // Older programs would serve the placeholders as records.
  status done = data->raise_version(proto::k_cluster_version_safeguards);
  // As after `cairnd recover`, the history has changed: readers and backups must notice.
  if (done && loss->cut) done = data->begin_recovery(replaces);
  if (done) done = acceptor.accept(*configuration);
  if (!done) return error{done.code(), done.error().detail + ". Run this command again"};
  if (loss->cut &&
      (!replaces || data->identity().cluster_version < proto::k_cluster_version_breaks))
    fmt::print(
        "WARNING: readers with saved offsets or positions may SKIP new records. Reset them.\n");
  fmt::print("The loss is accepted. Start the node as usual.\n");
  return {};
}

}  // namespace

int run_accept_loss(int argc, char** argv) {
  CLI::App app{
      "Discards the damaged records of a stopped node, and keeps all other records. The node must\n"
      "be the only member of its cluster. Without --confirm, it only shows what is lost.",
      "cairnd accept-loss"};
  std::string path;
  std::string confirmation;
  app.add_option("--data-dir", path, "the node's data directory")->type_name("DIR")->required();
  app.add_option("--confirm", confirmation, "confirmation code; run without --confirm to get it")
      ->type_name("CODE");
  bool replaces = false;
  app.add_flag("--replace", replaces, "if the newest writes are lost, give their readers an error");
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& e) {
    return app.exit(e) == 0 ? k_exit_ok : k_exit_bad_configuration;
  }
  return exit_code_of(app.get_name(), accept_loss_in(path, confirmation, replaces));
}

}  // namespace cairn::apps
