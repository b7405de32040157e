// The hidden commands and options of the first release (UPGRADING.md).
#include "apps/cairn/append/first_release_options.hpp"
#include "apps/cairn/commands.hpp"
#include "apps/session/json_fields.hpp"

#include <array>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace cairn::cli {

namespace {

struct logs_options {
  std::string log = "default";
};

std::uint64_t log_number(const boost::json::object& object, std::string_view name) {
  return net::number_of(object, name).value_or(0);
}

std::string log_bytes(const boost::json::object& object) {
  constexpr std::array k_units{"B", "kB", "MB", "GB", "TB"};
  auto amount = static_cast<double>(log_number(object, "bytes"));
  std::size_t unit = 0;
  for (; amount >= 1000 && unit + 1 < k_units.size(); ++unit)
    amount /= 1000;
  return fmt::format("{:.{}f} {}", amount, unit == 0 ? 0 : 1, k_units.at(unit));
}

void print_logs(const boost::json::object& list) {
  constexpr std::string_view k_row = "{:<24} {:>14} {:>14} {:>10} {:>9}  {}\n";
  fmt::print(k_row, "LOG", "LOWEST", "NEXT", "BYTES", "SEGMENTS", "LEADER");
  for (const auto& log : objects_in(list, "logs")) {
    fmt::print(k_row, text_in(log, "log"), log_number(log, "lowest_offset"),
               log_number(log, "next_offset"), log_bytes(log), objects_in(log, "segments").size(),
               text_in(log, "leader"));
  }
}

void print_one_log(const boost::json::object& log) {
  fmt::print("log             {}\n", text_in(log, "log"));
  fmt::print("lowest offset   {}\n", log_number(log, "lowest_offset"));
  fmt::print("next offset     {}\n", log_number(log, "next_offset"));
  const auto* const settings = log.if_contains("settings");
  if (settings == nullptr || !settings->is_object()) return;  // the rest needs `observe`
  fmt::print("bytes           {} ({})\n", log_number(log, "bytes"), log_bytes(log));
  fmt::print("term, leader    {}, {}\nsettings\n", log_number(log, "term"), text_in(log, "leader"));
  for (const auto& one : settings->get_object()) {
    fmt::print("  {:<20} {}\n", std::string_view(one.key()),
               one.value().is_string() ? text_in(settings->get_object(), one.key())
                                       : boost::json::serialize(one.value()));
  }
  fmt::print("replicas\n");
  for (const auto& one : objects_in(log, "replicas")) {
    fmt::print("  {:<12} {:<8} {:<10} match {} lag {}\n", text_in(one, "node"),
               text_in(one, "role"), text_in(one, "state"), log_number(one, "match_offset"),
               log_number(one, "lag"));
  }
  fmt::print("segments\n");
  for (const auto& one : objects_in(log, "segments")) {
    const auto* const sealed = one.if_contains("sealed");
    fmt::print("  from {:>14} to {:>14} {:>10}  {}\n", log_number(one, "base_offset"),
               log_number(one, "next_offset"), log_bytes(one),
               sealed != nullptr && sealed->is_bool() && sealed->get_bool() ? "sealed" : "active");
  }
}

status show_logs(const std::string& target, command_session& session,
                 void (*print)(const boost::json::object&)) {
  const auto answer = session.api().get(target);
  if (!answer) return answer.error();
  session.options.json ? fmt::print("{}", answer->json) : print(answer->fields);
  return {};
}

void add_logs_command(CLI::App& app, command_session& session) {
  auto* logs = app.add_subcommand("logs", "Old name of 'cairn streams' and 'cairn cluster log'");
  logs->require_subcommand(1);
  auto options = std::make_shared<logs_options>();
  auto* list = logs->add_subcommand("list", "Show the stream 'default' as a log");
  add_output_option(*list, session, "table");
  list->callback(
      session.callback([&session] { return show_logs("/v1/logs", session, print_logs); }));
  auto* describe = logs->add_subcommand("describe", "Show a stream with the log that holds it");
  describe->add_option("LOG", options->log, "The stream")
      ->check([](const std::string& name) {
        return is_plain_name(name) ? "" : "not the name of a log: use 'cairn streams describe'";
      })
      ->capture_default_str();
  add_output_option(*describe, session, "table");
  describe->callback(session.callback([options, &session] {
    return show_logs("/v1/logs/" + options->log, session, print_one_log);
  }));
  logs->group("");  // last, because subcommands inherit it
}

}  // namespace

void add_first_release_commands(CLI::App& app, command_session& session) {
  add_logs_command(app, session);
  for (const char* name : {"read", "tail", "bench"})
    add_log_option(*app.get_subcommand(name), [] {});
  app.get_subcommand("cluster")
      ->get_subcommand("transfer-leader")
      ->add_option_function<std::string>("--log", [](const std::string&) {})
      ->check(CLI::IsMember({"default"}))
      ->group("");
}

}  // namespace cairn::cli
