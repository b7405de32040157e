// `cairn history`: the two decisions about the bucket that a cluster leaves to its operator.
#include "apps/cairn/commands.hpp"
#include "apps/cairn/copies/backup_link.hpp"
#include "apps/cairn/copies/without_session.hpp"
#include "apps/session/json_fields.hpp"
#include "apps/session/numbers.hpp"
#include "apps/session/visible_text.hpp"

#include <fmt/format.h>
#include <thread>

namespace cairn::cli {
namespace {

struct history_options {
  bool confirmed = false;
  std::uint64_t wait_s = 600;
  std::optional<std::uint64_t> unknown;
};

/// Adopted packs may have passed rounds of compaction whose newer records the cluster has lost.
std::string compaction_note(const global_options& global) {
  constexpr std::size_t k_names_max = 100;
  std::vector<std::string> names;
  std::size_t count = 0;
  backup_link link(global, [](const std::string&) {});
  auto cluster = link.connect();
  if (cluster) cluster->bucket = bucket_use::none;
  const auto take = [&](proto::backup_page& page) {
    for (const proto::saved_stream& s : page.streams) {
      if (s.settings.compact != 0 && ++count <= k_names_max) names.push_back(s.name);
    }
    return status();
  };
  if (!cluster || !cluster->list_streams("", take))
    return "If writes were lost, compacted streams may lack keys.\n";
  if (count == 0) return {};
  return fmt::format("If writes were lost, {} may lack keys: '{}'{}\n",
                     count_of(count, "compacted stream"), fmt::join(names, "', '"),
                     count > k_names_max ? " and more." : ".");
}

int tell_takeover(const boost::json::object& history, const global_options& global) {
  if (const std::string foreign = net::text_of(history, "foreign"); !foreign.empty()) {
    print_error(fmt::format(
        "the takeover has failed: another cluster still uses the bucket, and wrote {}. To replace "
        "that cluster, stop it, or withdraw its bucket key, and try again. For a drill, give "
        "this cluster a copy of the bucket",
        foreign));
    return exit_failed;
  }
  std::string text = "This cluster has taken over the bucket.\n";
  if (const auto missing = net::number_of(history, "missing"); missing > 0U) {
    text +=
        fmt::format("The bucket is missing {}: see 'cairn doctor'.\n", count_of(*missing, "pack"));
  } else if (const auto unknown = net::number_of(history, "unknown"); unknown > 0U) {
    text += fmt::format("The bucket has {}: see 'cairn history discard --help'.\n",
                        count_of(*unknown, "unknown pack"));
  }
  if (!global.quiet) print_visibly(stdout, text + compaction_note(global));
  return exit_ok;
}

// The result is in the log, so any node can tell it once it has applied `position`.
int await_takeover(net::log_client& client, std::uint64_t position, const history_options& options,
                   const global_options& global) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(options.wait_s);
  std::string cause;
  while (!interrupted().load() && std::chrono::steady_clock::now() < deadline) {
    const auto body = client.log_totals();
    const auto log = net::answer_object(body ? *body : "");
    auto history = net::object_of(log, "history");
    if (net::number_of(log, "next_position") > position && history["taking_over"] == false)
      return tell_takeover(history, global);
    cause = body ? net::text_of(history, "trouble") : body.error().detail;
    if (const auto& refused = client.failure().refused; !body && refused && refused->status == 403)
      break;
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }
  print_error(fmt::format("the takeover may still be running; 'cairn doctor' shows its result{}{}",
                          cause.empty() ? "" : ". Last problem: ", cause));
  return interrupted().load() ? exit_interrupted : exit_unknown;
}

int run_history_takeover(const history_options& options, const global_options& global) {
  const auto client = open_client(global);
  if (!client) return exit_usage;
  const char* const question =
      "After a takeover, this cluster DELETES the packs that it no longer needs, even if a stopped "
      "cluster needs them.\nIf you want that cluster's records, run 'cairn restore --history' "
      "first.\nA takeover can also make recent removals final: run any 'cairn undo' first.";
  if (const int code = options.confirmed ? 0 : confirm(question); code != exit_ok) return code;
  const auto answer = client->change("POST", "/v1/log/history/takeover", "{}");
  if (!answer) return report_failure(*client, answer.error(), global);
  if (!global.quiet)
    fmt::print(stderr, "The takeover has begun. The leader waits for other clusters to answer.\n");
  if (options.wait_s == 0) return exit_ok;
  const auto position = net::number_of(net::answer_object(*answer), "position");
  return await_takeover(*client, position.value_or(0), options, global);
}

result<std::uint64_t> count_unknown_packs(net::log_client& client) {
  const auto body = client.log_totals();
  if (!body) return body.error();
  const auto log = net::answer_object(*body);
  return net::number_of(net::object_of(log, "history"), "unknown").value_or(0);
}

int run_history_discard(const history_options& options, const global_options& global) {
  const auto client = open_client(global);
  if (!client) return exit_usage;
  const auto count = options.unknown ? *options.unknown : count_unknown_packs(*client);
  if (!count) return report_failure(*client, count.error(), global);
  const std::string question =
      fmt::format("This DELETES {} from the bucket, maybe the last copy of some records.",
                  count_of(*count, "unknown pack"));
  if (const int code = options.confirmed ? 0 : confirm(question); code != exit_ok) return code;
  const auto answer =
      client->change("POST", "/v1/log/history/discard", fmt::format(R"({{"unknown":{}}})", *count));
  if (!answer) return report_failure(*client, answer.error(), global);
  if (global.quiet) return exit_ok;
  const auto after = count_unknown_packs(*client);
  const std::uint64_t left = after ? std::min(*after, *count) : 0;
  fmt::print("Moved {} to the trash.{}\n", count_of(*count - left, "unknown pack"),
             left == 0 ? "" : " Repeat the command for the rest.");
  return exit_ok;
}

}  // namespace

void add_history_command(CLI::App& app, const global_options& global, int& code) {
  auto options = std::make_shared<history_options>();
  auto* history = app.add_subcommand("history", "Take over the bucket, or discard unknown packs");
  history->require_subcommand(1);
  history->footer("Examples:\n  cairn history takeover\n  cairn history discard\n");

  auto* takeover = history->add_subcommand("takeover", "Make this cluster the bucket's writer");
  takeover->add_option("--wait", options->wait_s, "Seconds to wait for the result; 0: do not wait")
      ->transform(whole_number(0, 86'400))
      ->transform(in_seconds("--wait"))
      ->capture_default_str();
  takeover->footer(
      "Use it after 'cairnd recover', or when a copy of the cluster has written to the bucket.\n"
      "It rebuilds missing packs from newer ones. It fails if the other cluster answers.\n"
      "Afterwards, 'cairn restore --history' no longer finds the other cluster's records.\n\n"
      "Example:\n  cairn history takeover\n");
  takeover->callback([options, &global, &code] { code = run_history_takeover(*options, global); });

  auto* discard = history->add_subcommand("discard", "Delete the packs that the log does not name");
  discard->add_option("--unknown", options->unknown, "Only if there are exactly this many")
      ->transform(whole_number(0));
  discard->footer(
      "Such packs may have records that a recovery has lost. Only 'cairn restore --history'\n"
      "before the takeover saves those. Erasure waits until the packs are gone.\n\n"
      "Example:\n  cairn history discard --unknown 3 --yes\n");
  discard->callback([options, &global, &code] { code = run_history_discard(*options, global); });
  for (CLI::App* one : {takeover, discard})
    one->add_flag("--yes,-y", options->confirmed, "Do not ask first");
}

}  // namespace cairn::cli
