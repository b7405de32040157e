#include "actors/recorder/dump.hpp"
#include "apps/cairn/commands.hpp"
#include "apps/cairn/inspect/replay_printer.hpp"
#include "storage/base/text.hpp"
#include "storage/files/write_all.hpp"

#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

namespace cairn::cli {

namespace {

struct recorder_options {
  std::string file;
  std::string node;
  bool force = false;
};

// Returns an error text; empty: success.
std::string write_file(const std::string& path, const std::string& bytes, bool force) {
  constexpr mode_t k_mode = 0644;
  const int flags = O_WRONLY | O_CREAT | O_CLOEXEC | (force ? O_TRUNC : O_EXCL);
  const int file = ::open(path.c_str(), flags, k_mode);
  if (file < 0) {
    return errno == EEXIST ? "file exists; use --force to replace it"
                           : std::string(std::strerror(errno));
  }
  int code = write_all(file, bytes);
  if (::close(file) != 0 && code == 0) code = errno;
  if (code == 0) return {};
  if (!force) ::unlink(path.c_str());
  return std::strerror(code);
}

status run_save(const recorder_options& options, command_session& session) {
  if (!options.node.empty() && !is_plain_name(options.node))
    return session.usage(fmt::format("--node: invalid node id '{}'", options.node));
  if (auto connected = session.connect(); !connected) return connected;
  const std::string target =
      options.node.empty() ? "/v1/recorder" : "/v1/recorder?node=" + options.node;
  const auto bytes = session.client().get(target);
  if (!bytes) return bytes.error();
  // Check the dump now, while it can still be fetched again.
  const auto dump = actors::decode_dump(as_byte_span(*bytes));
  if (!dump) return session.fail("the node sent an unreadable dump: " + dump.error().detail);
  if (const std::string why = write_file(options.file, *bytes, options.force); !why.empty())
    return session.fail(fmt::format("{}: {}", options.file, why));
  if (session.options.quiet) return {};
  std::uint64_t steps = 0;
  for (const actors::dump_chunk& chunk : dump->chunks)
    steps += chunk.steps.size();
  fmt::print("{}: {} steps of node {} since {}, {}\n", options.file, count_text(steps),
             dump->head.identity.node, utc_text(dump->chunks.front().began_ms),
             bytes_text(bytes->size()));
  return {};
}

}  // namespace

void add_recorder_command(CLI::App& app, command_session& session) {
  auto* recorder = app.add_subcommand("recorder", "Save a node's flight recording");
  recorder->require_subcommand(1);
  recorder->footer("Example:\n  cairn recorder save n2.dump --node n2\n");
  auto options = std::make_shared<recorder_options>();
  auto* save = recorder->add_subcommand(
      "save", "Save a node's latest Raft inputs to a file for 'cairn replay'");
  save->add_option("FILE", options->file, "Output file; must not exist")->required();
  save->add_option("--node", options->node,
                   "The node to save from (default: the one that answers)");
  save->add_flag("--force", options->force, "Replace an existing FILE");
  save->footer(
      "The recording contains no record data. Its size is set with 'cairnd --recorder-bytes'.\n\n"
      "Examples:\n"
      "  cairn recorder save n2.dump --node n2\n"
      "  cairn replay n2.dump --show elections\n");
  save->callback(session.callback(run_save, options));
}

}  // namespace cairn::cli
