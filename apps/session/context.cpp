#include "apps/session/context.hpp"

#include "apps/session/error_causes.hpp"
#include "apps/session/visible_text.hpp"
#include "storage/files/write_all.hpp"

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <fmt/format.h>
#include <poll.h>
#include <thread>
#include <unistd.h>

namespace cairn::cli {

namespace {

std::atomic<bool> g_interrupted{false};
static_assert(std::atomic<bool>::is_always_lock_free, "set by a signal handler");

extern "C" void on_signal(int signal) {
  g_interrupted.store(true);
  // The second signal must end a process that does not react to the first.
  std::signal(signal, SIG_DFL);
}

std::chrono::milliseconds to_ms(double seconds) {
  constexpr double k_day_s = 86'400;
  return std::chrono::milliseconds(
      static_cast<std::int64_t>(std::clamp(seconds, 0.0, k_day_s) * 1000));
}

}  // namespace

const std::atomic<bool>& interrupted() {
  return g_interrupted;
}

void install_interrupt_handler() {
  std::signal(SIGINT, on_signal);
  std::signal(SIGTERM, on_signal);
}

net::client_options client_options_of(const global_options& options) {
  net::client_options client{options.servers, options.credentials};
  client.request_timeout = to_ms(options.timeout_s);
  client.connect_timeout = std::min(client.connect_timeout, client.request_timeout);
  client.retry_for = to_ms(options.retry_s);
  if (options.retry_s == 0) client.resume_for = client.failover_for;
  client.spread_reads = false;
  client.interrupted = &g_interrupted;
  return client;
}

std::string quoted_for_shell(const std::string& word) {
  const bool plain = !word.empty() && std::ranges::all_of(word, [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view("._-/:@+=,").find(c) != std::string_view::npos;
  });
  if (plain) return word;
  std::string quoted = "'";
  for (const char c : word)
    quoted += c == '\'' ? std::string(R"('\'')") : std::string(1, c);
  return quoted + "'";
}

std::vector<std::string> connection_words(const global_options& options) {
  std::vector<std::string> words;
  const auto add = [&](const char* flag, const std::string& value) {
    if (!value.empty()) words.insert(words.end(), {flag, value});
  };
  if (options.servers != global_options().servers) add("--server", options.servers);
  add("--ca", options.credentials.ca_file);
  add("--cert", options.credentials.cert_file);
  add("--key", options.credentials.key_file);
  add("--token-file", options.credentials.token_file);
  return words;
}

void print_error(std::string_view sentence) {
  print_visibly(stderr, fmt::format("cairn: {}\n", sentence));
}

int exit_code_of(const net::client_failure& failure) {
  if (failure.outcome_unknown) return exit_unknown;
  if (failure.phase == net::client_phase::interrupted || g_interrupted.load()) {
    return exit_interrupted;
  }
  return failure.phase == net::client_phase::unreachable ? exit_unreachable : exit_failed;
}

int report_failure(const net::log_client& client, const error& why, const global_options& options) {
  const int code = exit_code_of(client.failure());
  print_error(code == exit_interrupted ? "interrupted" : why.detail);
  const auto& refused = client.failure().refused;
  if (code == exit_unknown) {
    fmt::print(stderr, "  The change may have happened.\n");
  } else if (refused && refused->status == 401) {
    const auto& given = options.credentials;
    if (!given.token.empty() || !given.token_file.empty() || !given.cert_file.empty()) return code;
    fmt::print(stderr, "  Authenticate with --cert and --key, --token-file or CAIRN_TOKEN.\n");
  } else if (refused && refused->code == "https-required") {
    fmt::print(stderr, "  Add --ca FILE, or start the address with https://.\n");
  } else if (!refused && is_about_certificate(why)) {
    fmt::print(stderr, "  Check --ca, --cert and --key, and the host name in --server.\n");
  } else if (code == exit_unreachable) {
    fmt::print(
        stderr,
        "  Is a node running? Choose others with --server URL[,URL] or CAIRN_SERVER (currently\n"
        "  {}), or wait with --retry SECONDS.\n",
        options.servers);
  } else if (const auto phase = client.failure().phase;
             client.cluster_id().empty() &&
             (phase == net::client_phase::lost || phase == net::client_phase::garbled)) {
    fmt::print(stderr, "  Is this the node's HTTP port?\n");
  }
  return code;
}

bool is_plain_name(std::string_view name) {
  return !name.empty() && name.size() <= 64 && std::ranges::all_of(name, [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '_' || c == '-';
  });
}

void end_without_reader() {
  std::thread([] {
    pollfd out{STDOUT_FILENO, 0, 0};  // poll() always reports errors
    while (::poll(&out, 1, -1) < 0 && errno == EINTR) {
    }
    if ((out.revents & (POLLERR | POLLHUP)) == 0) return;
    std::raise(SIGPIPE);  // as a write would
    std::_Exit(exit_failed);
  }).detach();
}

output::output(int descriptor) : descriptor_(descriptor), is_terminal_(::isatty(descriptor) == 1) {}

void output::write(std::string_view text) {
  constexpr std::size_t k_piece_bytes = 256 * 1024;
  buffer_ += text;
  if (buffer_.size() >= k_piece_bytes) flush();
}

void output::flush() {
  if (const int code = write_all(descriptor_, buffer_); code != 0) {
    // EPIPE happens only if the parent process made us ignore SIGPIPE.
    if (code != EPIPE) print_error(fmt::format("standard output: {}", std::strerror(code)));
    std::_Exit(exit_failed);
  }
  buffer_.clear();
}

}  // namespace cairn::cli
