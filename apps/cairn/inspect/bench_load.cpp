#include "apps/cairn/inspect/bench_load.hpp"

#include "apps/cairn/inspect/request_schedule.hpp"
#include "net/client/response_reader.hpp"
#include "storage/base/units.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <deque>
#include <fmt/format.h>
#include <memory>
#include <optional>
#include <poll.h>
#include <string_view>
#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <unistd.h>
#include <utility>
#include <vector>

namespace cairn::cli {

namespace {

using clock = std::chrono::steady_clock;

constexpr std::size_t k_receive_bytes = 64 * k_kib_bytes;
constexpr std::size_t k_answer_bytes_max = 64 * k_mib_bytes;
constexpr std::chrono::milliseconds k_first_pause{50};
constexpr std::chrono::milliseconds k_longest_pause{1000};
// Interval of the search for connections that have timed out.
constexpr std::chrono::milliseconds k_tend_period{50};
constexpr std::uint32_t k_timer_index = ~std::uint32_t{0};

std::uint64_t ns_of(std::chrono::nanoseconds time) {
  return static_cast<std::uint64_t>(time.count());
}

enum class link_state : std::uint8_t {
  waits,     ///< no socket; will try the next server soon
  connects,  ///< connecting
  idle,      ///< waiting for a request to be due
  open,      ///< waiting for an answer
};

struct connection {
  net::client_socket socket;
  link_state state = link_state::waits;
  std::size_t server = 0;
  /// When to try again (waits) or to give up (connects, open).
  clock::time_point until;
  bool failing = false;                ///< broken, and no answer since
  std::chrono::milliseconds pause{0};  ///< before the next attempt
  const std::string* request = nullptr;
  std::size_t sent = 0;
  bool waits_to_send = false;
  net::response_reader answer;
  std::size_t received_bytes = 0;
  std::string refusal;        ///< the body, unless the status is 2xx
  clock::time_point started;  ///< when the request was due (open), or the wait began (idle)
};

class load {
public:
  explicit load(const load_options& options)
      : options_(options),
        connections_(options.connection_count),
        addresses_(options.servers.size()),
        epoll_(::epoll_create1(EPOLL_CLOEXEC)) {}
  ~load() {
    ::close(epoll_);
    if (timer_ >= 0) ::close(timer_);
  }
  load(const load&) = delete;
  load& operator=(const load&) = delete;

  result<load_report> run() {
    for (std::uint32_t i = 0; i < options_.connection_count; ++i) {
      if (!connect_at_first(i)) return error{errc::unavailable, why_};
    }
    const auto began = last_good_ = clock::now();
    counting_from_ = began + options_.warm_up;
    end_ = counting_from_ + options_.duration;
    next_tend_ = began + k_tend_period;
    if (options_.rate_per_s > 0 && !start_schedule(began))
      return error{errc::unavailable, fmt::format("no timer: {}", std::strerror(errno))};
    for (std::uint32_t i = 0; i < options_.connection_count; ++i) {
      on_free(i);
      if (schedule_) connections_[i].started = began;
    }
    std::array<epoll_event, 256> events{};
    clock::duration waited{0};
    auto now = clock::now();
    for (; goes_on(now); now = clock::now()) {
      if (schedule_) now = send_due();
      const auto until = now < end_ ? std::min(end_, next_tend_) : next_tend_;
      const auto pause = std::chrono::ceil<std::chrono::milliseconds>(until - now);
      const int count = ::epoll_wait(epoll_, events.data(), static_cast<int>(events.size()),
                                     static_cast<int>(std::max<std::int64_t>(0, pause.count())));
      waited += clock::now() - now;
      for (int i = 0; i < count; ++i)
        on_event(events[static_cast<std::size_t>(i)]);
      if (now >= next_tend_) tend(now);
      if (options_.progressed) {
        const auto whole = std::chrono::duration<double>(options_.warm_up + options_.duration);
        options_.progressed(std::min(1.0, std::chrono::duration<double>(now - began) / whole),
                            report_.good_count);
      }
    }
    if (gave_up_) {
      report_.gave_up = "no node is reachable; latest error: " + why_;
    }
    report_.longest_gap = std::max<std::chrono::nanoseconds>(report_.longest_gap, now - last_good_);
    if (schedule_) {
      report_.rate.busy_share = 1 - std::chrono::duration<double>(waited) / (now - began);
      count_unanswered(now);
      now = std::max(now, end_);
    }
    report_.elapsed_s = std::max(0.0, std::chrono::duration<double>(now - counting_from_).count());
    return std::move(report_);
  }

private:
  [[nodiscard]] bool goes_on(clock::time_point now) {
    const bool stops = is_interrupted() || gave_up_;
    if (!schedule_) return now < end_ && !stops;
    if (stops && now < end_) {
      end_ = now;
      end_number_ = std::max(next_number_, schedule_->first_from(now));
    }
    return !gave_up_ && now < end_ + k_load_grace &&
           (next_number_ < end_number_ || busy_count_ > 0);
  }

