// cairn groups: Kafka's consumer groups.
#include "apps/cairn/commands.hpp"
#include "apps/cairn/read/read_start.hpp"
#include "apps/session/json_fields.hpp"
#include "apps/session/screen.hpp"
#include "apps/session/stream_choice.hpp"
#include "net/client/server_address.hpp"
#include "proto/topics.hpp"
#include "storage/base/text.hpp"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <set>

namespace cairn::cli {
namespace {

constexpr auto k_number_column = console::table::align::right;

struct groups_options {
  std::string id;
  std::string to;  ///< as the route takes it
  std::optional<std::string> topic_prefix;
};

/// Clients choose their ids, which may have any bytes.
std::string group_text(const boost::json::object& object, const char* name) {
  return console::printable(text_in(object, name), true);
}

std::string offset_text(const boost::json::object& object, const char* name) {
  const auto offset = net::number_of(object, name);
  return offset ? std::to_string(*offset) : "-";
}

std::string group_target(const std::string& id, std::string_view action = {}) {
  return fmt::format("/v1/groups/{}{}?escaped=true", net::url_escaped(proto::cursor_of_group(id)),
                     action);
}

/// With the partitions that have no offset yet, which the node's own sums leave out.
struct group_lag {
  explicit group_lag(const boost::json::object& group) {
    for (const char* list : {"offsets", "uncommitted"}) {
      for (boost::json::object& one : objects_in(group, list)) {
        records += net::number_of(one, "lag_records").value_or(0);
        age_ms = std::max(age_ms, net::number_of(one, "lag_ms").value_or(0));
        partitions.push_back(std::move(one));
      }
    }
  }

