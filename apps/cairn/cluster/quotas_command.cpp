// `cairn quotas` and `cairn usage`: what a prefix may store, and what it does.
#include "apps/cairn/commands.hpp"
#include "apps/session/json_fields.hpp"
#include "apps/session/name_advice.hpp"
#include "apps/session/numbers.hpp"
#include "apps/session/options.hpp"
#include "apps/session/screen.hpp"
#include "apps/session/visible_text.hpp"
#include "storage/base/amount.hpp"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace cairn::cli {
namespace {

struct space_options {
  std::string output = "table";
  std::string prefix;
  std::string size;
  std::uint64_t limit = 20;
};

std::string space_share_text(std::uint64_t bytes, std::uint64_t of_bytes) {
  return of_bytes == 0 ? "-" : fmt::format("{} %", bytes * 100 / of_bytes);
}

std::string quotas_text(const std::vector<boost::json::object>& quotas) {
  if (quotas.empty()) return "No prefix has a quota.\n";
  constexpr auto k_right = console::table::align::right;
  console::table rows(
      {{"PREFIX"}, {"QUOTA", k_right}, {"USED", k_right}, {"SHARE", k_right}, {"STATE"}});
  for (const auto& one : quotas) {
    const std::string prefix = net::text_of(one, "prefix");
    const std::uint64_t bytes_max = net::number_of(one, "bytes_max").value_or(0);
    const auto bytes = net::number_of(one, "bytes");
    const char* const state = bytes >= bytes_max ? "full: appends are refused" : "ok";
    rows.add({prefix.empty() ? "(all streams)" : prefix, bytes_text(bytes_max),
              bytes ? bytes_text(*bytes) : "-", bytes ? space_share_text(*bytes, bytes_max) : "-",
              bytes ? state : "not measured yet"});
  }
  return rows.text({});
}

std::string space_usage_text(const boost::json::object& answer) {
  const std::uint64_t bytes = net::number_of(answer, "bytes").value_or(0);
  const std::uint64_t streams = net::number_of(answer, "streams").value_or(0);
  if (streams == 0) return "No stream has this prefix.\n";
  constexpr auto k_right = console::table::align::right;
  const std::uint64_t bucket_bytes = net::number_of(answer, "bucket_bytes").value_or(0);
  std::vector<console::table::column> columns{
      {"NAME"}, {"SIZE", k_right}, {"SHARE", k_right}, {"STREAMS", k_right}, {"RECORDS", k_right}};
  if (bucket_bytes > 0) columns.push_back({"IN BUCKET", k_right});
  console::table rows(columns);
  std::uint64_t shown = 0;
  for (const auto& one : objects_in(answer, "parts")) {
    const auto number = [&](const char* name) { return net::number_of(one, name).value_or(0); };
    std::vector<console::table::cell> cells{
        text_in(one, "name"), bytes_text(number("bytes")), space_share_text(number("bytes"), bytes),
        count_text(number("streams")), count_text(number("records"))};
    if (bucket_bytes > 0) cells.emplace_back(bytes_text(number("bucket_bytes")));
    rows.add(std::move(cells));
    shown += number("streams");
  }
  return fmt::format("{}{} in {}: live records before compression, excluding the bucket.\n{}{}",
                     rows.text({}), bytes_text(bytes), count_of(streams, "stream"),
                     bucket_bytes == 0
                         ? ""
                         : fmt::format("About {} more in the bucket, which no quota counts.\n",
                                       bytes_text(bucket_bytes)),
                     shown < streams ? "These are the largest; --limit shows more.\n" : "");
}

int show_space(const space_options& options, const global_options& global,
               const std::string& target, std::string (*as_text)(const boost::json::object&)) {
  return with_response(global, target, [&](net::log_client&, const std::string& body) -> int {
    const auto answer = parse_response(body);
    if (!answer) return exit_failed;
    print_visibly(stdout, options.output == "json" ? body : as_text(*answer));
    return exit_ok;
  });
}

/// False if the list cannot be read: that needs another permission than a change.
bool lacks_quota(net::log_client& client, const std::string& prefix) {
  const auto body = client.get("/v1/quotas?consistency=linearizable");
  return body && std::ranges::none_of(
                     objects_in(net::answer_object(*body), "quotas"),
                     [&](const auto& one) { return net::text_of(one, "prefix") == prefix; });
}

int change_quota(const space_options& options, const global_options& global,
                 std::optional<std::uint64_t> bytes_max) {
  const auto client = open_client(global);
  if (!client) return exit_usage;
  const bool had_none = !bytes_max && lacks_quota(*client, options.prefix);
  boost::json::object change{{"prefix", options.prefix}, {"bytes_max", nullptr}};
  if (bytes_max) change["bytes_max"] = *bytes_max;
  const auto answer = client->change("PATCH", "/v1/quotas", boost::json::serialize(change));
  if (!answer) return report_failure(*client, answer.error(), global);
  std::string text = fmt::format("Removed the quota of '{}'.\n", options.prefix);
  if (had_none) text = fmt::format("'{}' had no quota; see 'cairn quotas'.\n", options.prefix);
  if (bytes_max) text = quotas_text({net::answer_object(*answer)});
  if (options.output == "json" || !global.quiet)
    print_visibly(stdout, options.output == "json" ? *answer : text);
  return exit_ok;
}

int set_quota(const space_options& options, const global_options& global) {
  if (const auto bytes_max = bytes_from_text(options.size)) {
    if (count_from_text(options.size) && *bytes_max > 0 && *bytes_max <= 1024) {
      print_error(fmt::format("warning: the SIZE {0} means {1}; for more, add a unit, as in {0}GiB",
                              options.size, count_of(*bytes_max, "byte")));
    }
    const int code = change_quota(options, global, bytes_max);
    if (code == exit_ok) warn_of_wide_prefix(global, options.prefix);
    return code;
  }
  print_error(fmt::format("SIZE '{}': expected a whole number with a unit, such as 500MB or 10GiB",
                          options.size));
  return exit_usage;
}

}  // namespace