  // A timer of its own, because epoll's timeout counts whole milliseconds.
  bool start_schedule(clock::time_point began) {
    const auto& schedule = schedule_.emplace(counting_from_, options_.rate_per_s);
    next_number_ = schedule.first_from(began);
    end_number_ = schedule.first_from(end_);
    end_ = schedule.due(end_number_);
    last_good_ = schedule.due(next_number_);
    timer_ = ::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);  // the clock of steady_clock
    epoll_event event{};
    event.events = EPOLLIN | EPOLLET;
    event.data.u32 = k_timer_index;
    return timer_ >= 0 && ::epoll_ctl(epoll_, EPOLL_CTL_ADD, timer_, &event) == 0;
  }

  // Gives due requests to free connections, or sets the timer for the next one. Returns the time.
  clock::time_point send_due() {
    auto now = clock::now();
    for (; !free_.empty() && next_number_ < end_number_; now = clock::now()) {
      const auto due = schedule_->due(next_number_);
      if (due > now) {
        if (std::exchange(timer_due_, due) == due) break;
        const std::int64_t ns = std::chrono::nanoseconds(due.time_since_epoch()).count();
        const itimerspec once{{}, {ns / std::nano::den, ns % std::nano::den}};
        ::timerfd_settime(timer_, TFD_TIMER_ABSTIME, &once, nullptr);
        break;
      }
      const std::uint32_t index = free_.front();
      free_.pop_front();
      const auto free_since = connections_[index].started;
      if (next_number_++ >= 0) {
        report_.rate.send_delays.add(ns_of(now - std::max(due, free_since)));
        if (free_since > due) ++report_.rate.queued_count;
      }
      begin_request(index, due);
    }
    return now;
  }

  // Leaving these out would hide the longest waits.
  void count_unanswered(clock::time_point now) {
    auto& rate = report_.rate;
    rate.due_count = static_cast<std::uint64_t>(std::max<std::int64_t>(end_number_, 0));
    rate.overrun_s = std::max(0.0, std::chrono::duration<double>(now - end_).count());
    for (const connection& one : connections_) {
      if (one.state == link_state::open && one.started >= counting_from_)
        report_.latencies.add(ns_of(now - one.started));
    }
    // There may be billions. So they are added in groups, each with its shortest wait.
    for (auto first = std::max<std::int64_t>(next_number_, 0); first < end_number_;) {
      const std::int64_t count = 1 + (end_number_ - first) / 1024;
      first += count;
      report_.latencies.add(ns_of(now - schedule_->due(first - 1)),
                            static_cast<std::uint64_t>(count));
      rate.queued_count += static_cast<std::uint64_t>(count);
    }
    rate.unanswered_count = report_.latencies.count() - report_.good_count;
  }

  [[nodiscard]] bool is_interrupted() const {
    return options_.interrupted != nullptr && options_.interrupted->load();
  }

  // Waits for the first connection, before measuring starts.
  bool connect_at_first(std::uint32_t index) {
    auto& one = connections_[index];
    connect(index);
    while (one.state == link_state::connects) {
      pollfd waits{one.socket.descriptor(),
                   static_cast<short>(one.waits_to_send ? POLLOUT : POLLIN), 0};
      if (::poll(&waits, 1, static_cast<int>(options_.connect_timeout.count())) != 1) {
        fail_over(index, "connecting timed out");
      } else if (finish_connect(index)) {
        return true;
      }
    }
    return false;
  }

