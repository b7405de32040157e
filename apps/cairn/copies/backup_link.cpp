#include "apps/cairn/copies/backup_link.hpp"

#include "apps/session/error_causes.hpp"

#include <filesystem>
#include <fmt/format.h>
#include <thread>

namespace cairn::cli {

result<backup::cluster_access> backup_link::connect() {
  const auto servers = net::parse_servers(global_.servers, global_.credentials.imply_tls());
  if (!servers) return servers.error();
  auto access = net::client_access::load(global_.credentials, *servers);
  if (!access) return access.error();
  net::client_options options = client_options_of(global_);
  options.on_retry = [this](const error& why) {
    return bucket_ != bucket_use::wanted || !backup::is_of_bucket(why);
  };
  link_.emplace(std::move(options), *servers, *std::move(access));
  const auto found = link_->learn();
  unreachable_ = !found;
  if (!found) return found.error();
  if (link_->cluster_id().empty())
    return error{errc::unavailable, link_->latest_server() + " is not a member of a cluster"};
  const auto read_page = [this](const read_request& request) -> result<shared_bytes> {
    auto body = read(request);
    if (!body) return body.error();
    return shared_bytes::from(std::move(*body));
  };
  return backup::cluster_access{link_->cluster_id(),
                                read_page,
                                [this](std::string_view page) { return write(page); },
                                bucket_use::needed,
                                [this] { return limits(); },
                                [this](std::uint64_t bytes) { return retention(bytes); }};
}

result<std::string> backup_link::ask(net::cluster_call call) {
  auto answer = link_->run(call);
  if (answer) return std::move(answer->body);
  const auto& refused = link_->failure().refused;
  if (refused && refused->status == 404 && is_unknown_route(refused->detail))
    return error{
        errc::unsupported,
        link_->latest_server() + " runs a release without this feature; upgrade all nodes first"};
  return answer.error();
}

result<std::string> backup_link::send(std::string_view method, const std::string& target,
                                      std::string_view body, std::string_view type,
                                      net::field_list fields) {
  return ask({{method, target, std::move(fields), type, body}, net::node_choice::leader});
}

cluster_api backup_link::api(const char* suffix) {
  return cluster_api(
      [this, suffix](std::string_view method, const std::string& target, std::string_view body) {
        return send(method, target + suffix, body, body.empty() ? "" : "application/json");
      });
}

int backup_link::refusal() const {
  const auto& refused = link_->failure().refused;
  return refused ? static_cast<int>(refused->status) : 0;
}

result<std::string> backup_link::read(const read_request& request) {
  const cluster_api follower([this](std::string_view, std::string url, std::string_view) {
    if (bucket_ == bucket_use::none) url += "&bucket=false";
    return ask({{.target = std::move(url)}, net::node_choice::follower});
  });
  if (const auto* const runs = request.as<saved_runs_query>()) {
    bucket_ = runs->bucket;
    return follower.send("GET", fmt::format("/v1/backup/records?to={}&from={}&prefix={}", runs->to,
                                            runs->from, net::url_escaped(runs->prefix)));
  }
  if (const auto* const removed = request.as<removed_query>()) {
    bucket_ = bucket_use::needed;
    auto url = fmt::format("/v1/backup/removed?from={}&prefix={}&later={}&places=", removed->from,
                           net::url_escaped(removed->prefix), removed->with_later);
    for (const removed_place& at : removed->places)
      url += fmt::format("{}-{}-{}-{}-{},", at.removal, at.stream, at.row, at.offset, at.end);
    return follower.send("GET", url);
  }
  const auto& query = std::get<saved_streams_query>(request.what);
  bucket_ = query.bucket;
  std::string more = "&prefix=" + net::url_escaped(query.prefix);
  if (!query.consumers.empty()) more += "&consumers=" + net::url_escaped(query.consumers);
  return follower.saved_streams(query.from, more);
}

// This route needs no permission beyond those of a restore. Nodes before release 0.15.0 tell only
// an upper bound, and only with the permission 'observe'.
result<v1::RoomForCopies> backup_link::space_for_copies() {
  const auto body = send("GET", fmt::format("/v1/backup/removed?from={}", k_setting_max), {}, {});
  if (body.code() != errc::not_found && body.code() != errc::unsupported) {
    const auto page = body ? proto::decode_page({nullptr, as_byte_span(*body)}) : body.error();
    const auto told = page ? proto::attached<v1::SavedRemovals>(*page) : page.error();
    if (!told) return told.error();
    if (told->has_room()) return told->room();
  }
  v1::RoomForCopies space;
  space.set_cap_bytes(setting("retention_bytes").value_or(0));
  if (space.cap_bytes() == 0) return space;
  const auto log = api().log_totals();
  if (const auto live = log ? net::number_of(log->fields, "live_bytes") : std::nullopt)
    space.set_counted_bytes(*live);
  return space;
}

// The node counts recent writes at once, but needs a moment to see what has been removed. Right
// after a deletion of 10 GB, its undo would not seem to fit, so this waits for a new measurement.
result<copying::retention_use> backup_link::retention(std::uint64_t wanted_bytes) {
  const auto give_up_at = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  for (std::optional<std::uint64_t> asked_at; !interrupted();) {
    const auto now = wanted_bytes == 0 ? v1::RoomForCopies() : space_for_copies();
    if (!now) return now.error();
    if (now->cap_bytes() == 0) return copying::retention_use();
    if (!asked_at) asked_at = now->next_position();
    const copying::retention_use use{now->cap_bytes(), now->counted_bytes()};
    const bool is_late = std::chrono::steady_clock::now() > give_up_at;
    if (now->has_counted_bytes() &&
        (use.free_bytes() >= wanted_bytes || now->measured_to() >= *asked_at || is_late))
      return use;
    if (is_late)
      return error{errc::unavailable,
                   "the node has not measured what is free under the cluster's retention_bytes. "
                   "Run 'cairn doctor' and try again, or add --force"};
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  return error{errc::unavailable, "interrupted"};
}

result<copying::cluster_limits> backup_link::limits() {
  constexpr std::uint64_t k_usual_reserve_bytes = std::uint64_t{256} << 20U;
  const auto space = space_for_copies();
  if (!space) return space.error();
  copying::cluster_limits found{space->cap_bytes() != 0, space->awaits_uploads()};
  const auto cannot_check = [&](std::string_view what, const error& why) {
    if (refusal() != 404)  // an older node lacks the route
      found.warnings.push_back(fmt::format("cannot check {}: {}", what, why.detail));
  };
  const auto disks = api().disks();
  if (!disks) cannot_check("the free disk space and memory", disks.error());
  std::vector<listed_disk> nodes = disks ? *disks : std::vector<listed_disk>();
  if (const auto all = api().members()) {
    for (const listed_member& one : all->members)
      std::erase_if(nodes, [&](const auto& d) { return one.is_standby && d.node == one.id; });
  }
  for (const auto& [node, size, free, state_bytes, state_bytes_max] : nodes) {
    if (size != 0)
      found.disks.push_back({node, free - std::min({free, size / 6, k_usual_reserve_bytes})});
    if (state_bytes_max != 0) found.memories.push_back({node, state_bytes, state_bytes_max});
  }
  const auto quotas = api().quotas();
  if (!quotas) cannot_check("the quotas", quotas.error());
  for (const listed_quota& one : quotas ? quotas->quotas : std::vector<listed_quota>())
    found.quotas.push_back({one.prefix, one.bytes.value_or(0), one.bytes_max});
  return found;
}

result<backup_link::history_view> backup_link::history() {
  const auto log = api().log_totals();
  if (!log) return log.error();
  const auto& facts = net::object_of(log->fields, "history");
  return history_view{net::text_of(facts, "target"), net::text_of(facts, "trouble"),
                      net::number_of(facts, "next_position").value_or(0) +
                          net::number_of(facts, "local_from").value_or(0)};
}

result<bool> backup_link::keeps_history_in(const std::string& place, const std::string& owner) {
  namespace fs = std::filesystem;
  const auto own = history();
  if (!own) return own.error();
  std::error_code ignored;
  // The nodes may have another name for the place. They then complain about its owner.
  return fs::path(own->target + '/').lexically_normal() ==
             fs::path(place + '/').lexically_normal() ||
         fs::equivalent(own->target, place, ignored) ||
         (!owner.empty() && own->trouble.contains(owner));
}

// Older nodes have neither these routes nor what they show.
std::vector<std::string_view> backup_link::unsaved_kinds() {
  std::vector<std::string_view> kinds;
  const auto who = ask({{.target = "/v1/whoami"}, net::node_choice::leader});
  if (!who) return kinds;
  const auto facts = net::answer_object(*who);
  for (const char* const kind : {"rules", "tokens"}) {
    if (net::number_of(net::object_of(facts, "cluster"), kind).value_or(0) > 0)
      kinds.emplace_back(kind);
  }
  // A refusal would be in the audit log after each backup.
  if (std::ranges::count(net::array_of(facts, "actions"), boost::json::value("observe")) == 0)
    return kinds;
  const auto quotas = api().quotas();
  if (quotas && !quotas->quotas.empty()) kinds.emplace_back("quotas");
  return kinds;
}

status backup_link::write(std::string_view page) {
  using clock = std::chrono::steady_clock;
  const auto patience = std::max(2 * link_->options().request_timeout, link_->options().retry_for);
  auto moved_at = clock::now();
  for (std::uint64_t progress = 0; !interrupted();) {
    const auto answer = ask(
        {{"POST", "/v1/restore", {}, "application/octet-stream", page}, net::node_choice::leader});
    if (answer.code() != errc::disk_full) return answer ? status() : answer.error();
    // Without the permission to look, only a write that succeeds shows progress.
    const auto now = history();
    if (now && now->target.empty()) return answer.error();
    if (now && now->progress > progress) {
      progress = now->progress;
      moved_at = clock::now();
    }
    if (clock::now() - moved_at > patience) {
      const std::string& why = now ? now->trouble : now.error().detail;
      return error{errc::disk_full,
                   fmt::format("{}\n  Uploads to the bucket have made no room for {} s: {}",
                               answer.error().detail, patience.count() / 1000,
                               why.empty() ? "run 'cairn doctor', or add disk space" : why)};
    }
    if (!std::exchange(has_waited_, true))
      say_("a disk is full; waiting for uploads to the bucket to make room");
    const std::chrono::milliseconds pause(200);
    std::this_thread::sleep_for(pause);  // tidy-ok: a blocking call on its caller's thread
  }
  return error{errc::unavailable, "interrupted"};
}

}  // namespace cairn::cli
