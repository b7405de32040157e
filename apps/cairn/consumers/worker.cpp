// Each of the --jobs slots is a thread with its own client, and holds at most one lease of one
// record. So no record waits in this process while another worker is idle.
#include "apps/cairn/consumers/worker.hpp"

#include "apps/cairn/consumers/job_process.hpp"
#include "apps/session/error_causes.hpp"
#include "apps/session/visible_text.hpp"
#include "net/text/rfc3339.hpp"
#include "storage/files/write_all.hpp"

#include <array>
#include <climits>
#include <csignal>
#include <fmt/format.h>
#include <future>
#include <list>
#include <poll.h>
#include <thread>
#include <tuple>
#include <unistd.h>

namespace cairn::cli {

namespace {

using namespace std::chrono_literals;
using std::chrono::milliseconds;
using work_clock = std::chrono::steady_clock;

// A pull that is cut off may hold a lease, whose timeout would use an attempt. So a stop waits for
// the pulls, and they are short.
constexpr milliseconds k_pull_wait = 1s;
constexpr milliseconds k_pull_wait_until_empty = 200ms;
constexpr milliseconds k_shortest_lease = 1s;
constexpr milliseconds k_signal_look = 50ms;
/// How long calls may still take after the second signal.
constexpr milliseconds k_abort_patience = k_job_grace + 3s;

// NOLINTNEXTLINE(cppcoreguidelines-avoid-non-const-global-variables): set by a signal handler
std::atomic<int> g_stop_signals{0};
static_assert(std::atomic<int>::is_always_lock_free, "set by a signal handler");

extern "C" void count_stop_signal(int /*signal*/) {
  g_stop_signals.fetch_add(1);
}

void handle_stop_signals(void (*handler)(int)) {
  std::ignore = std::signal(SIGINT, handler);
  std::ignore = std::signal(SIGTERM, handler);
  // The commands do not get the terminal's SIGHUP. nohup has set it to be ignored.
  if (std::signal(SIGHUP, handler) == SIG_IGN) std::ignore = std::signal(SIGHUP, SIG_IGN);
}

// Unlike print_error(), it goes on if nobody reads.
void say(std::string_view sentence) {
  std::ignore = write_all(STDERR_FILENO, fmt::format("cairn: {}\n", visible_text(sentence)));
}

bool output_has_no_reader() {
  pollfd out{STDOUT_FILENO, 0, 0};  // poll() always reports errors
  return ::poll(&out, 1, 0) > 0;
}

std::string default_worker_name() {
  std::array<char, HOST_NAME_MAX + 1> host{};
  std::ignore = ::gethostname(host.data(), host.size() - 1);
  return fmt::format("{}:{}", host.data(), ::getpid());
}

bool is_refused_for_good(const net::client_failure& failure) {
  return failure.refused && failure.refused->status < 500 && failure.refused->status != 429;
}

/// What the slots share. The members that are not atomic do not change while slots run.
struct work_state {
  work_options options;
  std::vector<std::string> environment;
  milliseconds lease_time;    ///< the subscription's setting at the start
  milliseconds ack_patience;  ///< while stopping

  std::atomic<bool> ended{false};      ///< pull no more
  std::atomic<bool> aborted{false};    ///< stop the commands
  std::atomic<bool> cancelled{false};  ///< stop the calls
  std::atomic<bool> cut_off{false};    ///< the user has been told that the cluster does not answer
  std::atomic<int> code{exit_ok};
  std::atomic<std::uint64_t> claimed{0};  ///< runs of --count
  std::atomic<std::uint64_t> running{0};
  std::atomic<std::uint64_t> succeeded{0};
  std::atomic<std::uint64_t> failed{0};

  [[nodiscard]] bool stops() const { return ended.load() || g_stop_signals.load() > 0; }

