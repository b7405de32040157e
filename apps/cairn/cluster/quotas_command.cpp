// `cairn quotas` and `cairn usage`: what a prefix may store, and what it does.
#include "apps/cairn/commands.hpp"
#include "apps/session/json_fields.hpp"
#include "apps/session/name_advice.hpp"
#include "apps/session/numbers.hpp"
#include "apps/session/screen.hpp"
#include "storage/base/amount.hpp"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace cairn::cli {
namespace {

struct space_options {
  std::string prefix;
  std::string size;
  std::uint64_t limit = 20;
};

std::string space_share_text(std::uint64_t bytes, std::uint64_t of_bytes) {
  return of_bytes == 0 ? "-" : fmt::format("{} %", bytes * 100 / of_bytes);
}

std::string quotas_text(const std::vector<listed_quota>& quotas) {
  if (quotas.empty()) return "No prefix has a quota.\n";
  constexpr auto k_right = console::table::align::right;
  console::table rows(
      {{"PREFIX"}, {"QUOTA", k_right}, {"USED", k_right}, {"SHARE", k_right}, {"STATE"}});
  for (const auto& [prefix, bytes_max, bytes] : quotas) {
    const char* const state = bytes >= bytes_max ? "full: appends are refused" : "ok";
    rows.add({prefix.empty() ? "(all streams)" : prefix, bytes_text(bytes_max),
              bytes ? bytes_text(*bytes) : "-", bytes ? space_share_text(*bytes, bytes_max) : "-",
              bytes ? state : "not measured yet"});
  }
  return rows.text({});
}

std::string space_usage_text(const json_answer& usage) {
  const boost::json::object& answer = usage.fields;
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

status show_usage(const space_options& options, command_session& session) {
  const auto target =
      fmt::format("/v1/usage?prefix={}&limit={}", net::url_escaped(options.prefix), options.limit);
  return session.show(session.api().get(target), space_usage_text);
}

status list_quotas(command_session& session) {
  return session.show(session.api().quotas(),
                      [](const auto& all) { return quotas_text(all.quotas); });
}

status reset_quota(const space_options& options, command_session& session) {
  // The list may be refused, because it needs another permission than the change.
  const auto before = session.api(read_mode::linearizable).quotas();
  const bool had_none =
      before && std::ranges::count(before->quotas, options.prefix, &listed_quota::prefix) == 0;
  const auto answer = session.api().set_quota(options.prefix, std::nullopt);
  if (!answer) return answer.error();
  session.tell(*answer,
               had_none ? fmt::format("'{}' had no quota; see 'cairn quotas'.\n", options.prefix)
                        : fmt::format("Removed the quota of '{}'.\n", options.prefix));
  return {};
}

status set_quota(const space_options& options, command_session& session) {
  if (const auto bytes_max = bytes_from_text(options.size)) {
    if (count_from_text(options.size) && *bytes_max > 0 && *bytes_max <= 1024) {
      print_warning("the SIZE {0} means {1}; for more, add a unit, as in {0}GiB", options.size,
                    count_of(*bytes_max, "byte"));
    }
    const auto answer = session.api().set_quota(options.prefix, bytes_max);
    if (!answer) return answer.error();
    const auto quota = quota_in(net::answer_object(*answer));
    session.tell(*answer, quota ? quotas_text({*quota}) : *answer);
    warn_of_wide_prefix(session, options.prefix);
    return {};
  }
  return session.usage(fmt::format(
      "SIZE '{}': expected a whole number with a unit, such as 500MB or 10GiB", options.size));
}

}  // namespace

void add_quotas_command(CLI::App& app, command_session& session) {
  auto options = std::make_shared<space_options>();
  auto* list = app.add_subcommand("quotas", "Show and limit the bytes that a prefix may store");
  add_output_option(*list, session, "table");
  list->footer(
      "While a quota is used up, appends to its streams are refused. Nothing is deleted.\n"
      "It counts what is on the disks, not what is in the bucket.\n"
      "Without the permission 'observe', the list has only the quotas of your own prefixes.\n\n"
      "Examples:\n  cairn quotas\n  cairn quotas set team-a/ 1GB\n  cairn quotas reset team-a/\n");
  add_list_word(*list, session.callback([&session] { return list_quotas(session); }));
  auto* set = list->add_subcommand("set", "Set the quota of a prefix");
  auto* reset = list->add_subcommand("reset", "Remove the quota of a prefix");
  for (CLI::App* one : {set, reset}) {
    one->add_option("PREFIX", options->prefix, "The start of stream names; T~ means Kafka topic T")
        ->required();
    add_output_option(*one, session, "table");
  }
  set->add_option("SIZE", options->size, "Such as 500MB or 10GiB; 0 refuses all appends")
      ->required();
  set->callback(session.callback(set_quota, options));
  reset->callback(session.callback(reset_quota, options));
}

void add_usage_command(CLI::App& app, command_session& session) {
  auto options = std::make_shared<space_options>();
  auto* show = app.add_subcommand("usage", "Show which folders, topics and streams take the space");
  show->add_option("PREFIX", options->prefix, "Show one level below this prefix");
  show->add_option("--limit", options->limit, "Show this many, the largest first (default: 20)")
      ->transform(whole_number(1, 10'000));
  add_output_option(*show, session, "table");
  show->footer("Examples:\n  cairn usage\n  cairn usage team-a/\n");
  show->callback(session.callback(show_usage, options));
}

}  // namespace cairn::cli
