#include "apps/cairn/cluster/largest_streams.hpp"
#include "apps/cairn/cluster/removal.hpp"
#include "apps/cairn/commands.hpp"
#include "apps/session/json_fields.hpp"
#include "apps/session/name_advice.hpp"
#include "apps/session/numbers.hpp"
#include "apps/session/visible_text.hpp"
#include "net/client/answers.hpp"
#include "net/client/server_address.hpp"
#include "net/records/record_format.hpp"
#include "storage/base/amount.hpp"
#include "storage/base/stream.hpp"
#include "storage/base/topic.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::cli {

namespace {

bool is_estimated(const net::stream_summary& stream) {
  return net::answer_object(stream.json).contains("estimated");
}

constexpr std::uint64_t k_page_streams = 10'000;

struct streams_options {
  std::string stream = "default";
  net::list_call list;
  net::setting_values settings;
  bool clear = false;
  bool largest = false;
  std::uint64_t before_offset = 0;
  std::optional<std::uint64_t> partitions;
  net::stream_condition only_if;
};

// Prints page by page, because there may be millions of streams.
status list_streams(const streams_options& options, command_session& session) {
  const bool as_json = session.options.json;
  if (options.largest) return print_largest_streams(options.list, session);
  constexpr std::string_view k_row = "{:<32} {:>14} {:>14} {:>10}  {}\n";
  auto call = options.list;
  if (const std::string_view topic = topic_of_prefix(call.prefix); !topic.empty())
    print_error(fmt::format("note: this leaves out partition 0, which is the stream {}", topic));
  auto left = call.limit.value_or(~std::uint64_t{0});
  std::string groups;
  const char* comma = "";
  for (bool first = true; first || (left > 0 && !call.after.empty()); first = false) {
    if (call.limit || !first) call.limit = std::min(left, k_page_streams);
    const auto page = session.client().list(call);
    if (!page) return page.error();
    if (first)
      session.print(R"({"streams":[)",
                    fmt::format(k_row, "STREAM", "LOWEST", "NEXT", "BYTES", "LAST APPEND"));
    for (const auto& group : page->groups) {
      if (as_json) {
        net::append_json_string(groups += groups.empty() ? "" : ",", group);
      } else {
        fmt::print(k_row, group, "-", "-", "-", "-");
      }
    }
    for (const auto& one : page->streams) {
      if (as_json) {
        fmt::print("{}{}", std::exchange(comma, ","), one.json);
      } else {
        const char* const about = is_estimated(one) ? "~" : "";
        fmt::print(k_row, one.name, about + std::to_string(one.lowest_offset), one.next_offset,
                   about + bytes_text(one.bytes), one.last_append.empty() ? "-" : one.last_append);
      }
    }
    left -= std::min<std::uint64_t>(left, page->streams.size() + page->groups.size());
    call.after = page->next;
  }
  if (!call.after.empty())
    session.tell("", "More streams exist: continue with --after " + call.after + '\n');
  auto rest = call.delimiter.empty() ? std::string() : fmt::format(",\"groups\":[{}]", groups);
  if (!call.after.empty()) net::append_json_string(rest += ",\"next\":", call.after);
  session.print(']' + rest + "}\n", "");
  return {};
}

std::string setting_text(std::string_view name, std::uint64_t value) {
  if (name == "compact") return value != 0 ? "true" : "false";
  const bool is_limit = name != "compact_lag_ms" && name != "tombstone_ms";
  return value == 0 && is_limit ? "no limit" : std::to_string(value);
}

status describe_stream(const streams_options& options, command_session& session) {
  const auto stream = session.client().describe(options.stream);
  if (!stream) return stream.error();
  if (session.options.json) {
    print_visibly(stdout, stream->json + "\n");
    return {};
  }
  fmt::print("stream          {}\n", stream->name);
  fmt::print("id              {}\n", stream->stream_id);
  fmt::print("lowest offset   {}\n", stream->lowest_offset);
  fmt::print("next offset     {}\n", stream->next_offset);
  if (stream->stable_offset < stream->next_offset)
    fmt::print("stable offset   {} (a transaction is open)\n", stream->stable_offset);
  if (stream->compacted_offset > 0 || stream->purged_offset > 0) {
    fmt::print("compacted to    {}\n", stream->compacted_offset);
    fmt::print("purged to       {}\n", stream->purged_offset);
  }
  fmt::print("bytes           {} ({})\n", stream->bytes, bytes_text(stream->bytes));
  if (const auto live = net::number_of(net::answer_object(stream->json), "live_bytes"))
    fmt::print("live bytes      about {}, after compaction\n", bytes_text(*live));
  if (is_estimated(*stream))
    fmt::print("estimated       lowest offset and bytes, because the bucket is unavailable\n");
  if (const auto count = net::number_of(net::answer_object(stream->json), "partitions"))
    fmt::print("partitions      {} (this is the first)\n", *count);
  if (!stream->created.empty()) fmt::print("created         {}\n", stream->created);
  if (!stream->last_append.empty()) fmt::print("last append     {}\n", stream->last_append);
  if (!stream->settings.empty()) fmt::print("settings\n");
  for (const auto& [name, value] : stream->settings)
    fmt::print("  {:<20} {}\n", name, setting_text(name, value.value_or(0)));
  return {};
}

/// Like log_client::create(). A topic gets its settings in a second step.
result<bool> create_topic(net::log_client& client, const streams_options& options) {
  if (const auto expiry = options.settings.find("expire_ms");
      options.partitions > 1U && expiry != options.settings.end() && expiry->second > 0U)
    return error{errc::invalid_argument, "a topic with several partitions cannot have --expire-ms"};
  auto is_new = client.create(options.stream, {{"partitions", options.partitions}});
  if (!is_new || options.settings.empty()) return is_new;
  if (!*is_new) return client.create(options.stream, options.settings);
  const status set = client.configure(options.stream, options.settings);
  if (set) return true;
  return error{set.code(), fmt::format("{} was created, but its settings were not applied: {}. "
                                       "Apply them with 'cairn streams set'",
                                       options.stream, set.error().detail)};
}

status create_stream(const streams_options& options, command_session& session) {
  net::log_client& client = session.client();
  const auto is_new = options.partitions ? create_topic(client, options)
                                         : client.create(options.stream, options.settings);
  if (!is_new) return is_new.error();
  for (const char* name : {"compact_lag_ms", "compact_within_ms", "tombstone_ms"}) {
    if (!options.settings.contains(name) || options.settings.contains("compact")) continue;
    // The defaults of its prefix may compact it.
    if (auto stream = client.describe(options.stream); stream && stream->settings["compact"] == 0U)
      print_warning("{} has no effect without --compact", name);
  }
  if (session.options.json) return describe_stream(options, session);
  session.tell(options.stream +
               (*is_new ? " was created.\n" : " already exists with these settings.\n"));
  return {};
}

/// New defaults replace all earlier ones of their prefix, which is easily taken for a change of
/// one.
void say_dropped_defaults(const std::string& before, const streams_options& options) {
  for (const auto& one : objects_in(net::answer_object(before), "defaults")) {
    if (net::text_of(one, "prefix") != options.list.prefix) continue;
    auto settings = net::object_of(one, "settings");
    for (const stream_setting& setting : k_stream_settings) {
      const std::string name(setting.name);
      const std::uint64_t value =
          settings[name] == true ? 1 : net::number_of(settings, name).value_or(0);
      if (value != 0 && value != k_usual_settings.*setting.value &&
          !options.settings.contains(name))
        print_error(
            fmt::format("note: dropped the default {} {}", name, setting_text(name, value)));
    }
  }
}

status set_stream_defaults(const streams_options& options, command_session& session) {
  net::log_client& client = session.client();
  const std::string& prefix = options.list.prefix;
  const std::string target =
      "/v1/defaults?consistency=linearizable&prefix=" + net::url_escaped(prefix);
  auto all = client.get(target);
  if (!options.settings.empty() || options.clear) {
    if (auto done = client.set_defaults(prefix, options.settings); !done) return done.error();
    if (all) say_dropped_defaults(*all, options);
    if (const auto some = client.list({.prefix = prefix, .limit = 1});
        some && !some->streams.empty())
      print_error(
          fmt::format("note: existing streams such as {} keep their settings; change them "
                      "with 'cairn streams set'",
                      some->streams[0].name));
    session.tell("", fmt::format("Replaced the defaults for the prefix '{}'.\n", prefix));
    if (!session.options.json) return {};
    all = client.get(target);
  }
  if (!all) return all.error();
  print_visibly(stdout, *all);
  return {};
}

status set_stream(const streams_options& options, command_session& session) {
  if (options.settings.empty())
    return session.usage("missing setting: see cairn streams set --help");
  return run_removal(
      {.stream = options.stream, .settings = options.settings}, session,
      [&](auto& client) { return client.configure(options.stream, options.settings); },
      options.stream + " has the new settings.");
}

status trim_stream(const streams_options& options, command_session& session) {
  const std::uint64_t offset = options.before_offset;
  return run_removal(
      {.stream = options.stream, .before_offset = offset}, session,
      [&](auto& client) { return client.trim(options.stream, offset, options.only_if); },
      fmt::format("{} was trimmed before offset {}.", options.stream, offset));
}

status delete_stream(const streams_options& options, command_session& session) {
  return run_removal(
      {.stream = options.stream, .deletes = true}, session,
      [&](auto& client) { return client.remove(options.stream, options.only_if); },
      options.stream + " was deleted.");
}

void add_settings(CLI::App& command, streams_options& options) {
  struct amount {
    const char* kind;
    const char* example;
    std::optional<std::uint64_t> (*parse)(std::string_view);
  };
  const amount duration{"TIME", "30d", milliseconds_from_text};
  const amount size{"SIZE", "30GiB", bytes_from_text};
  const amount count{"COUNT", "30", count_from_text};
  const auto add = [&](const std::string& name, amount type, const char* help) {
    auto flag = "--" + name;
    std::replace(flag.begin(), flag.end(), '_', '-');
    const auto take = [&options, type, name, flag](const std::string& word) {
      warn_of_missing_unit(flag, word);
      if (type.parse(word) == 0U && (name.starts_with("retention_") || name == "expire_ms"))
        print_error(fmt::format("note: {} {} means no limit, like 'none'", flag, word));
      options.settings[name] = type.parse(word);
    };
    const auto check = [type](const std::string& word) {
      if (word == "none" || type.parse(word)) return std::string();
      return fmt::format("'{}': expected 'none' or an amount such as {}", word, type.example);
    };
    command.add_option_function<std::string>(flag, take, help)
        ->check(check)
        ->option_text(type.kind);
  };
  add("retention_ms", duration,
      "Remove records older than this: milliseconds, or 30s, 5m, 12h, 7d");
  add("retention_bytes", size,
      "Remove old records when the stream exceeds this size: bytes, or 64KiB, 5MB, 1GiB");
  add("retention_records", count, "Keep only the newest COUNT records");
  add("expire_ms", duration, "Delete the stream after this long without an append");
  add("max_record_bytes", size, "Refuse records larger than this");
  const auto take_compact = [&options](const std::string& word) {
    options.settings["compact"] = word == "true" ? 1U : 0U;
  };
  command
      .add_option_function<std::string>("--compact", take_compact,
                                        "Keep only the latest record of each key")
      ->expected(0, 1)
      ->default_str("true")
      ->check(CLI::IsMember({"true", "false", "none"}))
      ->option_text("[true|false]");
  add("compact_lag_ms", duration, "Do not compact records younger than this");
  add("compact_within_ms", duration,
      "Start to compact a record by this age. With a bucket, each compaction pass may upload most "
      "of it again");
  add("tombstone_ms", duration,
      "Keep a tombstone, the record that deletes a key, at least this long (default: 1d)");
}

void add_condition_options(CLI::App& command, net::stream_condition& to) {
  command
      .add_option("--expected-offset", to.expected_offset,
                  "Only if this is the stream's next offset")
      ->transform(whole_number(0))
      ->option_text("OFFSET");
  command
      .add_option("--expected-stream-id", to.expected_stream_id, "Only if the stream has this id")
      ->transform(whole_number(0))
      ->option_text("ID");
}

void add_list_options(CLI::App& command, net::list_call& list) {
  auto* prefix = command.add_option("--prefix", list.prefix, "Only names that start with this");
  command.add_option("PREFIX", list.prefix, "The same as --prefix")->excludes(prefix);
  command.add_option("--after", list.after, "Only names after this one");
  command.add_option("--delimiter", list.delimiter, "'/': group names like directories");
  command.add_option("--limit,-n", list.limit, "Maximum number of streams")
      ->transform(whole_number(1))
      ->option_text("COUNT [all]");
}

}  // namespace

