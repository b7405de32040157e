#include "apps/backup/restore.hpp"
#include "apps/doctor/doctor.hpp"
#include "apps/doctor/doctor_retirement.hpp"
#include "apps/session/json_fields.hpp"
#include "net/explain/advice.hpp"
#include "net/explain/human.hpp"
#include "net/text/rfc3339.hpp"
#include "proto/cluster_version.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <fmt/format.h>
#include <set>

namespace cairn::console {

namespace {

namespace json = boost::json;
using backup::wall_clock_ms;
using cli::cluster_api;
using cli::listed_member;
using cli::objects_in;
using cli::text_in;
using net::number_of;

constexpr std::chrono::milliseconds k_member_timeout{5'000};
/// A larger spread does not harm the log, but it shows that NTP is not working, and tokens expire
/// by each node's own clock.
constexpr std::int64_t k_clock_spread_ms_max = 1'000;
/// Enough for the default of --max-connections.
constexpr double k_open_files_wanted = 11'000;
/// The mean of fewer syncs says too little about a disk.
constexpr double k_syncs_min = 100;
constexpr double k_log_ahead_s_max = 60;
constexpr std::size_t k_stream_names_max = 5;
// As in docs/alerts.yml.
constexpr double k_expiry_warning_s = 14 * 86'400;
constexpr double k_open_files_share_max = 0.8;
constexpr double k_backup_intervals_max = 1.5;
constexpr double k_upload_delay_s_max = 3600;

std::string seconds_text(double seconds) {
  return duration_text(static_cast<std::uint64_t>(std::fmin(std::abs(seconds), 1e12) * 1000));
}

/// The /metrics of a node.
struct scrape {
  std::string node;
  std::string text;

  /// The first sample of this name whose labels contain `label`.
  [[nodiscard]] std::optional<double> find(std::string_view name,
                                           std::string_view label = {}) const {
    const auto start = fmt::format("\n{}", name);
    for (auto at = text.find(start); at != std::string::npos; at = text.find(start, at + 1)) {
      auto rest = std::string_view(text).substr(at + start.size());
      rest = rest.substr(0, rest.find('\n'));
      if (rest.find_first_of(" {") != 0 || rest.find(label) == std::string_view::npos) continue;
      rest.remove_prefix(rest.rfind(' ') + 1);
      if (rest.starts_with('+')) rest.remove_prefix(1);  // +Inf
      double value = 0;
      if (std::from_chars(rest.begin(), rest.end(), value).ec == std::errc()) return value;
    }
    return std::nullopt;
  }
};

/// Keeps the advice only if something is wrong.
finding verdict(std::string_view topic, bool wrong, std::string text, std::string advice) {
  return {topic, wrong ? weight::bad : weight::good, std::move(text),
          wrong ? std::move(advice) : ""};
}

/// Leader, lag, refusals and faults, without the history of elections.
void add_explanation(const json::object& explained, std::vector<finding>& into) {
  for (const auto& one : objects_in(explained, "findings")) {
    const auto* known = std::ranges::find(k_topics, text_in(one, "topic"));
    const auto topic = known == std::end(k_topics) ? k_topic_nodes : *known;
    const auto severity = text_in(one, "severity");
    const auto how = severity == "good"  ? weight::good
                     : severity == "bad" ? weight::bad
                                         : weight::note;
    if (topic == k_topic_election && how != weight::bad) continue;
    const auto advice = text_in(one, "advice");
    into.push_back({topic, how, text_in(one, "text"), advice == "-" ? "" : advice});
  }
}

/// Reports only notes, because all of this is normal during an upgrade or a move.
void check_members(std::uint64_t active, const std::vector<listed_member>& members,
                   std::vector<finding>& into) {
  std::map<std::string, std::vector<std::string>> by_version;
  std::size_t voters = 0;
  bool held = active < proto::k_cluster_version_max;
  for (const auto& one : members) {
    by_version[one.release == "-" ? "unknown" : one.release].push_back(one.id);
    if (one.role == "voter") ++voters;
    held = held || one.max_cluster_version > active;
  }
  std::vector<std::string> groups;
  for (const auto& [version, nodes] : by_version)
    groups.push_back(fmt::format("{} on {}", version, names_text(nodes)));
  const bool mixed = held || groups.size() > 1;
  into.push_back({"versions", mixed ? weight::note : weight::good,
                  fmt::format("The release is {}. The cluster version is {}.",
                              fmt::join(groups, "; "), active),
                  mixed ? "An upgrade may be unfinished: see 'cairn cluster version'." : ""});
  if (voters > 0 && voters % 2 == 0) {
    into.push_back(
        {"voters", weight::note,
         fmt::format("{} voters tolerate no more failures than {} voters.", voters, voters - 1),
         "Use an odd number."});
  }
}

/// How far a node's clock is ahead of this machine's: a range, because the request takes time.
struct clock_offset {
  std::string node;
  std::int64_t least_ms = 0;
  std::int64_t most_ms = 0;
};

void check_clocks(const std::vector<clock_offset>& clocks, std::vector<finding>& into) {
  if (clocks.empty()) return;
  const auto ahead = std::ranges::max(clocks, {}, &clock_offset::least_ms);
  const auto behind = std::ranges::min(clocks, {}, &clock_offset::most_ms);
  const auto text = [](std::int64_t ms) { return seconds_text(static_cast<double>(ms) / 1000); };
  const char* const advice = "Turn on NTP on all machines: see 'timedatectl'.";
  if (const auto apart = ahead.least_ms - behind.most_ms; apart > k_clock_spread_ms_max) {
    into.push_back({"clocks", weight::bad,
                    fmt::format("The clock of {} is at least {} ahead of the clock of {}.",
                                ahead.node, text(apart), behind.node),
                    advice});
    return;
  }
  std::int64_t bound_ms = 1;
  for (const auto& one : clocks)
    bound_ms = std::max({bound_ms, -one.least_ms, one.most_ms});
  const bool close = bound_ms <= k_clock_spread_ms_max;
  into.push_back(
      {"clocks", close ? weight::good : weight::note,
       fmt::format("The nodes' clocks differ from this machine's by up to {}.", text(bound_ms)),
       close ? "" : advice});
}

void check_disk(const scrape& of, std::vector<finding>& into) {
  const auto count = of.find("cairn_log_sync_seconds_count").value_or(0);
  const auto total_s = of.find("cairn_log_sync_seconds_sum").value_or(0);
  const auto is_judged = [about = "The disk of " + of.node + " is"](const finding& one) {
    return one.text.starts_with(about);
  };
  if (count < k_syncs_min && std::ranges::none_of(into, is_judged)) {
    into.push_back({"disk", weight::note,
                    fmt::format("The disk speed of {} is unknown: too few writes so far.", of.node),
                    "'cairn doctor DATA_DIR' measures it."});
  } else if (count >= k_syncs_min) {
    const auto mean_ms = total_s * 1000 / count;
    // The explanation judges the last minute, and knows if the load was the cause.
    into.push_back(
        {"disk", mean_ms > k_slow_sync_ms ? weight::note : weight::good,
         fmt::format("A sync on {} took {:.2f} ms on average since its start.", of.node, mean_ms)});
  }
  if (const auto free = of.find("cairn_disk_free_bytes")) {
    into.push_back(
        verdict("space", *free < k_free_bytes_min,
                fmt::format("{} has {:.1f} GiB of free disk space.", of.node, *free / (1U << 30U)),
                k_advice_full));
  }
  if (of.find("cairn_data_directory_moved") > 0) {
    into.push_back({"data", weight::bad,
                    "The data directory of " + of.node +
                        " was renamed or moved, or a link to it was switched. The node still uses "
                        "it, but would not find it after a restart.",
                    "Move it back, or correct --data-dir before the node restarts."});
  }
  if (of.find("cairn_log_damaged_entries") > 0 || of.find("cairn_streams_damaged_files") > 0) {
    into.push_back({"damage", weight::bad, of.node + " has damaged data that is not repaired yet.",
                    "Start any stopped nodes. Do not restart " + of.node + ". See " +
                        manual_page("docs/runbooks/damage.md") + '.'});
  }
}

void check_open_files(const scrape& of, std::vector<finding>& into) {
  const auto used = of.find("process_open_fds");
  const auto limit = of.find("process_max_fds");
  if (!used || !limit) return;
  const auto how = *used > *limit * k_open_files_share_max ? weight::bad
                   : *limit < k_open_files_wanted          ? weight::note
                                                           : weight::good;
  into.push_back(
      {"files", how,
       fmt::format("{} has {:.0f} of at most {:.0f} files open.", of.node, *used, *limit),
       how == weight::good
           ? ""
           : "Each connection needs a file descriptor: raise LimitNOFILE= or 'ulimit -n'."});
}

void check_certificates(const scrape& of, std::vector<finding>& into) {
  const auto own = of.find("cairn_tls_expiry_timestamp_seconds", "certificate=\"node\"");
  const auto ca = of.find("cairn_tls_expiry_timestamp_seconds", "certificate=\"ca\"");
  if (!own || !of.find("cairn_auth_refusals_total")) {
    into.push_back({"security", weight::note,
                    fmt::format("{} runs without {}.", of.node, own ? "a policy" : "TLS"),
                    "If others can reach it, see " + manual_page("docs/operate/deploy.md") + '.'});
  }
  if (const auto other = of.find("cairn_tls_expiry_timestamp_seconds", "certificate=\"public\"")) {
    const auto left_s = *other - static_cast<double>(wall_clock_ms()) / 1000;
    into.push_back(verdict(
        "certificates", left_s < k_expiry_warning_s,
        fmt::format("The public certificate of {} {} {}.", of.node,
                    left_s < 0 ? "has been expired for" : "expires in", seconds_text(left_s)),
        "Replace the files of --tls-public-cert and --tls-public-key."));
  }
  if (!own || !ca) return;
  const auto left_s = std::min(*own, *ca) - static_cast<double>(wall_clock_ms()) / 1000;
  into.push_back(verdict(
      "certificates", left_s < k_expiry_warning_s,
      fmt::format("The {} of {} {} {}.", *ca <= *own ? "CA" : "certificate", of.node,
                  left_s < 0 ? "has been expired for" : "expires in", seconds_text(left_s)),
      *ca <= *own ? "Rotate the CA: see " + manual_page("docs/operate/certificates.md") + '.'
                  : fmt::format("Run 'cairn certs node {} --renew' and copy the files.", of.node)));
}

void check_backup_reach(const scrape& of, const cluster_api& api, std::vector<finding>& into) {
  const auto interval_s = of.find("cairn_backup_interval_seconds");
  if (!interval_s) return;
  const auto answer = api.settings();
  if (!answer) return;  // check_settings() reports it
  const cluster_settings& settings = answer->report.values;
  const std::uint64_t keep = settings.backup_keep;
  const double reach_s = *interval_s * static_cast<double>(keep);
  if (keep == 0 || reach_s >= 86'400 || settings.backup_keep_days > 0) return;
  into.push_back(
      {"backup", weight::note,
       fmt::format("The backups of {} reach back only {}: backup_keep is {}, and "
                   "backup_keep_days is 0.",
                   of.node, seconds_text(reach_s), keep),
       "To survive a mistake that is found later, run 'cairn settings set backup_keep_days 14'."});
}

void check_backup(const scrape& of, std::vector<finding>& into) {
  const auto age_s = of.find("cairn_backup_age_seconds");
  const auto interval_s = of.find("cairn_backup_interval_seconds");
  const char* const advice =
      "Check the target's space, owner and access key; 'journalctl -u cairn' has the cause. "
      "Meanwhile run 'cairn backup DIR'.";
  if (!age_s || !interval_s) {
    into.push_back(
        {"backup", weight::note, of.node + " has no backup schedule.",
         "Set backup_target in its configuration, unless you run 'cairn backup' yourself."});
  } else if (of.find("cairn_backup_failing") > 0) {
    into.push_back(
        {"backup", weight::bad, "Scheduled backups are failing on " + of.node + ".", advice});
  } else if (std::isinf(*age_s)) {
    into.push_back({"backup", weight::note, of.node + " has not finished a backup yet.",
                    "Check again after its interval."});
  } else {
    into.push_back(verdict(
        "backup", *age_s > *interval_s * k_backup_intervals_max,
        fmt::format("The latest backup of {} is {} old.", of.node, seconds_text(*age_s)), advice));
  }
}

void check_history(const scrape& of, const cluster_api& node, std::vector<finding>& into) {
  const double delay_s = of.find("cairn_history_delay_seconds").value_or(0);
  const auto size = [&](std::string_view name) {
    return bytes_text(
        static_cast<std::uint64_t>(std::fmin(std::abs(of.find(name).value_or(0)), 1e18)));
  };
  if (of.find("cairn_history_trouble") > 0) {
    auto log = node.log_totals();
    const auto* const history = log ? log->fields["history"].if_object() : nullptr;
    const std::string cause = history != nullptr ? text_in(*history, "trouble") : "";
    into.push_back({"history", weight::bad,
                    fmt::format("{} has trouble with the bucket{}{}.", of.node,
                                cause.empty() ? "" : ": ", cause),
                    "All nodes need the same target, and credentials for it. See " +
                        manual_page("docs/runbooks/bucket.md") + '.'});
  } else if (delay_s > k_upload_delay_s_max) {
    into.push_back({"history", weight::bad,
                    fmt::format("{} reports that uploads to the bucket have lagged for {}.",
                                of.node, seconds_text(delay_s)),
                    "Check the leader, and its network to the bucket."});
  } else if (of.find("cairn_history_packs") > 0) {
    into.push_back({"history", weight::good,
                    fmt::format("{} sees {} in the bucket, and caches {}.", of.node,
                                size("cairn_history_bytes"), size("cairn_history_cache_bytes"))});
  }
}

void check_compaction(json::object rounds, std::vector<finding>& into) {
  const double delay_s = static_cast<double>(number_of(rounds, "delay_ms").value_or(0)) / 1000;
  for (const auto& wait : objects_in(rounds, "waits_for")) {
    const bool is_silent = text_in(wait, "reason") == "does not answer";
    into.push_back(
        {"compaction", rounds["overdue"] == true ? weight::bad : weight::note,
         fmt::format("Compaction has waited for {}: {} {}.", seconds_text(delay_s),
                     text_in(wait, "node"), text_in(wait, "reason")),
         std::string(is_silent ? "If that member is down, start it or remove it. " : "") + "See " +
             manual_page("docs/reference/retention.md") + '.'});
  }
}

/// What compaction waits for, and what the leader's last listing of the bucket has found.
void check_upkeep(const cluster_api& api, std::vector<finding>& into) {
  const auto log = api.log_totals();
  if (!log) {
    into.push_back({"unchecked", weight::bad, "Cannot check the log: " + log.error().detail + '.',
                    k_advice_unchecked});
    return;
  }
  check_compaction(net::object_of(log->fields, "compaction"), into);
  json::object history = net::object_of(log->fields, "history");
  if (history["taking_over"] == true)
    into.push_back({"packs", weight::note, "A takeover of the bucket is running.",
                    "Check again in a few minutes."});
  if (const auto missing = number_of(history, "missing"); missing > 0U) {
    into.push_back({"packs", weight::bad,
                    fmt::format("The bucket is missing {}.", count_of(*missing, "pack")),
                    "A pack is an object with uploaded records; one of the wrong size counts as "
                    "missing. After a recovery, run 'cairn history takeover'. Otherwise see " +
                        manual_page("docs/runbooks/bucket.md") + '.'});
  }
  if (const auto unknown = number_of(history, "unknown"); unknown > 0U) {
    const bool erases = number_of(log->fields, "erase_within_ms") > 0U;
    into.push_back({"packs", erases ? weight::bad : weight::note,
                    fmt::format("The bucket has {}{}.", count_of(*unknown, "unknown pack"),
                                erases ? ", so erasure (erased_to) cannot advance" : ""),
                    number_of(history, "missing") > 0U || history["foreign"].is_string()
                        ? "They may be the only copy of some records; keep them for now."
                        : "These are objects that the cluster's log does not list. See 'cairn "
                          "history discard --help'."});
  }
}

finding unfinished_undo(const std::string& stream, const copying::copy_mark& mark) {
  if (mark.is_merge()) {
    return {"undo", weight::bad,
            fmt::format("The merge into '{}' is unfinished. It blocks appends, erasure and the "
                        "pruning of backups.",
                        stream),
            fmt::format("If it is not running, run '{}'.", mark.command(stream))};
  }
  return {
      "undo", weight::bad,
      fmt::format("The undo into '{}' is unfinished. It blocks appends, and keeps the removal at "
                  "position {} on the disks.",
                  stream, mark.removal()->position),
      fmt::format("If it is not running, run its command again, with --position {} in place of "
                  "any --since. To give up, delete the stream.",
                  mark.removal()->position)};
}

/// The streams that unfinished copies block.
class unfinished_copies {
public:
  void add(const proto::saved_stream& s, const log_jumps& jumps, std::vector<finding>& into) {
    const auto mark = copying::copy_mark::of(s).shown(jumps);
    const auto undo = mark.removal();
    if (undo && undos_.size() < k_stream_names_max && undos_.insert(undo->position).second) {
      into.push_back(unfinished_undo(s.name, mark));
    } else if (mark.kind() == copying::copy_kind::import) {
      imports_[mark.command(s.name)].insert(s.name);
    } else if (!mark.text.empty() && ++count_ <= k_stream_names_max) {
      names_.push_back("'" + s.name + "'");
    }
  }

  void report(std::vector<finding>& into) {
    for (const auto& [command, names] : imports_) {
      into.push_back({"import", weight::bad,
                      fmt::format("An unfinished import from Kafka blocks appends to {}.",
                                  copying::some_names(names)),
                      fmt::format("That is normal between passes. Stop the clients in Kafka, and "
                                  "run '{}' with the same --from. To give up, delete the topics.",
                                  command)});
    }
    if (count_ == 0) return;
    if (count_ > names_.size()) names_.push_back(fmt::format("{} more", count_ - names_.size()));
    into.push_back(
        {"restore", weight::bad,
         fmt::format("An unfinished restore blocks appends to {}.", fmt::join(names_, ", ")),
         "If 'cairn restore' or 'cairn undo' is not running, run the same command again."});
  }

private:
  std::set<std::uint64_t> undos_;                     // by the position of the removal
  std::map<std::string, copying::name_set> imports_;  // by the command that resumes them
  std::vector<std::string> names_;                    // the first of all others
  std::size_t count_ = 0;
};

// Also works for those who may not list the streams. As in the alert CairnUndoStalled.
void check_undo(const scrape& of, std::vector<finding>& into) {
  constexpr double k_stalled_s = 900;
  const double written_s = of.find("cairn_undo_written_timestamp_seconds").value_or(0);
  const double idle_s = static_cast<double>(wall_clock_ms()) / 1000 - written_s;
  const bool is_named =
      std::ranges::any_of(into, [](const finding& one) { return one.topic == "undo"; });
  if (written_s == 0 || idle_s <= k_stalled_s || is_named) return;
  into.push_back({"undo", weight::bad,
                  fmt::format("An undo has stalled for {}.", seconds_text(idle_s)),
                  "It keeps removed records on the disks. 'cairn undo' shows which."});
}

/// Only a note, because a deadline for replaced values may be worth the cost.
finding costly_compaction(const std::string& stream, std::uint64_t within_ms, std::size_t count) {
  return {"uploads", weight::note,
          fmt::format("compact_within_ms is set on {}; the shortest is {}, on '{}'. Each "
                      "compaction pass uploads every object that holds a replaced record again, "
                      "which can be most of the bucket even if few keys have changed.",
                      count_of(count, "compacted stream"), duration_text(within_ms), stream),
          fmt::format("Unless replaced values must be gone by a deadline, run 'cairn streams set "
                      "{} --compact-within-ms none'.",
                      first_partition_of(stream))};
}

void check_streams(cli::command_session& session, bool spares_topics, bool has_bucket,
                   std::vector<finding>& into) {
  bool denied = false;
  const auto read = [&](const read_request& request) -> result<shared_bytes> {
    const auto& query = std::get<saved_streams_query>(request.what);
    const std::string more = query.consumers.empty() ? "" : "&consumers=" + query.consumers;
    auto page = session.api().saved_streams(query.from, more);
    denied = !page && session.refusal() == 403;
    if (!page) return page.error();
    return shared_bytes::from(*std::move(page));
  };
  double ahead_s = 0;
  unfinished_copies copies;
  dormant_topics topics;
  std::size_t deadlines = 0;  // streams with a compact_within_ms
  std::pair<std::uint64_t, std::string> shortest{UINT64_MAX, ""};
  const backup::cluster_access cluster{{}, read};
  std::optional<log_jumps> jumps;  // only an unfinished undo needs them
  const auto listed = cluster.list_streams("", [&](proto::backup_page& page) {
    ahead_s = static_cast<double>(page.time_ms - wall_clock_ms()) / 1000;
    for (const auto& stream : page.streams) {
      if (has_bucket && stream.settings.compact != 0 && stream.settings.compact_within_ms != 0) {
        ++deadlines;
        shortest = std::min(shortest, std::pair(stream.settings.compact_within_ms, stream.name));
      }
      if (!jumps && copying::copy_mark::of(stream).removal()) {
        const auto found = cluster.jumps();
        if (!found) return status(found.error());  // the advice could name a wrong position
        jumps = *found;
      }
      copies.add(stream, jumps.value_or(log_jumps()), into);
    }
    return topics.take(page);
  });
  topics.report(spares_topics, into);
  if (deadlines > 0) into.push_back(costly_compaction(shortest.second, shortest.first, deadlines));
  if (!listed) {
    // All other checks need only the permission 'observe'.
    const bool of_bucket = backup::is_of_bucket(listed.error());
    into.push_back({"restore", denied || of_bucket ? weight::note : weight::bad,
                    fmt::format("Cannot check for unfinished restores and uncompacted topics: {}.",
                                listed.error().detail),
                    denied ? "This check needs 'admin', and 'read' on all streams."
                           : "Fix the other problems, and check again."});
  }
  // Only a note: the log's time cannot be set back.
  if (ahead_s > k_log_ahead_s_max) {
    into.push_back({"timestamps", weight::note,
                    fmt::format("The log's timestamps are {} ahead of this machine's clock.",
                                seconds_text(ahead_s)),
                    "This affects restores: see " + manual_page("docs/reference/backup.md") + '.'});
  }
  copies.report(into);
}

/// `explain` reports links between followers only once they are needed for an election.
void check_links(const std::map<std::string, json::object>& facts, std::vector<finding>& into) {
  for (const auto& [node, told] : facts) {
    std::set<std::string> linked;
    for (auto& link : objects_in(told, "links")) {
      if (link["up"] == true) linked.insert(text_in(link, "node"));
    }
    for (const auto& [other, ignored] : facts) {
      if (node >= other || linked.contains(other)) continue;
      into.push_back({"ports", weight::bad, fmt::format("{} has no link to {}.", node, other),
                      "Open the peer port between them, in both directions."});
    }
  }
}

void check_member(const listed_member& member, cli::command_session& session,
                  std::vector<finding>& into) {
  const std::string& node = member.id;
  const cluster_api api = session.api();
  // Asking it directly also tests its advertised address, and the names in its certificate.
  const auto direct = session.open_member(member.http, k_member_timeout);
  result<std::string> text = direct ? cluster_api(**direct).metrics() : direct.error();
  const bool reached = text.ok();
  if (!reached) {
    into.push_back({"ports", weight::note,
                    fmt::format("Cannot reach {} at {} from this machine: {}.", node, member.http,
                                text.error().detail),
                    "That is normal behind a forwarded port or a load balancer. Otherwise check "
                    "the firewall, --advertise-host and the names in its certificate."});
    // A member that refuses these credentials is a problem, so no other one asks in our place.
    if (!direct || !(*direct)->failure().refused) text = api.metrics(node);
    // Releases before 0.8 pass nothing on, but --server may be this node, behind a forwarded port.
    if (!text) text = api.metrics();
  }
  const scrape of{node, text ? *std::move(text) : ""};
  if (!of.find("cairn_build_info", fmt::format("node=\"{}\"", node))) {
    into.push_back({"unchecked", weight::bad,
                    "Cannot check the disk, files, certificates and backups of " + node + ".",
                    reached ? "Try again when it is ready."
                            : "Run 'cairn --server ADDRESS doctor --node " + node + "'."});
    return;
  }
  for (const auto check :
       {check_disk, check_open_files, check_certificates, check_backup, check_undo})
    check(of, into);
  check_other_clusters(node, of.text, into);
  check_backup_reach(of, api, into);
  check_history(of, reached ? cluster_api(**direct) : api, into);
}

}  // namespace

status check_cluster(cli::command_session& session, const std::string& only_node,
                     std::vector<finding>& into) {
  const cluster_api api = session.api();
  const auto body = api.send("GET", "/v1/explain");
  if (!body) return body.error();
  const auto explained = cli::parse_object(*body);
  if (!explained) {  // the address may be that of another program
    return error{errc::corruption,
                 session.client().latest_server() + "/v1/explain: expected a JSON object"};
  }
  const auto cluster = api.members();
  if (!cluster) return cluster.error();
  const std::uint64_t version = cluster->cluster_version.value_or(proto::k_cluster_version_first);
  add_explanation(*explained, into);
  if (is_from_retired_node(into)) return {};  // it cannot know the cluster's state
  auto members = cluster->members;
  std::erase_if(members, [](const auto& one) { return one.state == "left"; });
  if (!members.empty()) check_members(version, members, into);
  // Before that version, the configuration may lack the addresses.
  if (version >= proto::k_cluster_version_kafka) check_kafka_addresses(members, into);
  if (!only_node.empty()) {
    std::erase_if(members, [&](const auto& one) { return one.id != only_node; });
    if (members.empty())
      return error{errc::invalid_argument, "--node " + only_node + ": not a member"};
  }
  std::vector<clock_offset> clocks;
  std::map<std::string, json::object> facts;
  for (const auto& member : members) {
    const std::string& node = member.id;
    const auto before_ms = wall_clock_ms();
    const auto told = api.node(node);
    if (!told) {
      if (check_silent_member(node, member.http, session, into)) continue;
      into.push_back({"unchecked", weight::bad,
                      fmt::format("Cannot check {}: {}.", node, told.error().detail),
                      k_advice_down});
      continue;
    }
    if (const auto now = net::parse_time(text_in(told->fields, "now")))
      clocks.push_back({node, *now - wall_clock_ms(), *now - before_ms});
    facts[node] = told->fields;
    check_member(member, session, into);
  }
  const bool lacks_leader = std::ranges::any_of(into, is_about_no_leader);
  if (!lacks_leader && version > proto::k_cluster_version_first) {
    const bool has_bucket = std::ranges::any_of(facts, [](const auto& one) {
      return !net::text_of(net::object_of(one.second, "flags"), "history-target").empty();
    });
    check_streams(session, version >= proto::k_cluster_version_settings, has_bucket, into);
  }
  const bool has_settings = version >= proto::k_cluster_version_settings;
  if (has_settings) {
    check_settings(api, into);
    check_upkeep(api, into);
  }
  check_quotas(api, into);
  compare_flags(facts, has_settings, into);
  check_access(api, facts, into);
  check_tokens(api, into);
  check_links(facts, into);
  check_clocks(clocks, into);
  sum_up_outage(cluster->members, into);
  into.push_back({"fdatasync", weight::note, "Mount options were not checked.",
                  "Run 'cairn doctor DATA_DIR' on each machine."});
  return {};
}

}  // namespace cairn::console
