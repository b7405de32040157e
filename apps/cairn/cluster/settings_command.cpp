#include "apps/cairn/cluster/settings_command.hpp"

#include "apps/cairn/cluster/removal.hpp"
#include "apps/cairn/commands.hpp"
#include "apps/session/json_fields.hpp"
#include "apps/session/numbers.hpp"
#include "apps/session/options.hpp"
#include "apps/session/screen.hpp"
#include "apps/session/visible_text.hpp"
#include "net/explain/settings_text.hpp"
#include "storage/base/amount.hpp"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace cairn::cli {
namespace {

struct settings_options {
  std::string output = "table";
  std::string name;
  std::string value;
  bool confirmed = false;
};

/// A flag that is not announced yet becomes 0, as it counts on the nodes.
settings_report settings_report_in(const boost::json::object& answer) {
  settings_report report;
  for (std::size_t i = 0; i < k_cluster_settings.size(); ++i) {
    const cluster_setting& setting = k_cluster_settings[i];
    const auto& one = net::object_of(net::object_of(answer, "settings"), setting.name);
    report.values.*setting.value = net::number_of(one, "value").value_or(0);
    if (text_in(one, "source") == "set") report.set[i] = report.values.*setting.value;
    const auto& flags = net::object_of(one, "flags");
    for (const auto& flag : flags) {
      auto& known = report.members.emplace(std::string(flag.key()), member_flags{}).first->second;
      known->values.*setting.value = net::number_of(flags, flag.key()).value_or(0);
    }
  }
  return report;
}

int print_cluster_settings(const settings_options& options, const std::string& body) {
  if (options.output == "json") {
    print_visibly(stdout, body);
    return exit_ok;
  }
  const auto answer = parse_response(body);
  if (!answer) return exit_failed;
  const settings_report report = settings_report_in(*answer);
  console::table rows({{"SETTING"}, {"VALUE"}, {"SOURCE"}, {"FLAGS"}});
  for (std::size_t i = 0; i < k_cluster_settings.size(); ++i) {
    const cluster_setting& setting = k_cluster_settings[i];
    if (!net::object_of(*answer, "settings").contains(setting.name)) continue;  // an older node
    std::string flags;
    for (const auto& [node, its] : report.members)
      flags += fmt::format("{}{}={}", flags.empty() ? "" : " ", node, its->values.*setting.value);
    rows.add({std::string(setting.name),
              console::setting_text(setting, report.values.*setting.value),
              report.set[i] ? "set" : "flags", flags});
  }
  std::string text = rows.text({});
  for (const auto& one : objects_in(*answer, "conflicts"))
    text += fmt::format("\n{}\n  {}\n", text_in(one, "text"), text_in(one, "advice"));
  print_visibly(stdout, text);
  return exit_ok;
}

std::string with_one_setting(const std::string& body, const std::string& name) {
  boost::json::object settings;
  const auto answer = net::answer_object(body);
  if (const auto* const one = net::object_of(answer, "settings").if_contains(name))
    settings[name] = *one;
  return fmt::format("{{\"settings\":{}}}\n", boost::json::serialize(settings));
}

int patch_setting(const settings_options& options, const global_options& global,
                  std::optional<std::uint64_t> value) {
  const int agreed = confirm_settings(global, options.confirmed, [&](settings_report& report) {
    report.set.at(setting_number(options.name).value()) = value;
  });
  if (agreed != exit_ok) return agreed;
  const auto client = open_client(global);
  if (!client) return exit_usage;
  std::optional<undo_hint> hint;
  if (options.name.starts_with("retention_") && !global.quiet) hint.emplace(*client, "");
  const auto answer = client->change(
      "PATCH", "/v1/settings",
      fmt::format(R"({{"{}":{}}})", options.name, value ? std::to_string(*value) : "null"));
  if (!answer) return report_failure(*client, answer.error(), global);
  if (hint) hint->say(global, false);
  if (global.quiet && options.output != "json") return exit_ok;
  return print_cluster_settings(options, *answer);
}

int set_setting(const settings_options& options, const global_options& global) {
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
  if (valid) return patch_setting(options, global, value);
  print_error(fmt::format("{} '{}': {}", options.name, options.value, valid.error().detail));
  return exit_usage;
}

}  // namespace

int confirm_settings(const global_options& global, bool confirmed,
                     const std::function<void(settings_report&)>& change) {
  const auto client = open_client(global);
  if (!client) return exit_usage;
  // An old value could hide that the cluster will keep less. The change needs a leader anyway.
  const auto body = client->get("/v1/settings?consistency=linearizable");
  console::settings_forecast forecast;
  if (body) {
    settings_report report = settings_report_in(net::answer_object(*body));
    change(report);
    if (report.members.empty()) return exit_ok;  // the node refuses to remove the last one
    forecast =
        console::forecast_settings(report.values, settings_in_effect(report.set, report.members));
  } else if (const auto& refused = client->failure().refused; !refused || refused->status == 401) {
    return report_failure(*client, body.error(), global);
  } else if (refused->status != 404 && refused->status != 501) {  // those have no such settings
    forecast = {{"Cannot tell if the cluster will keep less: " + body.error().detail + '.'}, true};
  }
  const std::string text = fmt::format("{}", fmt::join(forecast.lines, "\n"));
  if (forecast.deletes && !confirmed && can_ask_user()) return confirm(text);
  if (!text.empty() && (forecast.deletes || !global.quiet)) print_visibly(stderr, text + '\n');
  return exit_ok;
}

void add_settings_command(CLI::App& app, const global_options& global, int& code) {
  auto options = std::make_shared<settings_options>();
  auto* show = app.add_subcommand("settings", "Show and change what the whole cluster keeps");
  add_output_option(*show, options->output);
  show->footer(
      "A value that is set here overrides all nodes' flags. Otherwise, if their flags differ,\n"
      "the one that keeps most applies; for erase_within_ms, the shortest deadline.\n\n"
      "Examples:\n"
      "  cairn settings\n"
      "  cairn settings set retention_ms 30d\n"
      "  cairn settings reset retention_ms\n");
  const auto print = [options, &global, &code] {
    code = with_response(global, "/v1/settings", [&](net::log_client&, const std::string& body) {
      return print_cluster_settings(
          *options, options->name.empty() ? body : with_one_setting(body, options->name));
    });
  };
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
      one->add_flag("--yes,-y", options->confirmed, "Do not ask before the cluster keeps less");
    add_output_option(*one, options->output);
  }
  set->add_option("VALUE", options->value, "As for the flag, such as 30d or 10GiB")->required();
  set->callback([options, &global, &code] { code = set_setting(*options, global); });
  reset->callback([options, &global, &code] { code = patch_setting(*options, global, {}); });
}

}  // namespace cairn::cli
