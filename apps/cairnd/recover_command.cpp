// Recovery takes effect with one rename of meta.toml, which gives the node a new cluster id. From
// then on no old member can link to it. Its next start appends the new configuration to the log:
// see node_actors::continue_alone.
#include "apps/cairnd/recover_command.hpp"

#include "actors/cluster/roster.hpp"
#include "actors/replica/announced_flags.hpp"
#include "actors/replica/promotion.hpp"
#include "actors/replica/survivor.hpp"
#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "actors/streams/files/file_set.hpp"
#include "actors/streams/live/stream_holes.hpp"
#include "actors/streams/stream_store.hpp"
#include "apps/cairnd/node.hpp"
#include "apps/cairnd/stopped_node.hpp"
#include "apps/cairnd/voter_survey.hpp"
#include "net/explain/settings_text.hpp"
#include "proto/breaks.hpp"
#include "storage/base/checksum.hpp"
#include "storage/base/text.hpp"
#include "storage/files/posix_env.hpp"
#include "storage/files/retired_file.hpp"
#include "storage/log/verify.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <set>

namespace cairn::apps {

namespace {

/// What depends on writes that the node may have missed.
struct at_risk {
  std::size_t transactional_ids = 0;
  std::vector<std::string> open_transactions;  // escaped
  bool has_packs = false;
  std::vector<std::string> compacted_streams;
  std::vector<std::string> webhooks;  // each with its URL
  v1::BreaksRow breaks;
  std::vector<std::string> with_previous_ids;  // subscriptions
};

bool may_repeat_previous_id(const actors::stream_state& state, const actors::subscription& one) {
  if (one.is_behind() && proto::may_show_previous_id(state.breaks().head(), one.position()))
    return true;
  return std::ranges::any_of(one.ranges().by_time(), [&](const auto& item) {
    const actors::range& r = *one.ranges().find(item.second);
    const actors::stream_row* const s = state.find(r.stream);
    return s != nullptr && r.next < state.breaks().border(*s);
  });
}

at_risk find_risks(const actors::stream_state& state) {
  at_risk found;
  found.transactional_ids = state.transactions().all().size();
  for (const auto& [position, t] : state.transactions().open())
    found.open_transactions.push_back(proto::cursor_of_group(t->row.id()));
  found.has_packs = state.history().object_after(0) != nullptr;
  for (const auto* const s : state.streams()) {
    if (s->settings().compact != 0) found.compacted_streams.push_back(s->name);
  }
  found.breaks = state.breaks().head();
  for (const auto& [name, one] : state.subscriptions().all()) {
    if (may_repeat_previous_id(state, *one)) found.with_previous_ids.emplace_back(name);
    if (!one->settings().has_webhook() || one->settings().paused()) continue;
    found.webhooks.push_back(
        fmt::format("{} ({})", name, clean_text(one->settings().webhook().url())));
  }
  return found;
}

/// The subscriptions that may still have to deliver a record from `position` on, for which
/// --replace keeps no previous stream id. If all entries are known to be committed, that happens
/// only in the streams of open transactions.
std::vector<std::string> find_rekeyed(const actors::stream_state& state, record_offset position,
                                      bool all_committed) {
  std::set<std::string_view> open_streams;
  for (const auto& [start, range] : state.transactions().open_ranges().all())
    open_streams.insert(state.find(start.first)->name);
  std::vector<std::string> names;
  for (const auto& item : state.subscriptions().all()) {
    const actors::subscription& one = *item.second;
    if (one.match_end() <= position.value()) continue;
    if (!one.is_behind() && one.ranges().by_time().empty()) continue;
    const auto is_selected = [&one](std::string_view stream) {
      return proto::selects(one.settings(), stream);
    };
    if (!all_committed || std::ranges::any_of(open_streams, is_selected))
      names.push_back(one.name());
  }
  return names;
}

std::string first_names(std::span<const std::string> names) {
  constexpr std::size_t k_named_max = 100;
  if (names.size() <= k_named_max) return fmt::format("{}", fmt::join(names, ", "));
  return fmt::format("{} and {} more", fmt::join(names.first(k_named_max), ", "),
                     names.size() - k_named_max);
}

void print_risks(const at_risk& risks) {
  if (!risks.open_transactions.empty()) {
    fmt::print(
        "- These transactions will be ABORTED, even if a lost write has committed them: {}\n",
        first_names(risks.open_transactions));
  }
  if (risks.transactional_ids > 0)
    fmt::print(
        "- Transactional producers must initialise again. They cannot commit before that.\n");
  if (!risks.has_packs) return;
  fmt::print(
      "- Older records that a lost write has deleted or trimmed may be gone from the bucket.\n");
  if (risks.compacted_streams.empty()) return;
  fmt::print(
      "- These compacted streams may lack keys: {}\n"
      "  A key is LOST if a lost write has replaced it, and the bucket was compacted since. That\n"
      "  can happen if this node was removed, if this is an older copy of its directory, or under\n"
      "  a leader older than 0.11.0. A backup or 'cairn restore --history' may have those keys.\n",
      first_names(risks.compacted_streams));
}

/// The state found on a stopped node.
struct remains {
  raft::configuration members;
  proto::cluster_context context;
  raft::log_position last;
  record_offset next_position;
  unix_ms last_ms = 0;
  std::size_t unconfirmed_count = 0;             // entries that are not known to be committed
  bool half_filled = false;                      // it was catching up, and may have holes
  std::map<std::string, std::uint64_t> holes{};  // see actors::find_holes
  set_values settings{};
  at_risk risks{};
  std::uint64_t rules = 0;             // see stream_state
  shown_position sure_position{};      // from here on, the old cluster may have shown other records
  std::vector<std::string> rekeyed{};  // see find_rekeyed
};

struct recover_options {
  std::string path;
  std::string confirmation;
  bool replaces = false;
  bool accepts_damage = false;
  bool accepts_holes = false;
};

result<remains> read_remains(actors::log_store& store, raft::node_id self) {
  auto found = actors::examine_survivor(store);
  if (!found) return found.error();
  const auto members = store.last_configuration();
  if (!members) return members.error();
  const auto context = actors::context_of(*members);
  if (!context) return context.error();
  const bool is_doubted = actors::has_doubtful_tail(found->boot, self);
  const record_offset sure = is_doubted ? found->stable_before_tail : found->stable;
  auto rekeyed = store.streams()->with_state(
      [&](const auto& state, const auto&) { return find_rekeyed(state, sure, !is_doubted); });
  const log_jumps jumps = store.streams()->jumps();
  return remains{.members = *members,
                 .context = *context,
                 .last = {found->boot.last, store.log().last_term()},
                 .next_position = found->boot.next_offset,
                 .last_ms = found->boot.last_timestamp_ms,
                 .unconfirmed_count =
                     actors::got_only_committed(found->boot, self) ? 0 : found->unconfirmed_count,
                 .half_filled = found->half_filled,
                 .holes = std::move(found->holes),
                 .settings = store.streams()->report_settings().set,
                 .risks = store.streams()->with_state(
                     [](const auto& state, const auto&) { return find_risks(state); }),
                 .rules = store.streams()->summary().rules,
                 .sure_position = jumps.shown(jumps.before(sure)),
                 .rekeyed = std::move(rekeyed)};
}

status check_holes(const std::string& path, const remains& found, bool accepted) {
  if (!found.half_filled && found.holes.empty()) return {};
  for (const auto& [stream, end] : found.holes)
    fmt::print("HOLE           stream {} lacks records below offset {}\n", stream, end);
  if (accepted) return {};
  return error{
      errc::unavailable,
      fmt::format(
          "{} has not finished copying the log, and {} holes (missing records). Use "
          "another node, or a backup. If the other nodes still run, start this one and wait "
          "until it is ready. As a last resort, add --accept-holes; after the recovery, trim "
          "each stream marked HOLE to the offset shown",
          path, found.holes.empty() ? "may have" : "has")};
}

status end_gaps_with_log(storage::env& env, actors::log_store& store) {
  actors::file_set files(env, store.config().directory);
  const auto saved = files.read();
  if (!saved) return saved.error();
  files.resume(*saved);
  return store.streams()->with_state(
      [&](const auto& state, const auto&) { return actors::shorten_gaps(files, state); });
}

result<remains> find_remains(storage::env& env, const data_directory& data,
                             bool ends_gaps = false) {
  actors::log_store_config config;
  config.directory = data.log_path(config.name);
  storage::recovery_report report;
  auto store = actors::log_store::open(
      env, config, std::make_shared<actors::admission_control>(actors::log_limits{}),
      std::make_shared<actors::log_observer>(), report);
  if (!store) return store.error();
  auto found = read_remains(**store, raft::node_id(data.identity().number));
  if (found && ends_gaps) {
    if (auto ended = end_gaps_with_log(env, **store); !ended) found = ended.error();
  }
  if (auto closed = (*store)->close(); found && !closed) return closed.error();
  return found;
}

// Opening a log reads only a part of it. Returns the number of damaged places.
result<std::size_t> print_damage(storage::env& env, const data_directory& data) {
  const auto directory = data.log_path(actors::log_store_config().name);
  fmt::print(stderr, "Verifying all data in {}...\n", directory);
  const auto report = storage::verify_log(env, directory, [](std::uint64_t, std::uint64_t) {});
  if (!report) return report.error();
  std::size_t count = 0;
  for (const auto& one : report->findings) {
    if (one.level != storage::verify_finding::severity::damage) continue;
    fmt::print("DAMAGE         {}: at byte {}: {}\n", one.file, one.position_bytes, one.what);
    ++count;
  }
  for (const error& one : actors::stream_files(env, directory).verify()) {
    fmt::print("DAMAGE         {}\n", one.detail);
    ++count;
  }
  return count;
}

/// Valid only for this directory with this log, so a script cannot repeat it later or elsewhere.
std::string confirmation_code(const node_identity& node, const remains& found) {
  const auto facts = fmt::format("{} {} {} {}", node.data_id, node.cluster_id,
                                 found.last.term.value(), found.last.index.value());
  return fmt::format("{:08x}", checksum32(as_byte_span(facts)));
}

void print_changed_settings(const node_identity& node, const remains& found) {
  flags_by_member members = actors::announced_flags(found.members);
  const cluster_settings before = settings_in_effect(found.settings, members);
  std::erase_if(members, [&](const auto& one) { return one.first != node.node_id; });
  const auto forecast =
      console::forecast_settings(before, settings_in_effect(found.settings, members));
  if (members.empty() || forecast.lines.empty()) return;
  fmt::print(
      "- Only this node's flags will count. To avoid these changes, correct them first:\n  {}\n",
      fmt::join(forecast.lines, "\n  "));
}

void print_remains(const node_identity& node, const remains& found) {
  const std::string time = utc_text(found.last_ms);
  fmt::print("node           {}\ncluster        {}\n", node.node_id, node.cluster_id);
  for (const auto& member : actors::current_members(found.members, found.context)) {
    const bool votes = found.members.is_voter(raft::node_id(member.number));
    fmt::print("member         {}, {} at {}\n", member.node_id,
               votes            ? "voter"
               : member.standby ? "standby"
                                : "learner",
               member.peer);
  }
  fmt::print(
      "last entry     term {0}, index {1}, written {2}\n"
      "next position  {3}\n\n"
      "If you continue with this node:\n"
      "- Any writes after {2} (position {3} and later) will be LOST:\n"
      "  records, cursors, deletions and settings. This node cannot know how many there\n"
      "  were. New records will reuse the offsets of the lost ones.\n"
      "- Old members cannot join the new cluster. If a majority of them starts, the old\n"
      "  cluster accepts writes again: keep them stopped.\n",
      found.last.term.value(), found.last.index.value(), time, found.next_position.value());
  if (!found.holes.empty()) {
    fmt::print("- Reads in a HOLE fail until you trim its stream to the offset shown.\n");
  }
  if (found.unconfirmed_count > 0) {
    fmt::print("- Entries that may be uncommitted: {}. They will be kept.\n",
               found.unconfirmed_count);
  }
  if (!found.members.is_voter(raft::node_id(node.number))) {
    fmt::print("- This node is not a voter, so it may be far behind.\n");
  }
  print_risks(found.risks);
  print_changed_settings(node, found);
  const bool stands_by =
      raft::holds(actors::standbys_of(found.members), raft::node_id(node.number));
  const bool is_awaited = found.context.version >= proto::k_cluster_version_one_history;
  // Also if it knows no pack: the others may have begun to upload while it was down.
  fmt::print(
      "- With --history-target, a takeover of the bucket must follow ('cairn history takeover').\n"
      "  Until then, this node cannot read objects that were rewritten while it was down.\n"
      "  If the other nodes {} before the takeover, they can DELETE objects that it needs.\n",
      !stands_by   ? "return"
      : is_awaited ? "remove it"
                   : "still run");
  if (found.context.version < proto::k_cluster_version_settings) {
    fmt::print("  Objects that were rewritten below cluster version {} are LOST to it.\n",
               proto::k_cluster_version_settings);
  }
}

/// Older nodes do not understand the refusal `replaced`.
bool can_replace(const remains& found) {
  return found.context.version >= proto::k_cluster_version_one_history;
}

void print_doubted_places(const remains& found) {
  const std::uint64_t sure = found.sure_position.value();
  if (sure >= found.next_position.value()) return;
  fmt::print(
      "- If the old cluster later elected a leader or committed a transaction, its readers may\n"
      "  have seen other records from position {} on. With --replace, they get an error",
      sure);
  if (found.rules >= proto::k_cluster_version_proofs) {
    fmt::print(
        ":\n  revert these to position {} when they do. The records that this node has from there\n"
        "  on get new positions.\n",
        sure);
    return;
  }
  // These records keep their positions, which new readers get too. So no node can refuse them.
  fmt::print(
      ", EXCEPT\n"
      "  those with a saved position from {1} to {2}: revert these to position {0} yourself.\n"
      "  WARNING: only from cluster version {3} do those readers get the error too.\n",
      sure, sure + 1, found.next_position.value(), proto::k_cluster_version_proofs);
}

void print_changed_keys(const remains& found) {
  const std::vector<std::string>& earlier = found.risks.with_previous_ids;
  if (found.rekeyed.empty() && earlier.empty()) return;
  if (!found.rekeyed.empty()) {
    fmt::print(
        "- WARNING: --replace can change idempotency keys in these subscriptions: {}\n"
        "  Their records from position {} on can get a new stream id and webhook-id. If the old\n"
        "  cluster has delivered one of them, a worker may apply it twice.\n",
        first_names(found.rekeyed), found.sure_position.value());
  }
  if (!earlier.empty()) {
    fmt::print("- WARNING: with --replace, {}.\n",
               proto::changed_keys_text(found.risks.breaks, first_names(earlier)));
  }
  fmt::print("  Effect keys (STREAM:OFFSET:UNIX_MILLISECONDS) do not change.\n");
}

void print_fate_of_clients(const remains& found, bool replaces) {
  if (found.rules < proto::k_cluster_version_breaks) {
    fmt::print(
        "- WARNING: readers with saved offsets or positions may SKIP new records. Reset them.\n"
        "  From cluster version {}, --replace gives them an error instead.\n",
        proto::k_cluster_version_breaks);
  } else if (replaces) {
    fmt::print(
        "- With --replace, streams get new ids, and new records get much higher positions.\n"
        "  A reader that has seen lost records gets the error 'rolled-back'. A reader that saves\n"
        "  an offset without its stream id gets no error: reset it.\n");
  } else {
    fmt::print(
        "- Without --replace, readers with saved offsets or positions may SKIP new records.\n");
  }
  if (found.rules < proto::k_cluster_version_breaks) return;
  print_doubted_places(found);
  print_changed_keys(found);
}

void print_fate_of_old_cluster(const remains& found, bool replaces) {
  print_fate_of_clients(found, replaces);
  if (!can_replace(found)) {
    fmt::print(
        "- WARNING: --replace has no effect below cluster version {}; this cluster has version "
        "{}.\n"
        "  Nothing stops the old nodes if they return.\n",
        proto::k_cluster_version_one_history, found.context.version);
  } else if (replaces) {
    fmt::print(
        "- With --replace, each old node retires (stops accepting writes) when it reaches this\n"
        "  one. So keep this node at its old address.\n");
  } else {
    fmt::print(
        "- Without --replace, the old cluster is left alone, which suits a test of a copy.\n"
        "  If it is gone, add --replace: each old node then retires (stops accepting writes) when\n"
        "  it reaches this one at its old address.\n");
  }
  if (replaces || found.risks.webhooks.empty()) return;
  fmt::print(
      "- A test copy would CALL these webhooks, unless it starts without --webhook-allow:\n  "
      "{}\n",
      first_names(found.risks.webhooks));
}

std::string_view voter_reply_text(voter_reply reply) {
  switch (reply) {
    case voter_reply::running:
      return "answers: it is still running";
    case voter_reply::unidentified:
      return "answers without an identity, as a running node with TLS does";
    case voter_reply::stranger:
      return "does not answer: a node outside this cluster has its address";
    case voter_reply::none:
      break;
  }
  return "does not answer";
}

void print_running_voters(const node_identity& node, const remains& found) {
  auto voters = actors::current_members(found.members, found.context);
  if (voters.size() < 2) return;  // no other node would dial this one, and retire
  std::erase_if(voters, [&found](const proto::cluster_member& member) {
    return !found.members.is_voter(raft::node_id(member.number));
  });
  const std::vector<voter_reply> replies = survey_voters(voters, node.cluster_id);
  std::string lines;
  bool any_answers = false;
  for (std::size_t i = 0; i < voters.size(); ++i) {
    const bool answers =
        replies[i] == voter_reply::running || replies[i] == voter_reply::unidentified;
    any_answers = any_answers || answers;
    // This node is stopped. If its address answers, the directory is a copy.
    if (!answers && voters[i].number == node.number) continue;
    lines += fmt::format("  {} at {} {}\n", voters[i].node_id, voters[i].peer,
                         voter_reply_text(replies[i]));
  }
  if (lines.empty()) return;
  fmt::print("\nThe voters of the old cluster, as seen from this machine:\n{}", lines);
  if (!any_answers) {
    fmt::print("A broken network looks the same, so make sure that they are stopped.\n");
    return;
  }
  fmt::print(
      "WARNING: the old cluster may still be running. Check it with 'cairn cluster members'.\n"
      "If it has a leader, you need no recovery{}.\n",
      can_replace(found) ? ", and --replace would STOP it" : "");
}

status preview_recovery(storage::env& env, const data_directory& data, const remains& found,
                        const recover_options& asked) {
  const auto damaged = print_damage(env, data);
  if (!damaged) return damaged.error();
  const auto retired = storage::read_retired_file(env, data.path());
  if (!retired) return retired.error();
  print_remains(data.identity(), found);
  if (const std::optional<retirement_facts>& facts = *retired) {
    fmt::print("- After the recovery, the node accepts writes again. At present, {}.\n",
               facts->what());
  } else if (!found.members.joint() &&
             found.members.voters == raft::node_set{raft::node_id(data.identity().number)}) {
    fmt::print("- This node is the only voter. Unless this directory is a copy, just start it.\n");
  }
  print_fate_of_old_cluster(found, asked.replaces);
  if (*damaged > 0) {
    fmt::print(
        "- The damaged records will be LOST. While they are in the log, backups fail and\n"
        "  new nodes cannot catch up. After the recovery, start the node once, stop it, and run\n"
        "  'cairnd accept-loss'.\n");
    if (!asked.accepts_damage) {
      return error{errc::corruption, data.path() +
                                         " is damaged: use another node, or a backup. If you have "
                                         "neither, add --accept-damage"};
    }
  }
  print_running_voters(data.identity(), found);
  const std::string command = fmt::format("cairnd recover --data-dir {} --confirm {}{}",
                                          data.path(), confirmation_code(data.identity(), found),
                                          asked.accepts_holes ? " --accept-holes" : "");
  fmt::print(
      "\nRecovery has not started.\n"
      "1. On each remaining node, run 'cairnd recover' WITHOUT --confirm.\n"
      "2. Choose the node with the highest term; if equal, the highest index.\n"
      "3. Keep all other nodes stopped. On the chosen node only, run one of these.\n"
      "   For a test copy of a cluster that still runs:\n  {0}\n"
      "   If the old cluster is gone:\n  {0} --replace\n",
      command);
  return {};
}

void print_next_steps(const node_identity& node) {
  fmt::print(
      "Node {} is now the only member of cluster {}.\n"
      "1. If it has a backup target, set one outside it. Keep the old backups: they may contain\n"
      "   records that this node lacks.\n"
      "2. Start the node as usual.\n"
      "3. With --history-target, keep the target, and run 'cairn history takeover'. It rebuilds\n"
      "   the objects that were rewritten while this node was down. (Below cluster version 7,\n"
      "   delete the object 'owner' instead; see docs/reference/versions.md.) To save lost\n"
      "   records from the bucket, first run 'cairn restore --history' into another cluster.\n"
      "4. Add nodes with empty data directories and --join.\n"
      "With --auth-policy, repeat recent revocations of tokens and rules before clients connect:\n"
      "this node may have missed them. See 'cairn tokens list' and 'cairn auth list'.\n",
      node.node_id, node.cluster_id);
}

status check_code(const recover_options& asked, const node_identity& node, const remains& found) {
  if (asked.confirmation == confirmation_code(node, found)) return {};
  return error{errc::invalid_argument,
               fmt::format("--confirm {}: wrong code for the current log in {}; run the command "
                           "without --confirm first",
                           asked.confirmation, asked.path)};
}

/// Until the node starts, the command may be repeated, also to add a forgotten --replace.
status repeat_recovery(storage::env& env, data_directory& data, const recover_options& asked) {
  if (auto ended = storage::remove_retired_file(env, data.path()); !ended) return ended;
  node_identity old = data.identity();
  old.cluster_id = old.recovered_from;
  if (old.cluster_id.empty() || old.replaces()) {
    print_next_steps(data.identity());
    return {};
  }
  const auto found = find_remains(env, data);
  if (!found) return found.error();
  const bool replaces = asked.replaces && !asked.confirmation.empty() && can_replace(*found);
  if (replaces) {
    if (auto right = check_code(asked, old, *found); !right) return right;
    if (auto replaced = data.replace_old_cluster(); !replaced) return replaced;
  }
  print_next_steps(data.identity());
  print_fate_of_old_cluster(*found, replaces);
  if (!replaces && can_replace(*found)) {
    fmt::print(
        "Until the node starts, you can still add --replace:\n"
        "  cairnd recover --data-dir {} --confirm {} --replace\n",
        data.path(), confirmation_code(old, *found));
  }
  return {};
}

status recover_directory(const recover_options& asked) {
  const auto env = storage::make_posix_env();
  auto data = open_stopped_node(*env, asked.path);
  if (!data) return data.error();
  const node_identity& node = data->identity();
  if (node.recovering) return repeat_recovery(*env, *data, asked);
  if (!node.is_member())
    return error{errc::invalid_argument, asked.path + " does not belong to a cluster"};
  const auto found = find_remains(*env, *data);
  if (!found) return found.error();
  if (auto whole = check_holes(asked.path, *found, asked.accepts_holes); !whole) return whole;
  if (asked.confirmation.empty()) return preview_recovery(*env, *data, *found, asked);
  if (auto right = check_code(asked, node, *found); !right) return right;
  if (found->half_filled) {
    if (const auto again = find_remains(*env, *data, true); !again) return again.error();
  }
  if (auto begun = data->begin_recovery(asked.replaces && can_replace(*found)); !begun)
    return begun;
  // Last: with its old cluster id, the node must stay retired.
  if (auto ended = storage::remove_retired_file(*env, data->path()); !ended) return ended;
  print_next_steps(node);
  print_changed_settings(node, *found);
  print_fate_of_old_cluster(*found, asked.replaces);
  return {};
}

}  // namespace

int run_recover(int argc, char** argv) {
  CLI::App app{
      "Makes a stopped node the only member of a new cluster, with the records that it has.\n"
      "Use it if a majority of the voters is lost permanently. Acknowledged records may be lost.\n"
      "Use it also before you start a copy of a data directory, or to let a retired node accept\n"
      "writes again. Without --confirm, it only shows what would happen, and which voters answer.",
      "cairnd recover"};
  recover_options asked;
  app.add_option("--data-dir", asked.path, "the node's data directory")
      ->type_name("DIR")
      ->required();
  app.add_option("--confirm", asked.confirmation,
                 "confirmation code; run without --confirm to get it")
      ->type_name("CODE");
  app.add_flag("--replace", asked.replaces,
               "declare the old cluster gone: its nodes stop accepting writes, and\n"
               "readers of lost records get an error. Do not use it on a test copy");
  app.add_flag("--accept-damage", asked.accepts_damage,
               "print the confirmation code even if stored data is damaged");
  app.add_flag("--accept-holes", asked.accepts_holes,
               "continue even if the node was still catching up, and lacks records");
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& e) {
    return app.exit(e) == 0 ? k_exit_ok : k_exit_bad_configuration;
  }
  return exit_code_of(app.get_name(), recover_directory(asked));
}

}  // namespace cairn::apps
