// cairn streams cursors: those of a stream, and with --all those of the whole log.
#include "apps/cairn/commands.hpp"
#include "apps/cairn/consumers/flags.hpp"
#include "apps/cairn/consumers/subscription_text.hpp"
#include "apps/cairn/read/read_start.hpp"
#include "apps/session/json_fields.hpp"
#include "apps/session/name_advice.hpp"
#include "apps/session/stream_choice.hpp"
#include "net/records/record_format.hpp"
#include "proto/topics.hpp"

#include <fmt/format.h>

namespace cairn::cli {

namespace {

struct cursors_options {
  std::string stream = "default";
  bool all = false;
  std::string deleted;
  std::string moved;
  std::string to = "earliest";
  std::optional<std::string> prefix;
};

status print_stream_cursors(const cursors_options& options, command_session& session) {
  const auto cursors = session.client().cursors(options.stream);
  if (!cursors) return cursors.error();
  std::string members;
  std::string text = fmt::format("{:<32} {:>14}\n", "CURSOR", "OFFSET");
  for (const auto& [name, offset] : *cursors) {
    net::append_json_string(members += members.empty() ? "" : ",", name);
    members += fmt::format(":{}", offset);
    text += fmt::format("{:<32} {:>14}\n", name, offset);
  }
  session.print('{' + members + "}\n", text);
  return {};
}

status print_log_cursors(command_session& session) {
  const auto cursors = session.client().log_cursors();
  if (!cursors) return cursors.error();
  if (session.options.json) {
    std::string members;
    for (const auto& one : *cursors) {
      net::append_json_string(members += members.empty() ? "" : ",", one.name);
      members += ':' + one.json;
    }
    fmt::print("{{{}}}\n", members);
    return {};
  }
  constexpr std::string_view k_row = "{:<32} {:>14} {:>10}  {}\n";
  fmt::print(k_row, "CURSOR", "POSITION", "LAG", "STREAMS");
  for (const auto& one : *cursors) {
    fmt::print(k_row, one.name, one.position, duration_text(one.lag_ms), prefix_text(one.prefix));
    if (one.expired_before == 0) continue;
    print_warning(
        "{} is behind the cluster's retention: the log has expired "
        "before position {}",
        one.name, one.expired_before);
  }
  return {};
}

/// Returns what to tell the user.
result<std::string> set_any_cursor(net::log_client& client, const cursors_options& options,
                                   const start_option& to) {
  if (options.all) {
    const auto position = position_in_log(client, options.prefix.value_or(""), to);
    if (!position) return position.error();
    if (auto done = client.set_log_cursor(options.moved, {*position, options.prefix}); !done)
      return done.error();
    return fmt::format("The cursor {} is at position {}.", options.moved, *position);
  }
  const auto place = offset_in_stream(client, options.stream, to);
  if (!place) return place.error();
  const std::uint64_t offset = place->offset.value_or(0);
  if (auto done = client.set_cursor(options.stream, options.moved, offset); !done)
    return done.error();
  return fmt::format("The cursor {} is at offset {}.", options.moved, offset);
}

/// Of the cursor to delete, so that a mistake can be undone. Empty: unknown.
std::string place_of_cursor(net::log_client& client, const cursors_options& options) {
  if (options.all) {
    const auto cursor = client.log_cursor(options.deleted);
    return cursor ? fmt::format("position {}", cursor->position) : "";
  }
  const auto offset = client.cursor(options.stream, options.deleted);
  return offset ? fmt::format("offset {}", *offset) : "";
}

/// A group has one such cursor in each partition, and none on the log.
void warn_of_topic_or_group(net::log_client& client, const cursors_options& options) {
  const std::string& name = options.moved.empty() ? options.deleted : options.moved;
  const auto partitions =
      options.all ? result<std::uint32_t>(1U) : partitions_of(client, options.stream);
  const std::string_view topic = proto::topic_of_stream(first_partition_of(options.stream));
  std::string instead = "cairn groups describe GROUP";
  if (!options.deleted.empty()) instead = "cairn groups delete " + name;
  if (!options.moved.empty()) {
    instead = fmt::format("cairn groups reset {}{}{} --to earliest|latest|TIME", name,
                          options.all ? "" : " --topic ", options.all ? "" : topic);
  }
  if (partitions && *partitions > 1) {
    return print_warning(
        "{0} is a topic with {1} partitions, and this is only about partition 0; the next "
        "is {0}~1. For all of them, use '{2}'",
        options.stream, *partitions, instead);
  }
  if (name.empty()) return;
  // The list refuses nobody, so this leaves no denial in the audit log.
  const auto groups = cluster_api(client).group_names();
  if (!groups) return;
  for (const auto& group : objects_in(groups->fields, "groups")) {
    if (net::text_of(group, "cursor") != name) continue;
    if (!options.all && net::text_of(group, "state") == "empty") continue;
    print_warning("{} is a Kafka group, {}; use '{}'", name,
                  options.all ? "which has no cursor on the log"
                              : "and its running members will overwrite this cursor",
                  instead);
  }
}

status run_cursors(const cursors_options& options, command_session& session) {
  const auto to = parse_start_option(options.to, {});
  if (!to)
    return session.usage("--to" + to.error().detail.substr(std::string_view("--from").size()));
  const std::string wrong = to->from.time ? check_typed_time(options.to, time_use::change) : "";
  if (!wrong.empty()) throw CLI::ValidationError("--to", wrong);
  if (auto connected = session.connect(); !connected) return connected;
  status done;
  std::string told;
  if (!options.moved.empty()) {
    const auto set = set_any_cursor(session.client(), options, *to);
    if (!set) return set.error();
    told = *set;
  } else if (!options.deleted.empty()) {
    const std::string place = place_of_cursor(session.client(), options);
    done = options.all ? session.client().remove_log_cursor(options.deleted)
                       : session.client().remove_cursor(options.stream, options.deleted);
    told = fmt::format("The cursor {} was deleted.", options.deleted);
    if (done && !place.empty() && !session.options.quiet)
      fmt::print(stderr, "{} was at {}.\n", options.deleted, place);
  }
  if (options.all && to->before_end) {
    print_error(
        fmt::format("note: --to {} counts positions of the whole log, not records", options.to));
  }
  if (session.options.json) told.clear();
  if (done && told.empty())
    done = options.all ? print_log_cursors(session) : print_stream_cursors(options, session);
  if (!done) return done.error();
  if (!told.empty()) session.tell(told + '\n');
  warn_of_topic_or_group(session.client(), options);
  return {};
}

}  // namespace

void add_cursors_command(CLI::App& streams, command_session& session) {
  auto options = std::make_shared<cursors_options>();
  auto* command = streams.add_subcommand(
      "cursors", "List the cursors of a stream or of the whole log, or set or delete one");
  auto* stream =
      command->add_option("STREAM", options->stream, "The stream")->capture_default_str();
  auto* all = command
                  ->add_flag("--all", options->all,
                             "Use the cursors on the whole log, not those of a stream")
                  ->excludes(stream);
  auto* deleted = command->add_option(
      "--delete", options->deleted, "Delete this cursor, for example if its records have expired");
  auto* set =
      command->add_option("--set", options->moved, "Create or move this cursor")->excludes(deleted);
  set->needs(command
                 ->add_option("--to", options->to,
                              "The new offset or position, like --from of 'cairn read'")
                 ->needs(set));
  add_text_option(*command, "--prefix", options->prefix,
                  "Its reader gets only the streams that start with this")
      ->needs(set)
      ->needs(all);
  add_topic_option(*command, options->prefix, "Its reader gets only this topic")->needs(set);
  add_output_option(*command, session, "table");
  command->footer(
      "Examples:\n"
      "  cairn streams cursors orders\n"
      "  cairn streams cursors orders --set billing --to 2026-11-22\n"
      "  cairn streams cursors --all --set totals --to earliest --prefix orders/\n");
  command->callback(session.callback([options, &session] {
    if (options->prefix && !options->all) {
      throw CLI::ValidationError(
          "--topic", "needs --all; for a Kafka group, use 'cairn groups reset GROUP --topic'");
    }
    return explain_if_not_stream(run_cursors(*options, session), options->stream, session);
  }));
}

}  // namespace cairn::cli
