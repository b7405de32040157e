#include "apps/cairn/cluster/settings_command.hpp"

#include "apps/cairn/cluster/removal.hpp"
#include "apps/cairn/commands.hpp"
#include "apps/session/json_fields.hpp"
#include "apps/session/numbers.hpp"
#include "apps/session/screen.hpp"
#include "apps/session/visible_text.hpp"
#include "net/explain/settings_text.hpp"
#include "storage/base/amount.hpp"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace cairn::cli {
namespace {

struct settings_options {
  std::string name;
  std::string value;
};

std::string settings_table(const settings_answer& answer) {
  const settings_report& report = answer.report;
  console::table rows({{"SETTING"}, {"VALUE"}, {"SOURCE"}, {"FLAGS"}});
  for (std::size_t i = 0; i < k_cluster_settings.size(); ++i) {
    const cluster_setting& setting = k_cluster_settings[i];
    if (!answer.values.contains(setting.name)) continue;  // an older node
    std::string flags;
    for (const auto& [node, its] : report.members)
      flags += fmt::format("{}{}={}", flags.empty() ? "" : " ", node, its->values.*setting.value);
    rows.add({std::string(setting.name),
              console::setting_text(setting, report.values.*setting.value),
              report.set[i] ? "set" : "flags", flags});
  }
  std::string text = rows.text({});
  for (const auto& [conflict, advice] : answer.conflicts)
    text += fmt::format("\n{}\n  {}\n", conflict, advice);
  return text;
}

std::string with_one_setting(const std::string& body, const std::string& name) {
  boost::json::object settings;
  const auto answer = net::answer_object(body);
  if (const auto* const one = net::object_of(answer, "settings").if_contains(name))
    settings[name] = *one;
  return fmt::format("{{\"settings\":{}}}\n", boost::json::serialize(settings));
}

status show_settings(const settings_options& options, command_session& session) {
  auto answer = session.api().settings();
  if (answer && !options.name.empty())
    answer = settings_answer_in(with_one_setting(answer->json, options.name));
  return session.show(answer, settings_table);
}

status patch_setting(const settings_options& options, command_session& session,
                     std::optional<std::uint64_t> value) {
  const auto plan = [&](settings_report& report) {
    report.set.at(setting_number(options.name).value()) = value;
  };
  if (auto agreed = confirm_settings(session, plan); !agreed) return agreed;
  std::optional<undo_hint> hint;
  if (options.name.starts_with("retention_") && !session.options.quiet) hint.emplace(session, "");
  const auto answer = session.api().set_setting(options.name, value);
  if (!answer) return answer.error();
  if (hint) hint->say(false);
  const auto now = settings_answer_in(answer);
  session.tell(*answer, now ? settings_table(*now) : *answer);
  return {};
}

status set_setting(const settings_options& options, command_session& session) {
  const bool is_time = options.name.ends_with("_ms");
  const bool is_size = options.name.ends_with("_bytes");
  const auto value = is_time   ? milliseconds_from_text(options.value)
                     : is_size ? bytes_from_text(options.value)
                               : count_from_text(options.value);
  const char* const example = is_time ? "7d" : is_size ? "10GiB" : "14";
  const status valid =
      value ? check_setting(k_cluster_settings.at(setting_number(options.name).value()), *value)
            : error{errc::invalid_argument,
                    fmt::format("expected a value such as {}{}", example,
                                is_time ? "; the units are ms, s, m, h and d" : "")};
  if (valid)
    warn_of_missing_unit(k_cluster_settings.at(setting_number(options.name).value()).flag,
                         options.value);
  if (valid) return patch_setting(options, session, value);
  return session.usage(
      fmt::format("{} '{}': {}", options.name, options.value, valid.error().detail));
}

}  // namespace

status confirm_settings(command_session& session,
                        const std::function<void(settings_report&)>& change) {
  if (auto connected = session.connect(); !connected) return connected;
  // An old value could hide that the cluster will keep less. The change needs a leader anyway.
  const auto now = session.api(read_mode::linearizable).settings();
  const unsigned refusal = session.refusal();
  if (!now && (refusal == 0 || refusal == 401)) return now.error();
  session.disconnect();
  console::settings_forecast forecast;
  if (now) {
    settings_report report = now->report;
    change(report);
    if (report.members.empty()) return {};  // the node refuses to remove the last one
    forecast =
        console::forecast_settings(report.values, settings_in_effect(report.set, report.members));
  } else if (refusal != 404 && refusal != 501) {  // those have no such settings
    forecast = {{"Cannot tell if the cluster will keep less: " + now.error().detail + '.'}, true};
  }
  const std::string text = fmt::format("{}", fmt::join(forecast.lines, "\n"));
  if (forecast.deletes && session.would_ask()) return session.confirm(text);
  if (!text.empty() && (forecast.deletes || !session.options.quiet))
    print_visibly(stderr, text + '\n');
  return {};
}

void add_settings_command(CLI::App& app, command_session& session) {
  auto options = std::make_shared<settings_options>();
  auto* show =
      app.add_subcommand("settings", "Show and change cluster-wide settings, such as retention");
  add_output_option(*show, session, "table");
  show->footer(
      "A value that is set here overrides all nodes' flags. Otherwise, if their flags differ,\n"
      "the one that retains the most data applies; for erase_within_ms, the shortest deadline.\n\n"
      "Examples:\n"
      "  cairn settings\n"
      "  cairn settings set retention_ms 30d\n"
      "  cairn settings reset retention_ms\n");
  const auto print = session.callback(show_settings, options);
  add_list_word(*show, print);
  std::vector<std::string> names(k_cluster_settings.size());
  std::ranges::transform(k_cluster_settings, names.begin(), &cluster_setting::name);
  auto* get = show->add_subcommand("get", "Show one setting")->callback(print);
  get->footer("Example:\n  cairn settings get undo_ms\n");
  auto* set = show->add_subcommand("set", "Set a value for all nodes, without a restart");
  auto* reset = show->add_subcommand("reset", "Let the nodes' flags decide again");
  const auto as_name = [](std::string word) {  // from the spelling of its flag
    std::ranges::replace(word, '-', '_');
    return word;
  };
  for (CLI::App* one : {get, set, reset}) {
    one->add_option("NAME", options->name, "The setting")
        ->required()
        ->check(CLI::IsMember(names))
        ->transform(as_name);
    if (one != get)
      one->add_flag("--yes,-y", session.options.yes,
                    "Do not ask before a change that can delete data");
    add_output_option(*one, session, "table");
  }
  set->add_option("VALUE", options->value, "As for the flag, such as 30d or 10GiB")->required();
  set->callback(session.callback(set_setting, options));
  reset->callback(session.callback(patch_setting, options, std::nullopt));
}

}  // namespace cairn::cli
