#include "apps/cairn/commands.hpp"
#include "apps/doctor/doctor.hpp"
#include "apps/doctor/doctor_retirement.hpp"
#include "apps/session/screen.hpp"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <unistd.h>

namespace cairn::cli {

namespace {

struct doctor_options {
  std::optional<std::string> directory;
  std::string node;
};

void print_findings(const std::vector<console::finding>& findings, std::ptrdiff_t problems) {
  using console::tint;
  constexpr std::size_t k_indent = 9;
  const auto on = console::screen_of(STDOUT_FILENO);
  for (const auto& one : findings) {
    const auto said = one.advice.empty() ? one.text : one.text + " " + one.advice;
    fmt::print("{}{}\n",
               one.how == console::weight::bad    ? on.paint(tint::red, "PROBLEM  ")
               : one.how == console::weight::good ? on.paint(tint::green, "ok       ")
                                                  : "note     ",
               console::wrapped(console::printable(said, on.utf8), on.columns, k_indent, k_indent));
  }
  fmt::print("{} problem{} found.\n", problems == 0 ? "No" : std::to_string(problems),
             problems == 1 ? "" : "s");
}

void print_findings_json(const std::vector<console::finding>& findings) {
  boost::json::array all;
  for (const auto& one : findings) {
    all.push_back(boost::json::object{{"topic", one.topic},
                                      {"severity", console::weight_name(one.how)},
                                      {"text", console::printable(one.text, true)},
                                      {"advice", console::printable(one.advice, true)}});
  }
  fmt::print("{{\"findings\":{}}}\n", boost::json::serialize(all));
}

status run_doctor(const doctor_options& options, command_session& session) {
  std::vector<console::finding> findings;
  status done;
  if (options.directory) {
    done = console::check_directory(*options.directory, findings);
  } else {
    net::client_options asked = client_options_of(session.options);
    // The default names the ports of two set-ups.
    const bool is_given = session.options.servers != global_options().servers;
    if (is_given) asked.servers = console::leave_out_retired(session, findings);
    if (findings.empty() || !asked.servers.empty()) {
      if (auto connected = session.connect(asked); !connected) return connected;
      done = console::check_cluster(session, options.node, findings);
      if (!done && done.code() != errc::invalid_argument) {
        for (const console::finding& retired : findings)
          print_error(retired.text + ' ' + retired.advice);
        return done.error();
      }
      if (is_given) console::compare_servers(session, asked.servers, findings);
    }
  }
  if (interrupted()) return session.end_with(exit_interrupted);
  if (!done) return session.usage(done.error().detail);
  // Problems come last, next to the prompt.
  std::ranges::stable_sort(findings, {}, &console::finding::how);
  const auto problems = std::ranges::count(findings, console::weight::bad, &console::finding::how);
  if (session.options.quiet)
    std::erase_if(findings, [](const auto& one) { return one.how != console::weight::bad; });
  if (session.options.json) {
    print_findings_json(findings);
  } else if (!findings.empty()) {
    print_findings(findings, problems);
  }
  return session.end_with(problems == 0 ? exit_ok : exit_failed);
}

}  // namespace

void add_doctor_command(CLI::App& app, command_session& session) {
  auto options = std::make_shared<doctor_options>();
  auto* command =
      app.add_subcommand("doctor", "Check a cluster or a data directory, and say what to change");
  auto* directory = command->add_option_function<std::string>(
      "DIR", [options](const std::string& path) { options->directory = path; },
      "Check this directory and its disk instead of the cluster");
  command->add_option("--node", options->node, "Run the node checks on this node only")
      ->excludes(directory);
  add_output_option(*command, session, "text");
  command->footer(
      "A cluster: leader, lag, versions, clocks, ports, disks, file limits, certificates and\n"
      "backups. Needs the permission 'observe'. With 'admin' and 'read' on all streams, it also\n"
      "finds unfinished restores. --quiet shows only problems.\n\n"
      "A directory: missing log, owners, space, mount options, speed. Writes a temporary file of\n"
      "32 MiB. It finds some disks that ignore fdatasync, but cannot prove that a disk obeys it.\n"
      "To check the stored records, use 'cairn verify'.\n\n"
      "Exit codes: 0 no problems; 1 a problem was found, or the request was refused;\n"
      "2 wrong usage; 3 no node reachable.\n\n"
      "Examples:\n"
      "  cairn doctor\n"
      "  cairn doctor /var/lib/cairn\n");
  command->callback(session.callback(run_doctor, options));
}

}  // namespace cairn::cli
