#include "apps/session/session.hpp"

#include "apps/session/visible_text.hpp"
#include "net/client/server_address.hpp"

#include <cctype>
#include <poll.h>
#include <tuple>
#include <unistd.h>

namespace cairn::cli {

namespace {

// Where a question would be seen and answered; null: nowhere.
std::FILE* question_screen() {
  if (::isatty(STDIN_FILENO) != 1 || ::isatty(STDOUT_FILENO) != 1) return nullptr;
  // Reading would stop a background job.
  const pid_t foreground = ::tcgetpgrp(STDIN_FILENO);
  if (foreground > 0 && foreground != ::getpgrp()) return nullptr;
  return ::isatty(STDERR_FILENO) == 1 ? stderr : stdout;
}

// True for a yes, or if nobody is there to ask.
bool user_agrees(const std::string& question) {
  std::FILE* const screen = question_screen();
  if (screen == nullptr) return true;
  print_visibly(screen, question + " Continue? [y/N] ");
  std::ignore = std::fflush(screen);
  constexpr int k_signal_check_ms = 100;
  constexpr std::size_t k_answer_bytes_max = 16;
  std::string answer;
  for (pollfd input{STDIN_FILENO, POLLIN, 0}; !interrupted().load();) {
    if (::poll(&input, 1, k_signal_check_ms) <= 0) continue;
    unsigned char key = 0;
    if (::read(STDIN_FILENO, &key, 1) != 1) break;
    if (key == '\n' || key == '\r') return answer == "y" || answer == "yes";
    if (key != ' ' && answer.size() < k_answer_bytes_max)
      answer += static_cast<char>(std::tolower(key));
  }
  print_visibly(screen, "\n");
  return false;
}

}  // namespace

std::function<void()> command_session::callback(std::function<status()> command) {
  return [this, command = std::move(command)] {
    // The parser also calls the callback of `backup`, after that of `backup list`.
    if (code_ != exit_ok) return;
    const status done = command();
    if (!done) std::ignore = report(done.error());
    CAIRN_CHECK(done.ok() == (code_ == exit_ok), "a command has dropped its failure");
    disconnect();
  };
}

status command_session::connect(net::client_options changed) {
  disconnect();
  servers_ = changed.servers;
  auto opened = net::log_client::open(std::move(changed));
  cannot_connect_ = !opened;
  if (!opened) return opened.error();
  client_ = *std::move(opened);
  return {};
}

net::log_client& command_session::client() {
  CAIRN_CHECK(client_ != nullptr, "the session is not connected");
  return *client_;
}

cluster_api command_session::api(read_mode mode) {
  return cluster_api([this, mode](std::string_view method, const std::string& target,
                                  std::string_view body) -> result<std::string> {
    if (auto connected = client_ ? status() : connect(); !connected) return connected.error();
    if (mode == read_mode::local) return client().change(method, target, body);
    CAIRN_CHECK(method == "GET", "only reads have a mode");
    const char separator = target.contains('?') ? '&' : '?';
    auto answer = client().get(target + separator + "consistency=linearizable");
    if (answer || mode == read_mode::linearizable || refusal() != 503) return answer;
    answer = client().get(target);
    if (answer) print_warning("no leader answers, so this list may be out of date");
    return answer;
  });
}

unsigned command_session::refusal() const {
  return client_ && client_->failure().refused ? client_->failure().refused->status : 0;
}

command_session::opened_client command_session::open(side_client kind) {
  net::client_options side = client_options_of(options);
  if (kind == side_client::ignores_signals) {
    side.cluster_id = client().cluster_id();
    side.retry_for = std::max(side.retry_for, side.resume_for);
    side.interrupted = nullptr;
    side.on_retry = [](const error&) { return !interrupted().load(); };
  } else {
    side.retry_for = {};
  }
  if (kind == side_client::single_attempt) side.failover_for = side.resume_for = {};
  return net::log_client::open(std::move(side));
}

command_session::opened_client command_session::open_member(const std::string& address,
                                                            std::chrono::milliseconds timeout) {
  net::client_options one = client_options_of(options);
  // As for the members that a client finds by itself: no certificate names the address of a pod.
  if (const auto given = net::parse_servers(servers_)) one.cluster_host = given->front().host;
  const auto scheme_end = servers_.find("://");
  one.servers = servers_.substr(0, scheme_end < servers_.find(',') ? scheme_end + 3 : 0) + address;
  one.cluster_id = client().cluster_id();
  one.retry_for = {};
  one.request_timeout = std::min(one.request_timeout, timeout);
  one.connect_timeout = std::min(one.connect_timeout, timeout);
  return net::log_client::open(std::move(one));
}

command_session::opened_client command_session::open_server(
    const std::string& url, std::chrono::milliseconds timeout) const {
  net::client_options one = client_options_of(options);
  one.servers = url;
  one.retry_for = one.failover_for = {};
  one.request_timeout = std::min(one.request_timeout, timeout);
  return net::log_client::open(std::move(one));
}

void command_session::print(std::string_view json, std::string_view text) const {
  print_visibly(stdout, options.json ? json : text);
}

void command_session::tell(std::string_view json, std::string_view text) const {
  print(json, options.quiet ? "" : text);
}

void command_session::tell(std::string_view text) const {
  if (!options.quiet) print_visibly(stdout, text);
}

bool command_session::would_ask() const {
  return !options.yes && question_screen() != nullptr;
}

status command_session::confirm(const std::string& question) {
  if (options.yes || user_agrees(question)) return {};
  return fail("nothing was changed", interrupted().load() ? exit_interrupted : exit_failed);
}

error command_session::report(const error& why, const net::log_client* of) {
  if (of == nullptr) of = client_.get();
  if (of == nullptr) return fail(why.detail, cannot_connect_ ? exit_usage : exit_failed);
  if (code_ == exit_ok) code_ = report_failure(*of, why, options);
  return why;
}

error command_session::fail(std::string sentence, int code) {
  CAIRN_CHECK(code != exit_ok, "a failure needs an exit code");
  if (code_ == exit_ok) print_error(sentence);
  return {end_with(code).code(), std::move(sentence)};
}

status command_session::end_with(int code) {
  if (code_ == exit_ok) code_ = code;
  return code_ == exit_ok ? status() : error{};
}

}  // namespace cairn::cli