void add_streams_command(CLI::App& app, command_session& session) {
  auto* streams = app.add_subcommand("streams", "List, create, change and delete streams");
  streams->require_subcommand(1);
  streams->footer(
      "Examples:\n"
      "  cairn streams list users/\n"
      "  cairn streams create orders --retention-ms 30d\n"
      "  cairn streams describe orders\n");
  auto options = std::make_shared<streams_options>();
  const auto add = [&](const char* name, auto action, const char* help,
                       const char* example) -> CLI::App& {
    auto* command = streams->add_subcommand(name, help);
    command->footer(fmt::format("Example:\n  cairn streams {} {}\n", name, example));
    command->callback(session.callback([options, action, &session] {
      const status connected = session.connect();
      return explain_if_not_stream(connected ? action(*options, session) : connected,
                                   options->stream, session);
    }));
    return *command;
  };
  auto& list = add("list", list_streams, "List streams in name order",
                   "-o json | jq -r '.streams[].stream'");
  auto& describe = add("describe", describe_stream, "Show offsets, size and settings of a stream",
                       "default -o json | jq .next_offset");
  add_cursors_command(*streams, session);
  auto& create = add("create", create_stream, "Create a stream with the given settings",
                     "orders --retention-ms 30d");
  auto& set = add("set", set_stream, "Change a stream's settings; 'none' clears a setting",
                  "orders --retention-bytes 1GiB --retention-ms none");
  auto& defaults =
      add("defaults", set_stream_defaults, "Show or replace the default settings for new streams",
          "chat/ --expire-ms 7d");
  auto& trim = add("trim", trim_stream, "Remove the records before an offset",
                   "orders --before-offset 1000");
  auto& remove =
      add("delete", delete_stream, "Delete a stream with its records and cursors", "orders");
  create
      .add_option("--partitions", options->partitions,
                  "Create a Kafka topic with this many partitions. Limits such as "
                  "--retention-bytes apply to each partition")
      ->transform(whole_number(1, k_partitions_max))
      ->option_text("COUNT");
  add_list_options(list, options->list);
  list.add_flag("--largest", options->largest,
                "Show the 20 largest, or --limit; with --delimiter, add up each folder");
  defaults.add_flag("--clear", options->clear, "Remove the defaults of this prefix");
  describe.add_option("STREAM", options->stream, "The stream")->capture_default_str();
  defaults.add_option("PREFIX", options->list.prefix, "Prefix of the stream names")->required();
  for (auto* command : {&create, &set, &trim, &remove})
    command->add_option("STREAM", options->stream, "The stream")->required();
  for (auto* command : {&create, &set, &defaults})
    add_settings(*command, *options);
  for (auto* command : {&list, &describe, &create, &defaults})
    add_output_option(*command, session, "table");
  trim.add_option("--before-offset,--before", options->before_offset, "The first offset to keep")
      ->transform(whole_number(0))
      ->required();
  for (auto* command : {&trim, &remove})
    add_condition_options(*command, options->only_if);
  for (auto* command : {&set, &trim, &remove})
    command->add_flag("--yes,-y", session.options.yes, "Do not ask before removing records");
}

}  // namespace cairn::cli
