#include "apps/cairn/bench_load.hpp"

#include "net/client/response_reader.hpp"
#include "storage/base/units.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <fmt/format.h>
#include <memory>
#include <poll.h>
#include <string_view>
#include <sys/epoll.h>
#include <unistd.h>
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

enum class link_state : std::uint8_t {
  waits,     ///< no socket; will try the next server soon
  connects,  ///< connecting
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
  std::string refusal;  ///< the body, unless the status is 2xx
  clock::time_point started;
};

class load {
public:
  explicit load(const load_options& options)
      : options_(options),
        connections_(options.connection_count),
        addresses_(options.servers.size()),
        epoll_(::epoll_create1(EPOLL_CLOEXEC)) {}
  ~load() { ::close(epoll_); }
  load(const load&) = delete;
  load& operator=(const load&) = delete;

  result<load_report> run() {
    for (std::uint32_t i = 0; i < options_.connection_count; ++i) {
      if (!connect_at_first(i)) return error{errc::unavailable, why_};
    }
    const auto began = last_good_ = clock::now();
    counting_from_ = began + options_.warm_up;
    const auto end = counting_from_ + options_.duration;
    next_tend_ = began + k_tend_period;
    for (std::uint32_t i = 0; i < options_.connection_count; ++i)
      begin_request(i);
    std::array<epoll_event, 256> events{};
    auto now = clock::now();
    for (; now < end && !is_interrupted() && !gave_up_; now = clock::now()) {
      const auto pause =
          std::chrono::ceil<std::chrono::milliseconds>(std::min(end, next_tend_) - now);
      const int count = ::epoll_wait(epoll_, events.data(), static_cast<int>(events.size()),
                                     static_cast<int>(std::max<std::int64_t>(0, pause.count())));
      for (int i = 0; i < count; ++i)
        on_event(events[static_cast<std::size_t>(i)]);
      if (now >= next_tend_) tend(now);
      if (options_.progressed) {
        const auto whole = std::chrono::duration<double>(options_.warm_up + options_.duration);
        options_.progressed(std::chrono::duration<double>(now - began) / whole,
                            report_.latencies.count());
      }
    }
    if (gave_up_) {
      report_.gave_up = "no node is reachable; latest error: " + why_;
    }
    report_.longest_gap = std::max<std::chrono::nanoseconds>(report_.longest_gap, now - last_good_);
    report_.elapsed_s =
        std::max(0.0, std::chrono::duration<double>(clock::now() - counting_from_).count());
    return std::move(report_);
  }

private:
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
    if (*done) one.state = link_state::open;
    watch(index, one.socket.wants_to_write());
    return *done;
  }

  void begin_request(std::uint32_t index) {
    auto& one = connections_[index];
    one.request = &options_.next_request(index, one.server);
    one.sent = one.received_bytes = 0;
    one.answer.reset();
    one.refusal.clear();
    one.started = clock::now();
    one.until = one.started + options_.request_timeout;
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
    auto& one = connections_[index];
    if (one.state == link_state::connects) {
      if (finish_connect(index)) begin_request(index);
      return;
    }
    if ((event.events & EPOLLOUT) != 0) send_more(index);
    if ((event.events & ~static_cast<std::uint32_t>(EPOLLOUT)) == 0) return;
    if (one.state != link_state::open) return;
    const auto got = one.socket.read(chunk_);
    if (!got) return broken(index, got.error().detail);
    if (*got > 0) on_bytes(index, {chunk_.data(), *got});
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
    count_answer(one);
    if (one.failing) {
      one.failing = false;
      one.pause = {};
      --failing_count_;
    }
    begin_request(index);
  }

  void count_answer(const connection& one) {
    const auto now = clock::now();
    const unsigned status = one.answer.status();
    const bool good = status / 100 == 2;
    if (good) {
      report_.longest_gap =
          std::max<std::chrono::nanoseconds>(report_.longest_gap, now - last_good_);
      last_good_ = now;
    }
    if (one.started < counting_from_) return;
    report_.sent_bytes += one.request->size();
    report_.received_bytes += one.received_bytes;
    if (good) {
      report_.latencies.add(static_cast<std::uint64_t>(
          std::chrono::duration_cast<std::chrono::nanoseconds>(now - one.started).count()));
      return;
    }
    ++report_.failed_by_status[status];
    if (report_.sample.empty()) report_.sample = one.refusal;
  }

  // Counts a broken connection, whose pending request has failed with it.
  void broken(std::uint32_t index, std::string_view why) {
    ++report_.broken_count;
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
  clock::time_point last_good_;
  clock::time_point next_tend_;
  clock::time_point all_failing_since_;
  std::size_t failing_count_ = 0;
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