  std::uint64_t records = 0;
  std::uint64_t age_ms = 0;
  std::vector<boost::json::object> partitions;
};

status list_groups(command_session& session) {
  boost::json::array all;
  console::table rows({{"GROUP"},
                       {"STATE"},
                       {"MEMBERS", k_number_column},
                       {"LAG", k_number_column},
                       {"OLDEST", k_number_column},
                       {"TOPICS"}});
  const status listed = session.api().groups([&](const boost::json::object& group) {
    const group_lag lag(group);
    std::set<std::string> topics;
    for (const boost::json::object& one : lag.partitions)
      topics.emplace(proto::topic_of_stream(first_partition_of(net::text_of(one, "stream"))));
    rows.add({group_text(group, "id"), text_in(group, "state"),
              std::to_string(net::array_of(group, "members").size()), count_text(lag.records),
              lag.records == 0 ? "-" : duration_text(lag.age_ms),
              fmt::format("{}", fmt::join(topics, ", "))});
    all.push_back(group);
    return true;
  });
  if (!listed) return listed.error();
  session.print(fmt::format("{{\"groups\":{}}}\n", boost::json::serialize(all)),
                all.empty() ? "There is no consumer group.\n" : rows.text({}));
  return {};
}

std::string group_page(const json_answer& answer) {
  const boost::json::object& group = answer.fields;
  group_lag lag(group);
  std::ranges::sort(lag.partitions, {}, [](const boost::json::object& one) {
    const std::string stream = net::text_of(one, "stream");
    return std::tuple(std::string(first_partition_of(stream)), stream.size(), stream);
  });
  const auto members = objects_in(group, "members");
  std::string text =
      fmt::format("group      {}\nstate      {}\nmembers    {}\nlag        {}\nlast used  {}\n",
                  group_text(group, "id"), text_in(group, "state"), members.size(),
                  count_of(lag.records, "record"), text_in(group, "last_used"));
  console::table offsets({{"TOPIC"},
                          {"PARTITION", k_number_column},
                          {"STREAM"},
                          {"OFFSET", k_number_column},
                          {"NEXT", k_number_column},
                          {"LAG", k_number_column}});
  for (const boost::json::object& one : lag.partitions) {
    const std::string stream = net::text_of(one, "stream");
    const std::string_view first = first_partition_of(stream);
    offsets.add({std::string(proto::topic_of_stream(first)),
                 first == stream ? "0" : stream.substr(first.size() + 1), stream,
                 offset_text(one, "offset"), offset_text(one, "next_offset"),
                 offset_text(one, "lag_records")});
  }
  if (!lag.partitions.empty()) text += '\n' + offsets.text({});
  console::table rows({{"MEMBER"}, {"CLIENT"}, {"HOST"}});
  for (const boost::json::object& one : members)
    rows.add({group_text(one, "id"), group_text(one, "client_id"), group_text(one, "client_host")});
  return members.empty() ? text : text + '\n' + rows.text({});
}

status describe_group(const groups_options& options, command_session& session) {
  return session.show(session.api(read_mode::linearizable).get(group_target(options.id)),
                      group_page);
}

std::string moved_offsets_text(const boost::json::object& answer) {
  console::table rows({{"TOPIC"},
                       {"PARTITION", k_number_column},
                       {"STREAM"},
                       {"OLD OFFSET", k_number_column},
                       {"NEW OFFSET", k_number_column}});
  const auto offsets = objects_in(answer, "offsets");
  for (const boost::json::object& one : offsets) {
    rows.add({text_in(one, "topic"), offset_text(one, "partition"), text_in(one, "stream"),
              offset_text(one, "old_offset"), offset_text(one, "offset")});
  }
  return offsets.empty() ? "" : rows.text({});
}

/// Resets the group, or without `to` deletes it.
status change_group(const groups_options& options, command_session& session) {
  const bool deletes = options.to.empty();
  const std::string name = console::printable(options.id, true);
  const std::string question =
      deletes ? fmt::format("This deletes the group {} with its offsets.", name)
              : fmt::format("This moves the offsets of the group {} to {}.", name, options.to);
  if (auto agreed = session.confirm(question); !agreed) return agreed;
  const cluster_api api = session.api();
  boost::json::object body{{"to", options.to}};
  bool is_new = false;
  if (options.topic_prefix) {
    body["topic"] = std::string(proto::topic_of_stream(topic_of_prefix(*options.topic_prefix)));
    is_new = api.get(group_target(options.id) + "&details=false").code() == errc::not_found;
  }
  const auto answer =
      deletes ? api.send("DELETE", group_target(options.id), "")
              : api.send("POST", group_target(options.id, "/reset"), boost::json::serialize(body));
  if (!answer) return answer.error();
  if (is_new) print_error(fmt::format("note: there was no group {}, so it was created", name));
  // Even with --quiet, because nothing else keeps the old offsets.
  session.print(*answer, moved_offsets_text(net::answer_object(*answer)));
  session.tell("", fmt::format("The group {} was {}.\n", name, deletes ? "deleted" : "reset"));
  return {};
}

std::string target_of_reset(const std::string& word) {
  constexpr std::size_t k_epoch_ms_digits = 13;
  if (word == "earliest" || word == "latest") return word;
  if (word.size() < k_epoch_ms_digits && word.find_first_not_of("-0123456789") == word.npos &&
      word.find('-', 1) == word.npos) {
    throw CLI::ValidationError(
        "--to", fmt::format("'{}': expected earliest, latest or a time. Each partition has its own "
                            "offsets: set one with 'cairn streams cursors TOPIC~N --set GROUP --to "
                            "OFFSET'",
                            word));
  }
  if (const std::string wrong = check_typed_time(word, time_use::change); !wrong.empty())
    throw CLI::ValidationError("--to", wrong);
  if (const auto time_ms = moment_of(word)) return utc_text(*time_ms);
  throw CLI::ValidationError(
      "--to", fmt::format("'{}': expected earliest, latest, {}", word, k_moments_expected));
}

}  // namespace

void add_groups_command(CLI::App& app, command_session& session) {
  auto options = std::make_shared<groups_options>();
  auto* groups = app.add_subcommand("groups", "List, reset and delete Kafka's consumer groups");
  add_output_option(*groups, session, "table");
  groups->footer(
      "LAG also counts the partitions in which a group has no offset yet.\n\n"
      "Examples:\n  cairn groups\n  cairn groups describe billing\n"
      "  cairn groups reset billing --to earliest\n");
  add_list_word(*groups, session.callback([&session] { return list_groups(session); }));
  const auto add = [&](const char* name, auto action, const char* help, const char* footer) {
    auto* command = groups->add_subcommand(name, help)->footer(footer);
    command->add_option("GROUP", options->id, "Its group.id")
        ->required()
        ->check([](const std::string& word) { return word.empty() ? "the id is empty" : ""; });
    add_output_option(*command, session, "table");
    command->callback(session.callback(action, options));
    return command;
  };
  add("describe", describe_group, "Show the members, offsets and lag of a group",
      "Example:\n  cairn groups describe billing\n");
  auto* reset = add("reset", change_group, "Move all offsets of a group without members",
                    "TIME is when the cluster stored a record, not the producer's timestamp.\n\n"
                    "Examples:\n  cairn groups reset billing --to '2026-11-22 21:00'\n"
                    "  cairn groups reset billing --to 1h --topic orders\n");
  const auto take_target = [options](const std::string& word) {
    options->to = target_of_reset(word);
  };
  reset
      ->add_option_function<std::string>("--to", take_target,
                                         "Where the group resumes; 1h means an hour ago")
      ->type_name("TIME|{earliest,latest}")
      ->required();
  add_topic_option(
      *reset, options->topic_prefix,
      "Reset only this topic; creates a missing group (default: all of the group's topics)");
  auto* remove = add("delete", change_group, "Delete a group without members, and its offsets",
                     "Example:\n  cairn groups delete billing\n");
  for (auto* command : {reset, remove})
    command->add_flag("--yes,-y", session.options.yes, "Do not ask first");
}

}  // namespace cairn::cli