  /// Ends the work. Only the first reason is told, because the other slots usually meet it too.
  void give_up(std::string_view why) {
    ended = true;
    if (code.exchange(exit_failed) != exit_failed) say(why);
  }
};

class job_slot {
public:
  explicit job_slot(work_state& shared) : shared_(shared) {}

  status connect(net::client_options options) {
    options.interrupted = &shared_.cancelled;
    options.on_retry = [this](const error& why) { return tries_again(why); };
    auto client = net::log_client::open(std::move(options));
    if (!client) return client.error();
    client_ = *std::move(client);
    return {};
  }

  void run() {
    while (shared_.claimed.fetch_add(1) < shared_.options.count.value_or(UINT64_MAX)) {
      const auto lease = next_lease();
      if (!lease) return;
      ++shared_.running;
      work_on(*lease);
      --shared_.running;
    }
  }

private:
  [[nodiscard]] net::subscription subscription() const {
    return {*client_, shared_.options.subscription};
  }

  bool tries_again(const error& why) {
    // A full disk may refuse the renewal, and yet take the ack.
    if (job_.valid() && job_.wait_for(0ms) == std::future_status::ready) return false;
    if (shared_.stops() && !stopping_since_) stopping_since_ = work_clock::now();
    if (stopping_since_ && work_clock::now() - *stopping_since_ >= patience_) return false;
    if (!shared_.cut_off.exchange(true)) say(why.detail + "; trying again");
    return !shared_.cancelled.load();
  }

  /// Repeats the call until it succeeds, is refused for good, or has failed for `patience` since
  /// the worker began to stop.
  template <class Call>
  std::invoke_result_t<Call> insist(milliseconds patience, const Call& call) {
    patience_ = patience;
    stopping_since_.reset();
    in_doubt_ = false;
    for (;;) {
      auto got = call();
      if (got) {
        if (shared_.cut_off.exchange(false)) say("the cluster answers again");
        return got;
      }
      const net::client_failure& failure = client_->failure();
      in_doubt_ = in_doubt_ || failure.outcome_unknown;
      if (is_refused_for_good(failure)) {
        shared_.give_up(got.error().detail);
        return got;
      }
      if (!tries_again(got.error())) return got;
      std::this_thread::sleep_for(500ms);
    }
  }

  std::optional<net::lease> next_lease() {
    const work_options& options = shared_.options;
    const net::pull_call call{.wait = options.until_empty ? k_pull_wait_until_empty : k_pull_wait,
                              .worker = options.worker};
    while (!shared_.stops()) {
      auto got = insist(0ms, [&] { return subscription().pull(call); });
      if (got && !got->empty()) return std::move(got->front());
      if (!got || !options.until_empty || shared_.running.load() > 0) continue;
      if (const auto empty = insist(0ms, [&] { return is_empty(); }); empty && *empty)
        shared_.ended = true;
    }
    return std::nullopt;
  }

  // An empty pull does not tell: records may wait for a retry, or be with a worker that fails.
  result<bool> is_empty() {
    const auto now = subscription().describe();
    if (!now) return now.error();
    if (now->lag_records == 0U) return true;
    if (!now->lag_records || now->parked == 0 || now->leased > 0 || now->delayed > 0) return false;
    // Parked rows fill its table, so it takes no further streams.
    if (now->blocked) return now->settings.paused != true;
    std::uint64_t records = 0;
    const status listed = subscription().pending("parked", [&](const net::pending_row& row) {
      records += row.end_offset - row.offset;
      return true;
    });
    if (!listed) return listed.error();
    return now->lag_records == records;
  }

  // A third of the lease. `expires` shows that the setting was lowered, but only if clocks agree.
  [[nodiscard]] milliseconds renewal_period(const net::lease& lease) const {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    const auto left = milliseconds(net::parse_time(lease.expires).value_or(0)) -
                      std::chrono::duration_cast<milliseconds>(now);
    return std::max(std::min(left, shared_.lease_time), k_shortest_lease) / 3;
  }