  // Starts to connect to the connection's server.
  void connect(std::uint32_t index) {
    auto& one = connections_[index];
    auto& address = addresses_[one.server];
    if (address.bytes == 0) {
      const auto found = net::resolve_server(options_.servers[one.server]);
      if (!found) return fail_over(index, found.error().detail);
      address = found->front();
    }
    if (auto good = one.socket.open(address); !good) return fail_over(index, good.error().detail);
    one.state = link_state::connects;
    one.until = clock::now() + options_.connect_timeout;
    one.waits_to_send = true;
    epoll_event event{};
    event.events = EPOLLIN | EPOLLOUT;
    event.data.u32 = index;
    if (::epoll_ctl(epoll_, EPOLL_CTL_ADD, one.socket.descriptor(), &event) != 0) {
      fail_over(index, std::strerror(errno));
    }
  }

  bool finish_connect(std::uint32_t index) {
    auto& one = connections_[index];
    const auto done = one.socket.establish(options_.access, options_.servers[one.server]);
    if (!done) {
      fail_over(index, done.error().detail);
      return false;
    }
    if (*done) one.state = link_state::idle;
    watch(index, one.socket.wants_to_write());
    return *done;
  }

  void on_free(std::uint32_t index) {
    if (!schedule_) return begin_request(index, clock::now());
    auto& one = connections_[index];
    one.state = link_state::idle;
    one.started = clock::now();
    one.until = clock::time_point::max();
    free_.push_back(index);
  }

  void begin_request(std::uint32_t index, clock::time_point due) {
    auto& one = connections_[index];
    one.state = link_state::open;
    ++busy_count_;
    one.request = &options_.next_request(index, one.server);
    one.sent = one.received_bytes = 0;
    one.answer.reset();
    one.refusal.clear();
    one.started = due;
    one.until = clock::now() + options_.request_timeout;
    send_more(index);
  }

  void send_more(std::uint32_t index) {
    auto& one = connections_[index];
    while (one.sent < one.request->size()) {
      const auto sent = one.socket.write(std::string_view(*one.request).substr(one.sent));
      if (!sent) return broken(index, sent.error().detail);
      if (*sent == 0) break;
      one.sent += *sent;
    }
    const bool waits = one.sent < one.request->size();
    if (waits) one.until = clock::now() + options_.request_timeout;
    watch(index, waits);
  }

  void watch(std::uint32_t index, bool waits) {
    auto& one = connections_[index];
    if (waits == one.waits_to_send) return;
    one.waits_to_send = waits;
    epoll_event event{};
    event.events = waits ? EPOLLIN | EPOLLOUT : EPOLLIN;
    event.data.u32 = index;
    ::epoll_ctl(epoll_, EPOLL_CTL_MOD, one.socket.descriptor(), &event);
  }

  void on_event(const epoll_event& event) {
    const auto index = event.data.u32;
    if (index == k_timer_index) return;
    auto& one = connections_[index];
    if (one.state == link_state::connects) {
      if (finish_connect(index)) on_free(index);
      return;
    }
    if (one.state == link_state::idle) return on_idle_event(index);
    if ((event.events & EPOLLOUT) != 0) send_more(index);
    if ((event.events & ~static_cast<std::uint32_t>(EPOLLOUT)) == 0) return;
    if (one.state != link_state::open) return;
    const auto got = one.socket.read(chunk_);
    if (!got) return broken(index, got.error().detail);
    if (*got > 0) on_bytes(index, {chunk_.data(), *got});
  }

  // A node or proxy may close an idle connection. No request has failed then.
  void on_idle_event(std::uint32_t index) {
    auto& one = connections_[index];
    if (const auto got = one.socket.read(chunk_); got && *got == 0) return watch(index, false);
    std::erase(free_, index);
    one.socket.close();
    one.state = link_state::waits;
    one.until = clock::now() + k_first_pause;
  }

  void on_bytes(std::uint32_t index, std::string_view bytes) {
    auto& one = connections_[index];
    one.received_bytes += bytes.size();
    for (auto piece = one.answer.take(bytes); !piece.empty(); piece = one.answer.take(bytes)) {
      if (one.answer.status() / 100 != 2) one.refusal += piece;
    }
    // No data follows an answer before our next request.
    if (one.answer.has_failed() || !bytes.empty()) return broken(index, "invalid HTTP response");
    if (!one.answer.is_complete()) {
      one.until = clock::now() + options_.request_timeout;
      if (one.received_bytes > k_answer_bytes_max) broken(index, "the answer is too large");
      return;
    }
    --busy_count_;
    count_answer(one);
    if (one.failing) {
      one.failing = false;
      one.pause = {};
      --failing_count_;
    }
    if (one.answer.keeps_alive()) return on_free(index);
    one.socket.close();  // as proxies ask after some number of requests
    connect(index);
  }

