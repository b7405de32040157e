#include "apps/cairn/backup_link.hpp"

#include "net/client/answers.hpp"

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
  return backup::cluster_access{link_->cluster_id(),
                                [this](const read_request& request) { return read(request); },
                                [this](std::string_view page) { return write(page); }};
}

result<net::http_answer> backup_link::ask(net::cluster_call call) {
  auto answer = link_->run(call);
  if (answer) return answer;
  // Both an unknown path and a deleted stream have this status.
  const auto& refused = link_->failure().refused;
  if (refused && refused->status == 404 && refused->detail.starts_with("unknown path"))
    return error{
        errc::unsupported,
        link_->latest_server() + " runs a release without this feature; upgrade all nodes first"};
  return answer;
}

result<std::string> backup_link::send(std::string_view method, const std::string& target,
                                      std::string_view body, std::string_view type,
                                      net::field_list fields) {
  auto answer = ask({{method, target, std::move(fields), type, body}, net::node_choice::leader});
  if (!answer) return answer.error();
  return std::move(answer->body);
}

int backup_link::refusal() const {
  const auto& refused = link_->failure().refused;
  return refused ? static_cast<int>(refused->status) : 0;
}

result<shared_bytes> backup_link::read(const read_request& request) {
  std::string url;
  if (const auto* const runs = request.as<saved_runs_query>()) {
    bucket_ = runs->bucket;
    url = fmt::format("/v1/backup/records?to={}&from={}&prefix={}", runs->to, runs->from,
                      net::url_escaped(runs->prefix));
  } else if (const auto* const removed = request.as<removed_query>()) {
    bucket_ = bucket_use::needed;
    url = fmt::format("/v1/backup/removed?from={}&prefix={}&later={}&places=", removed->from,
                      net::url_escaped(removed->prefix), removed->with_later);
    for (const removed_place& at : removed->places)
      url += fmt::format("{}-{}-{}-{}-{},", at.removal, at.stream, at.row, at.offset, at.end);
  } else {
    const auto& query = std::get<saved_streams_query>(request.what);
    bucket_ = query.bucket;
    url = fmt::format("/v1/backup/streams?from={}&prefix={}", query.from,
                      net::url_escaped(query.prefix));
    if (!query.consumers.empty()) url += "&consumers=" + net::url_escaped(query.consumers);
  }
  if (bucket_ == bucket_use::none) url += "&bucket=false";
  auto answer = ask({{.target = url}, net::node_choice::follower});
  if (!answer) return answer.error();
  return shared_bytes::from(std::move(answer->body));
}

result<backup_link::history_view> backup_link::history() {
  auto answer = ask({{.target = "/v1/log?segments=false"}, net::node_choice::leader});
  if (answer.code() == errc::invalid_argument)  // an older node
    answer = ask({{.target = "/v1/log"}, net::node_choice::leader});
  if (!answer) return answer.error();
  const auto log = net::answer_object(answer->body);
  const auto& facts = net::object_of(log, "history");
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
         (!owner.empty() && own->trouble.find(owner) != std::string::npos);
}

// Older nodes have neither these routes nor what they show.
std::vector<std::string_view> backup_link::unsaved_kinds() {
  std::vector<std::string_view> kinds;
  const auto who = ask({{.target = "/v1/whoami"}, net::node_choice::leader});
  if (!who) return kinds;
  const auto facts = net::answer_object(who->body);
  for (const char* const kind : {"rules", "tokens"}) {
    if (net::number_of(net::object_of(facts, "cluster"), kind).value_or(0) > 0)
      kinds.emplace_back(kind);
  }
  // A refusal would be in the audit log after each backup.
  if (std::ranges::count(net::array_of(facts, "actions"), boost::json::value("observe")) == 0)
    return kinds;
  const auto quotas = ask({{.target = "/v1/quotas"}, net::node_choice::leader});
  if (quotas && !net::array_of(net::answer_object(quotas->body), "quotas").empty())
    kinds.emplace_back("quotas");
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