  void work_on(const net::lease& lease) {
    const work_options& options = shared_.options;
    const net::stored_record& record = lease.records.front();
    const std::string place = fmt::format("{}, offset {}", lease.stream, record.offset);
    const net::lease_ack give_back{.lease = lease.id, .next_offset = record.offset};
    if (shared_.stops()) return finish(give_back, place);
    job_call call{options.command,
                  job_environment(shared_.environment, options.subscription, lease),
                  job_input(record, options.format)};
    if (options.max_time_ms) call.time_limit = milliseconds(*options.max_time_ms);
    job_ = std::async(std::launch::async, [&] { return run_job(call, shared_.aborted); });
    const milliseconds period = renewal_period(lease);
    bool held = true;
    while (held && job_.wait_for(period) == std::future_status::timeout)
      held = extend(lease, place);
    const auto ack = judge(job_.get(), lease, place);
    if (held) finish(ack.value_or(give_back), place);
  }

  /// False: the lease is lost.
  bool extend(const net::lease& lease, const std::string& place) {
    const auto got = insist(0ms, [&] {
      return subscription().ack({{lease.id, net::ack_action::extend}});
    });
    if (!got || got->lost.empty()) return true;
    say(place + ": the lease was lost while the command was running; the record may run again");
    return false;
  }

  /// nullopt: the record is not the cause, so it must not use an attempt.
  std::optional<net::lease_ack> judge(const result<job_end>& end, const net::lease& lease,
                                      const std::string& place) {
    if (!end) {
      shared_.give_up(end.error().detail);
      return std::nullopt;
    }
    if (end->succeeded()) {
      ++shared_.succeeded;
      return net::lease_ack{lease.id};
    }
    if (output_has_no_reader() && g_stop_signals.load() == 0) {
      shared_.give_up("standard output has no reader");
      return std::nullopt;
    }
    // A service manager may signal the commands too. Shells then exit with 128 and the signal.
    constexpr int k_signalled = 128;
    const int signal = end->signal != 0 ? end->signal : end->exit_status - k_signalled;
    const bool stopped = signal == SIGINT || signal == SIGTERM || signal == SIGPIPE;
    if (end->aborted || (stopped && !end->timed_out && g_stop_signals.load() > 0)) {
      say(place + ": the command was stopped; the record goes back");
      return std::nullopt;
    }
    ++shared_.failed;
    say(fmt::format("{}, attempt {}: {}", place, lease.attempt, end->cause()));
    return net::lease_ack{.lease = lease.id,
                          .action = net::ack_action::retry,
                          .error = job_error(end->cause(), end->errors)};
  }

  void finish(const net::lease_ack& ack, const std::string& place) {
    const auto got = insist(shared_.ack_patience, [&] { return subscription().ack({ack}); });
    if (!got) {
      say(fmt::format("{}: cannot ack, so the record may run again: {}", place,
                      got.error().detail));
      int none = exit_ok;
      shared_.code.compare_exchange_strong(none, exit_unknown);
    } else if (!got->lost.empty()) {
      say(place + (got->repeated || in_doubt_
                       ? ": the ack got no answer; if it came too late, the record runs again"
                       : ": the lease was lost before the ack; the record may run again"));
    }
  }