  void count_answer(const connection& one) {
    const auto now = clock::now();
    const unsigned status = one.answer.status();
    const bool good = status / 100 == 2;
    if (good) {
      report_.longest_gap =
          std::max<std::chrono::nanoseconds>(report_.longest_gap, now - last_good_);
      // Waiting for the next request to be due is no gap.
      last_good_ =
          schedule_ && busy_count_ == 0 ? std::max(now, schedule_->due(next_number_)) : now;
    }
    if (one.started < counting_from_) return;
    report_.sent_bytes += one.request->size();
    report_.received_bytes += one.received_bytes;
    if (good) {
      ++report_.good_count;
      report_.latencies.add(ns_of(now - one.started));
      return;
    }
    ++report_.failed_by_status[status];
    if (report_.sample.empty()) report_.sample = one.refusal;
  }

  // Counts a broken connection, whose pending request has failed with it.
  void broken(std::uint32_t index, std::string_view why) {
    ++report_.broken_count;
    --busy_count_;
    fail_over(index, fmt::format("connection lost: {}", why));
  }

  // Moves the connection to the next server, immediately if this one had answered before.
  void fail_over(std::uint32_t index, std::string_view why) {
    auto& one = connections_[index];
    const auto now = clock::now();
    why_ = fmt::format("{}: {}", options_.servers[one.server].authority(), why);
    one.socket.close();
    if (!one.failing) {
      one.failing = true;
      if (++failing_count_ == connections_.size()) all_failing_since_ = now;
    } else if (failing_count_ == connections_.size() &&
               now - all_failing_since_ >= options_.failover_limit) {
      gave_up_ = true;
    }
    one.server = (one.server + 1) % options_.servers.size();
    one.state = link_state::waits;
    one.until = now + one.pause;
    one.pause = std::clamp(one.pause * 2, k_first_pause, k_longest_pause);
    next_tend_ = std::min(next_tend_, one.until);
  }

  // Handles timeouts, for which there are no events.
  void tend(clock::time_point now) {
    next_tend_ = now + k_tend_period;
    for (std::uint32_t i = 0; i < options_.connection_count && !gave_up_; ++i) {
      auto& one = connections_[i];
      if (one.until <= now) {
        switch (one.state) {
          case link_state::waits:
            connect(i);
            break;
          case link_state::connects:
            fail_over(i, "connecting timed out");
            break;
          case link_state::open:
            broken(i, "request timed out");
            break;
          case link_state::idle:
            break;
        }
      }
      if (one.state != link_state::open) next_tend_ = std::min(next_tend_, one.until);
    }
  }

  const load_options& options_;
  std::vector<connection> connections_;
  std::vector<net::socket_address> addresses_;  // of the servers, once resolved
  int epoll_;
  std::array<char, k_receive_bytes> chunk_{};
  clock::time_point counting_from_;
  clock::time_point end_;
  clock::time_point last_good_;
  clock::time_point next_tend_;
  clock::time_point all_failing_since_;
  std::size_t failing_count_ = 0;
  std::size_t busy_count_ = 0;  // connections that are open
  // Only with a rate. Requests from next_number_ to before end_number_ are still to be sent.
  std::optional<request_schedule> schedule_;
  std::int64_t next_number_ = 0;
  std::int64_t end_number_ = 0;
  std::deque<std::uint32_t> free_;  // the idle connections, longest idle first
  int timer_ = -1;
  clock::time_point timer_due_;
  load_report report_;
  bool gave_up_ = false;
  std::string why_;  // the latest failure
};

}  // namespace

std::uint64_t load_report::failed_count() const {
  std::uint64_t count = broken_count;
  for (const auto& [status, failed] : failed_by_status)
    count += failed;
  return count;
}

result<load_report> run_load(const load_options& options) {
  return load(options).run();
}

}  // namespace cairn::cli