void add_quotas_command(CLI::App& app, const global_options& global, int& code) {
  auto options = std::make_shared<space_options>();
  auto* list = app.add_subcommand("quotas", "Show and limit the bytes that a prefix may store");
  add_output_option(*list, options->output);
  list->footer(
      "While a quota is used up, appends to its streams are refused. Nothing is deleted.\n"
      "It counts what is on the disks, not what is in the bucket.\n"
      "Without the permission 'observe', the list has only the quotas of your own prefixes.\n\n"
      "Examples:\n  cairn quotas\n  cairn quotas set team-a/ 1GB\n  cairn quotas reset team-a/\n");
  add_list_word(*list, [options, &global, &code] {
    code = show_space(*options, global, "/v1/quotas", [](const boost::json::object& answer) {
      return quotas_text(objects_in(answer, "quotas"));
    });
  });
  auto* set = list->add_subcommand("set", "Set the quota of a prefix");
  auto* reset = list->add_subcommand("reset", "Remove the quota of a prefix");
  for (CLI::App* one : {set, reset}) {
    one->add_option("PREFIX", options->prefix, "The start of stream names; T~ means Kafka topic T")
        ->required();
    add_output_option(*one, options->output);
  }
  set->add_option("SIZE", options->size, "Such as 500MB or 10GiB; 0 refuses all appends")
      ->required();
  set->callback([options, &global, &code] { code = set_quota(*options, global); });
  reset->callback([options, &global, &code] { code = change_quota(*options, global, {}); });
}

void add_usage_command(CLI::App& app, const global_options& global, int& code) {
  auto options = std::make_shared<space_options>();
  auto* show = app.add_subcommand("usage", "Show which folders, topics and streams take the space");
  show->add_option("PREFIX", options->prefix, "Show one level below this prefix");
  show->add_option("--limit", options->limit, "Show this many, the largest first (default: 20)")
      ->transform(whole_number(1, 10'000));
  add_output_option(*show, options->output);
  show->footer("Examples:\n  cairn usage\n  cairn usage team-a/\n");
  show->callback([options, &global, &code] {
    code = show_space(*options, global,
                      fmt::format("/v1/usage?prefix={}&limit={}", net::url_escaped(options->prefix),
                                  options->limit),
                      space_usage_text);
  });
}

}  // namespace cairn::cli