  work_state& shared_;
  std::unique_ptr<net::log_client> client_;
  std::future<result<job_end>> job_;  // valid from the start of a command until it is judged
  // Of the current call to insist():
  milliseconds patience_{0};
  std::optional<work_clock::time_point> stopping_since_;
  bool in_doubt_ = false;
};

/// Runs the slots to their end, and turns signals into the stages of a stop.
void supervise(std::list<job_slot>& slots, work_state& shared) {
  std::vector<std::future<void>> threads;
  threads.reserve(slots.size());
  for (job_slot& slot : slots)
    threads.push_back(std::async(std::launch::async, [&slot] { slot.run(); }));
  int first_signals = 0;
  std::optional<work_clock::time_point> cancel_at;
  for (auto& thread : threads) {
    while (thread.wait_for(k_signal_look) == std::future_status::timeout) {
      reap_orphans();
      if (first_signals == 0 && g_stop_signals.load() > 0) {
        // timeout(1) and some wrappers deliver one signal twice.
        std::this_thread::sleep_for(k_signal_look);
        first_signals = g_stop_signals.load();
        if (const auto count = shared.running.load(); count > 0)
          say(fmt::format("waiting for {}; a second signal stops them", count_of(count, "job")));
      } else if (!cancel_at && first_signals > 0 && g_stop_signals.load() > first_signals) {
        shared.aborted = true;
        cancel_at = work_clock::now() + k_abort_patience;
        handle_stop_signals(SIG_DFL);
      }
      if (cancel_at && work_clock::now() >= *cancel_at) shared.cancelled = true;
    }
  }
}

/// Waits while a restore may still bring the subscription back. That may take hours, so --retry
/// does not limit it. Once it waits, it outlasts an outage, as a running worker does.
auto describe_after_restore(net::log_client& client, const std::string& name) {
  bool was_cut_off = false;
  for (bool is_first = true;; is_first = false) {
    auto about = net::subscription(client, name).describe();
    if (about || interrupted().load()) return about;
    const bool is_cut_off = !awaits_restore(about.error());
    if (is_cut_off && (is_first || is_refused_for_good(client.failure()))) return about;
    if (is_first) say(name + " does not exist yet; waiting for an unfinished restore");
    if (is_cut_off && !was_cut_off) say(about.error().detail + "; trying again");
    was_cut_off = is_cut_off;
    std::this_thread::sleep_for(500ms);  // tidy-ok: a blocking call on its caller's thread
  }
}

}  // namespace

status run_worker(const work_options& options, command_session& session) {
  CAIRN_CHECK(!options.command.empty() && options.jobs > 0, "nothing to run");
  if (const status found = find_program(options.command.front()); !found)
    return session.fail(found.error().detail);
  if (auto connected = session.connect(); !connected) return connected;
  const auto about = describe_after_restore(session.client(), options.subscription);
  if (!about) return about.error();
  if (about->settings.paused == true) say(about->name + " is paused; waiting");
  if (!about->warning.empty()) say("warning: " + about->warning);

  auto connection = client_options_of(session.options);
  work_state shared{.options = options,
                    .environment = {},
                    .lease_time = milliseconds(about->settings.lease_ms.value_or(0)),
                    .ack_patience = std::max(connection.retry_for, connection.resume_for)};
  if (options.worker.empty()) shared.options.worker = default_worker_name();
  for (char** one = ::environ; *one != nullptr; ++one)
    shared.environment.emplace_back(*one);
  connection.cluster_id = session.client().cluster_id();
  connection.retry_for = connection.failover_for;  // tries_again() ends the retries
  // A node that hangs must leave time to extend the lease through another one.
  connection.request_timeout =
      std::min(connection.request_timeout, std::max<milliseconds>(shared.lease_time / 3, 10s));
  std::list<job_slot> slots;
  while (slots.size() < options.jobs) {
    if (const status opened = slots.emplace_back(shared).connect(connection); !opened)
      return session.usage(opened.error().detail);
  }

  std::ignore = std::signal(SIGPIPE, SIG_IGN);
  std::ignore = std::signal(SIGCHLD, SIG_DFL);
  handle_stop_signals(count_stop_signal);
  if (interrupted().load()) return session.end_with(exit_interrupted);
  supervise(slots, shared);
  if (!session.options.quiet) {
    say(fmt::format("{} succeeded, {} failed", count_of(shared.succeeded.load(), "job"),
                    count_text(shared.failed.load())));
  }
  return session.end_with(shared.aborted.load() ? exit_interrupted : shared.code.load());
}

}  // namespace cairn::cli
