#include "net/client/cluster_link.hpp"

#include "net/client/answers.hpp"

#include <algorithm>
#include <cstdio>
#include <fmt/format.h>
#include <thread>
#include <tuple>

namespace cairn::net {

namespace {

using namespace std::chrono_literals;

constexpr auto k_learn_period = 60s;
constexpr auto k_avoid_min = 30s;
constexpr auto k_avoid_max = 900s;
// Members may advertise addresses that this client cannot reach, for example behind NAT.
constexpr std::chrono::milliseconds k_learnt_connect_timeout = 1s;
constexpr std::size_t k_nodes_max = 64;
constexpr const char* k_members_target = "/v1/cluster";

/// A retired node never recovers, and what it still answers is outdated. But whoever names only
/// that node wants its records.
bool should_ask_another(const http_request& request, const http_answer& answer, bool has_choice) {
  if (!answer.retired || request.target.starts_with("/readyz")) return false;
  if (answer.status == 503) return request.method == "GET" || !to_problem(answer).outcome_unknown;
  const bool has_passed_lines = answer.status == 200 && request.on_line;
  return request.method == "GET" && !has_passed_lines &&
         (has_choice || request.target == k_members_target);
}

}  // namespace

cluster_link::cluster_link(client_options options, const std::vector<server_address>& servers,
                           client_access access)
    : options_(std::move(options)), access_(std::move(access)) {
  access_.cluster_id = options_.cluster_id;
  for (const auto& server : servers) {
    const auto& alias = options_.cluster_host.empty() ? server.host : options_.cluster_host;
    nodes_.emplace_back(server, alias, *this).named = true;
  }
}

error cluster_link::fail(client_failure facts, error why) {
  failure_ = std::move(facts);
  return why;
}

void cluster_link::warn(const std::string& sentence) const {
  if (options_.on_warning) return options_.on_warning(sentence);
  std::fputs(fmt::format("cairn: warning: {}\n", sentence).c_str(), stderr);
}

void cluster_link::avoid(node& one) {
  const auto now = clock::now();
  // Back off: each attempt at an address that never works stalls a call.
  if (!one.is_avoided(now))
    one.avoided_for = std::clamp(one.avoided_for * 2, k_avoid_min, k_avoid_max);
  one.failed_at = now;
  learn_at_ = {};
}

void cluster_link::saw_term(std::uint64_t term) {
  if (term <= term_) return;
  learn_at_ = {};
  term_ = term;
}

// Best first: nodes without recent failures, then those with the wanted role, then the given order.
std::vector<cluster_link::node*> cluster_link::candidates(node_choice to) {
  const auto now = clock::now();
  const auto rank = [&](const node* one) {
    const bool leads = !leader_.empty() && one->id == leader_;
    const bool reads = to == node_choice::follower && one->serves && !leads;
    const bool wanted = reads || (to == node_choice::leader && leads);
    // Prefer the latest node, to avoid waiting for a dead one again.
    return std::tuple(one->is_avoided(now) ? one->failed_at : clock::time_point(), !wanted,
                      reads ? one->read_turn : 0, !one->named, one != latest_);
  };
  std::vector<node*> order;
  for (auto& one : nodes_)
    order.push_back(&one);
  std::stable_sort(order.begin(), order.end(),
                   [&](const node* a, const node* b) { return rank(a) < rank(b); });
  return order;
}

// Turns the result of an exchange with the latest node into that of the attempt.
result<http_answer> cluster_link::judge(result<http_answer> answer) {
  // A node that hangs or is cut off still accepts connections.
  if (!answer || answer->status >= 502) avoid(*latest_);
  if (!answer) {
    const bool garbled = answer.code() == errc::corruption;
    return fail({garbled ? client_phase::garbled : client_phase::lost, std::nullopt, true},
                answer.error());
  }
  if (access_.cluster_id.empty()) access_.cluster_id = answer->cluster_id;
  if (answer->status / 100 == 2) {
    if (!answer->retired) latest_->avoided_for = 0s;
    if (answer->retired && !std::exchange(has_warned_of_retirement_, true))
      warn(fmt::format("{} is retired, so its answers may be outdated; its /readyz says why",
                       latest_server_));
    return answer;
  }
  const auto refusal = to_problem(*answer);
  return fail({client_phase::none, refusal, refusal.outcome_unknown},
              {errc_of(refusal.code), refusal.sentence()});
}

std::size_t cluster_link::unanswered_count() const {
  return latest_ == nullptr ? 0 : latest_->http.unanswered_count();
}

void cluster_link::drop_unanswered() {
  if (unanswered_count() > 0) latest_->http.disconnect();
}

bool cluster_link::has_room_ahead() {
  // When the members must be learnt again, the pipeline runs empty, and the next call does that.
  return latest_ != nullptr && unanswered_count() < unanswered_max_ && clock::now() < learn_at_ &&
         latest_->http.can_send_ahead();
}

result<http_answer> cluster_link::finish_sent(const http_request& request) {
  reused_ = true;
  auto answer = judge(latest_->http.answer_to(request));
  if (answer) return answer;
  drop_unanswered();
  // Pipelining may be the cause: a node is short of memory, or a proxy cannot handle it.
  unanswered_max_ = std::max<std::size_t>(unanswered_max_ - 1, 1);
  return answer;
}

result<http_answer> cluster_link::attempt(const http_request& request, node_choice to) {
  drop_unanswered();
  std::string tried;
  std::optional<std::pair<node*, http_answer>> retired;  // counts only if no other node answers
  std::optional<server_problem> foreign;
  for (node* one : candidates(to)) {
    if (is_interrupted(options_)) break;
    reused_ = one->http.is_connected();
    const bool is_guess = !one->named && one->avoided_for == 0s;
    const auto timeout = is_guess ? std::min(options_.connect_timeout, k_learnt_connect_timeout)
                                  : options_.connect_timeout;
    if (const auto good = reused_ ? status() : one->http.connect(timeout); !good) {
      tried += (tried.empty() ? "" : "; ") + good.error().detail;
      avoid(*one);
      continue;
    }
    latest_ = one;
    latest_server_ = one->http.server().authority();
    if (to == node_choice::follower) one->read_turn = ++read_turn_;
    auto answer = one->http.exchange(request);
    if (answer && nodes_.size() > 1 &&
        should_ask_another(request, *answer, options_.servers.find(',') != std::string::npos)) {
      avoid(*one);
      retired.emplace(one, *std::move(answer));
      continue;
    }
    const bool wrong_port =
        answer && answer->status == 400 && to_problem(*answer).code == "wrong-port";
    if (answer && answer->status != 421 && !wrong_port) foreign_since_.reset();
    if (!answer || (answer->status != 421 && !wrong_port)) return judge(std::move(answer));
    if (!wrong_port) foreign = to_problem(*answer);
    // Addresses are reused, for example by the pods of another cluster.
    tried += (tried.empty() ? "" : "; ") + latest_server_ + ": " + to_problem(*answer).detail;
    avoid(*one);
  }
  // A program that waits for ever would never learn that its cluster has been replaced.
  constexpr auto k_foreign_max = 30s;
  if (foreign && !foreign_since_) foreign_since_ = clock::now();
  if (foreign && clock::now() - foreign_since_.value_or(clock::now()) >= k_foreign_max) {
    return fail({.refused = foreign},
                {errc::invalid_argument,
                 fmt::format("only another cluster has answered for 30 s. If it has replaced the "
                             "old one, start again ({})",
                             tried)});
  }
  if (retired) {
    latest_ = retired->first;
    latest_server_ = latest_->http.server().authority();
    return judge(std::move(retired->second));
  }
  return fail({client_phase::unreachable},
              {errc::unavailable, fmt::format("cannot reach any node ({})", tried)});
}

result<http_answer> cluster_link::attempt(cluster_call& call) {
  if ((call.to != node_choice::named || call.endless) && clock::now() >= learn_at_) {
    const auto members = attempt({.target = k_members_target}, node_choice::named);
    // The call itself has not been sent.
    if (!members && !failure_.refused) return fail({failure_.phase}, members.error());
    take_members(members);
  }
  if (call.prepare) call.prepare();
  auto answer = attempt(call.request, call.to);
  if (!answer && call.finished) return http_answer{};
  if (!answer || !call.endless || call.finished) return answer;
  avoid(*latest_);
  return fail({client_phase::lost},
              {errc::unavailable, latest_server_ + ": the node ended the stream"});
}

void cluster_link::take_members(const result<http_answer>& answer) {
  learn_at_ = clock::now() + k_learn_period;
  found_cluster_ = true;
  const auto cluster = answer_object(answer ? answer->body : "");
  const auto& members = array_of(cluster, "members");
  if (members.empty()) return;
  leader_ = text_of(cluster, "leader");
  for (auto& one : nodes_) {
    one.id.clear();
    one.serves = false;
  }
  bool asks_standby = false;
  for (const auto& item : members) {
    const auto* member = item.if_object();
    if (member == nullptr || text_of(*member, "state") == "left") continue;
    const auto id = text_of(*member, "id");
    // The node that answered keeps the address that is known to work.
    node* one = latest_;
    if (id != text_of(cluster, "node")) {
      auto parsed = parse_servers(text_of(*member, "http"));
      if (!parsed || parsed->front().host == "0.0.0.0" || parsed->front().host == "::") continue;
      auto& address = parsed->front();
      address.tls = latest_->http.server().tls;
      const auto known = std::find_if(nodes_.begin(), nodes_.end(), [&](const node& other) {
        return other.http.server() == address;
      });
      if (known == nodes_.end() && nodes_.size() >= k_nodes_max) continue;
      one = known != nodes_.end() ? &*known
                                  : &nodes_.emplace_back(address, latest_->http.alias(), *this);
    }
    one->id = id;
    const auto* const standby = member->if_contains("standby");
    const bool is_named_standby = one->named && standby != nullptr && *standby == true;
    asks_standby |= is_named_standby && one == latest_;
    one->serves = text_of(*member, "state") == "alive" &&
                  (is_named_standby || text_of(*member, "role") != "learner");
    // Clients that read only once must not all choose the same follower.
    one->read_turn = random_();
  }
  // A client that turns to a standby is in its site, and far from the other members.
  for (auto& one : nodes_)
    one.serves &= one.named || !asks_standby;
  nodes_.remove_if(
      [&](const node& one) { return one.id.empty() && !one.named && &one != latest_; });
}

result<std::size_t> cluster_link::learn() {
  cluster_call call{.request = {.target = k_members_target}};
  const auto answer = run(call);
  if (!answer && !failure_.refused) return fail({failure_.phase}, answer.error());
  take_members(answer);
  return nodes_.size();
}

bool cluster_link::find_node_with_leader() {
  for (node* one : candidates(node_choice::named)) {
    if (one == latest_) continue;
    if (!one->http.is_connected() && !one->http.connect(k_learnt_connect_timeout)) continue;
    const auto members = one->http.exchange({.target = k_members_target});
    // A reader that may not list the members has to try the node.
    if (!members ||
        (members->status != 403 && text_of(answer_object(members->body), "leader").empty())) {
      avoid(*one);
      continue;
    }
    avoid(*latest_);
    one->avoided_for = 0s;
    one->named = true;  // or calls would return when the other is no longer avoided
    return true;
  }
  return false;
}

bool cluster_link::may_pass() const {
  if (!failure_.refused) return failure_.phase != client_phase::garbled;
  const auto code = failure_.refused->status;
  return code == 429 || (code >= 502 && code <= 504);
}

// Returns false if the time for retries is over.
bool cluster_link::pause(const cluster_call& call, clock::time_point failing_since,
                         unsigned count) {
  auto patience = options_.retry_for;
  if (found_cluster_ && nodes_.size() > 1) patience = std::max(patience, options_.failover_for);
  if (call.reads && has_read_) patience = std::max(patience, options_.resume_for);
  const auto deadline = failing_since + patience;
  if (clock::now() >= deadline) return false;
  // Random, so that clients that failed together do not return together.
  const auto percent = 50 + static_cast<int>(random_() % 51);
  auto length = options_.first_pause * std::min(1 << std::min(count, 5U), 20) * percent / 100;
  if (failure_.refused) {
    length = std::max(length, std::chrono::milliseconds(failure_.refused->retry_after_ms));
  }
  const auto until = std::min(clock::now() + length, deadline);
  while (clock::now() < until && !is_interrupted(options_)) {
    const auto step = std::min(until, clock::now() + 20ms);
    std::this_thread::sleep_until(step);  // tidy-ok: a blocking call on its caller's thread
  }
  return true;
}

result<http_answer> cluster_link::run(cluster_call& call) {
  const bool writes = call.request.method != "GET";
  std::optional<error> failed_first;
  if (call.is_sent) {
    auto answer = finish_sent(call.request);
    if (answer) return answer;
    // The requests before it may be the cause: it has overtaken one, or they took too much memory
    // together. And a refusal's facts, such as the next offset, ignore them. So it goes again
    // alone, and this attempt does not count.
    const bool goes_again =
        answer.code() == errc::sequence_gap ||
        (failure_.refused && failure_.refused->status / 100 == 4 && !failure_.outcome_unknown);
    if (!goes_again) failed_first = answer.error();
  }
  clock::time_point failing_since;
  for (unsigned count = 0;; ++count) {
    auto answer = count == 0 && failed_first ? *std::exchange(failed_first, {}) : attempt(call);
    has_read_ |= call.reads && (answer.ok() || call.progressed);
    if (answer) return answer;
    if (std::exchange(call.progressed, false)) count = 0;
    if (count == 0) failing_since = clock::now();
    failure_.outcome_unknown = writes && (failure_.outcome_unknown || call.was_in_doubt);
    if (is_interrupted(options_)) {
      failure_.phase = client_phase::interrupted;
      return error{errc::unavailable, "interrupted"};
    }
    const bool unauthorized = failure_.refused && failure_.refused->status == 401;
    // An expired certificate may also fail the handshake.
    if ((unauthorized || !failure_.refused) && access_.renew(options_.credentials)) {
      for (auto& one : nodes_)
        one.http.disconnect();
      if (unauthorized || failure_.phase == client_phase::unreachable) continue;
    }
    if (!may_pass() || (failure_.outcome_unknown && !call.repeatable)) return answer;
    if (options_.on_retry && !options_.on_retry(answer.error())) return answer;
    // Retry once even if retries are off, to learn the outcome of a write or to replace a stale
    // connection.
    const bool at_once = count == 0 && (failure_.outcome_unknown ||
                                        (reused_ && failure_.phase == client_phase::lost));
    // Before the first answer there is no failover, but each node that was named gets its turn.
    const bool tries_next = !found_cluster_ && !writes && failure_.phase == client_phase::lost &&
                            count + 1 < nodes_.size();
    if (!at_once && !tries_next && !pause(call, failing_since, count)) return answer;
    call.was_in_doubt = failure_.outcome_unknown;
  }
}

}  // namespace cairn::net
