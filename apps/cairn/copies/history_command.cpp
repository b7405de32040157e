// `cairn history`: the two decisions about the bucket that a cluster leaves to its operator.
#include "apps/cairn/commands.hpp"
#include "apps/cairn/copies/backup_link.hpp"
#include "apps/session/numbers.hpp"
#include "proto/cluster_version.hpp"

#include <fmt/format.h>
#include <thread>

namespace cairn::cli {
namespace {

struct history_options {
  std::uint64_t wait_s = 600;
  bool accepts_gaps = false;
  std::optional<std::uint64_t> unknown;
};

/// Packs that are rebuilt without a proof may have passed other rounds of compaction.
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

/// What the operator risks, if the takeover will rebuild packs without a proof. Otherwise empty.
std::string takeover_warning(const history_options& options, command_session& session) {
  const auto members = session.api().members();
  const bool is_older =
      members && members->cluster_version.value_or(UINT64_MAX) < proto::k_cluster_version_proofs;
  if (!is_older && !options.accepts_gaps) return {};
  return fmt::format(
      "warning: {}, a takeover rebuilds missing packs without a proof that they have this "
      "cluster's records. Some records may be the other cluster's, and deleted keys may come "
      "back.\n{}",
      is_older ? "below cluster version 19" : "with --accept-gaps",
      compaction_note(session.options));
}

status tell_takeover(const boost::json::object& history, command_session& session) {
  if (const std::string refusal = net::text_of(history, "refusal"); !refusal.empty())
    return session.fail(refusal);
  if (const std::string foreign = net::text_of(history, "foreign"); !foreign.empty()) {
    return session.fail(fmt::format(
        "the takeover has failed: another cluster still uses the bucket, and wrote {}. To replace "
        "that cluster, stop it, or withdraw its bucket key, and try again. For a drill, give "
        "this cluster a copy of the bucket",
        foreign));
  }
  std::string text = "This cluster has taken over the bucket.\n";
  if (const auto missing = net::number_of(history, "missing"); missing > 0U) {
    text +=
        fmt::format("The bucket is missing {}: see 'cairn doctor'.\n", count_of(*missing, "pack"));
  } else if (const auto unknown = net::number_of(history, "unknown"); unknown > 0U) {
    text += fmt::format("The bucket has {}: see 'cairn history discard --help'.\n",
                        count_of(*unknown, "unknown pack"));
  }
  if (!session.options.quiet) session.tell(text + compaction_note(session.options));
  return {};
}

// The result is in the log, so any node can tell it once it has applied `position`.
status await_takeover(std::uint64_t position, const history_options& options,
                      command_session& session) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(options.wait_s);
  std::string cause;
  while (!interrupted().load() && std::chrono::steady_clock::now() < deadline) {
    const auto body = session.client().log_totals();
    const auto log = net::answer_object(body ? *body : "");
    auto history = net::object_of(log, "history");
    if (net::number_of(log, "next_position") > position && history["taking_over"] == false)
      return tell_takeover(history, session);
    cause = body ? net::text_of(history, "trouble") : body.error().detail;
    if (!body && session.refusal() == 403) break;
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }
  return session.fail(
      fmt::format("the takeover may still be running; 'cairn doctor' shows its result{}{}",
                  cause.empty() ? "" : ". Last problem: ", cause),
      interrupted().load() ? exit_interrupted : exit_unknown);
}

status run_history_takeover(const history_options& options, command_session& session) {
  if (auto connected = session.connect(); !connected) return connected;
  fmt::print(stderr, "{}", takeover_warning(options, session));
  const char* const question =
      "After a takeover, this cluster DELETES the packs that it no longer needs, even if a stopped "
      "cluster needs them.\nIf you want that cluster's records, run 'cairn restore --history' "
      "first.\nA takeover can also make recent removals final: run any 'cairn undo' first.";
  if (auto agreed = session.confirm(question); !agreed) return agreed;
  const auto answer = session.api().send("POST", "/v1/log/history/takeover",
                                         options.accepts_gaps ? R"({"accept_gaps":true})" : "{}");
  if (!answer) return answer.error();
  if (!session.options.quiet)
    fmt::print(stderr, "The takeover has begun. The leader waits for other clusters to answer.\n");
  if (options.wait_s == 0) return {};
  const auto position = net::number_of(net::answer_object(*answer), "position");
  return await_takeover(position.value_or(0), options, session);
}

result<std::uint64_t> count_unknown_packs(command_session& session) {
  const auto body = session.client().log_totals();
  if (!body) return body.error();
  const auto log = net::answer_object(*body);
  return net::number_of(net::object_of(log, "history"), "unknown").value_or(0);
}

status run_history_discard(const history_options& options, command_session& session) {
  if (auto connected = session.connect(); !connected) return connected;
  const auto count = options.unknown ? *options.unknown : count_unknown_packs(session);
  if (!count) return count.error();
  const std::string question =
      fmt::format("This DELETES {} from the bucket, maybe the last copy of some records.",
                  count_of(*count, "unknown pack"));
  if (auto agreed = session.confirm(question); !agreed) return agreed;
  const auto answer = session.api().send("POST", "/v1/log/history/discard",
                                         fmt::format(R"({{"unknown":{}}})", *count));
  if (!answer) return answer.error();
  if (session.options.quiet) return {};
  const auto after = count_unknown_packs(session);
  const std::uint64_t left = after ? std::min(*after, *count) : 0;
  fmt::print("Moved {} to the trash.{}\n", count_of(*count - left, "unknown pack"),
             left == 0 ? "" : " Repeat the command for the rest.");
  return {};
}

}  // namespace

void add_history_command(CLI::App& app, command_session& session) {
  auto options = std::make_shared<history_options>();
  auto* history = app.add_subcommand("history", "Take over the bucket, or discard unknown packs");
  history->require_subcommand(1);
  history->footer("Examples:\n  cairn history takeover\n  cairn history discard\n");

  auto* takeover = history->add_subcommand("takeover", "Make this cluster the bucket's writer");
  takeover->add_option("--wait", options->wait_s, "Seconds to wait for the result; 0: do not wait")
      ->transform(whole_number(0, 86'400))
      ->transform(in_seconds("--wait"))
      ->capture_default_str();
  takeover->add_flag("--accept-gaps", options->accepts_gaps,
                     "Rebuild packs without a proof; keys may be missing or come back");
  takeover->footer(
      "Use it after 'cairnd recover', or when a copy of the cluster has written to the bucket.\n"
      "It rebuilds missing packs from newer ones. It fails if the other cluster answers, or if\n"
      "it cannot prove that all those packs have this cluster's records.\n"
      "Afterwards, 'cairn restore --history' no longer finds the other cluster's records.\n\n"
      "Example:\n  cairn history takeover\n");
  takeover->callback(session.callback(run_history_takeover, options));

  auto* discard = history->add_subcommand("discard", "Delete the packs that the log does not name");
  discard->add_option("--unknown", options->unknown, "Only if there are exactly this many")
      ->transform(whole_number(0));
  discard->footer(
      "Such packs may have records that a recovery has lost. Only 'cairn restore --history'\n"
      "before the takeover saves those. Erasure waits until the packs are gone.\n\n"
      "Example:\n  cairn history discard --unknown 3 --yes\n");
  discard->callback(session.callback(run_history_discard, options));
  for (CLI::App* one : {takeover, discard})
    one->add_flag("--yes,-y", session.options.yes, "Do not ask first");
}

}  // namespace cairn::cli
