// delay_relay DELAY_MS PORT...: for each port, relays TCP connections from 127.0.0.2:PORT to
// 127.0.0.1:PORT, and holds the bytes of both directions for DELAY_MS. It replaces netem, which
// needs root and which many kernels lack. Prints "ready", and runs on one thread until it is
// killed.

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <deque>
#include <list>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>
#include <vector>

namespace {

using steady = std::chrono::steady_clock;

constexpr std::uint32_t k_server_host = INADDR_LOOPBACK;
constexpr std::uint32_t k_relay_host = INADDR_LOOPBACK + 1;
constexpr std::size_t k_read_bytes = std::size_t{256} << 10;
/// For each direction. With a delay of 10 ms, this allows 1.6 GB/s.
constexpr std::size_t k_held_bytes_max = std::size_t{16} << 20;

struct piece {
  steady::time_point due;
  std::string bytes;
};

/// One direction of a connection.
struct flow {
  int from = -1;
  int to = -1;
  std::deque<piece> held{};  // Invariant: in the order of `due`, and `held_bytes` in all.
  std::size_t held_bytes = 0;
  bool ended = false;  ///< `from` has closed, or `to` has failed

  [[nodiscard]] bool wants_input() const { return !ended && held_bytes < k_held_bytes_max; }
  [[nodiscard]] bool finished() const { return ended && held.empty(); }

  void receive(steady::time_point due) {
    static std::array<char, k_read_bytes> buffer;
    const auto got = recv(from, buffer.data(), buffer.size(), MSG_DONTWAIT);
    if (got < 0 && errno == EAGAIN) return;
    ended = got <= 0;
    if (ended) return;
    held.push_back({due, std::string(buffer.data(), static_cast<std::size_t>(got))});
    held_bytes += held.back().bytes.size();
  }

  /// Sends what is due, as far as the socket takes it.
  void deliver(steady::time_point now) {
    while (!held.empty() && held.front().due <= now) {
      auto& bytes = held.front().bytes;
      const auto sent = send(to, bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
      if (sent < 0) {
        if (errno != EAGAIN) *this = {.from = from, .to = to, .ended = true};
        return;
      }
      held_bytes -= static_cast<std::size_t>(sent);
      bytes.erase(0, static_cast<std::size_t>(sent));
      if (bytes.empty()) held.pop_front();
    }
  }
};

/// Both directions. Owns the two sockets, which close_if_finished() closes.
using connection = std::array<flow, 2>;

bool close_if_finished(const connection& both) {
  if (!both[0].finished() && !both[1].finished()) return false;
  close(both[0].from);
  close(both[0].to);
  return true;
}

/// Returns a socket after `action` (bind or connect), or -1.
int open_socket(decltype(connect) action, std::uint32_t host, std::uint16_t port) {
  const int descriptor = socket(AF_INET, SOCK_STREAM, 0);
  if (descriptor < 0) return -1;
  const int on = 1;
  setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);  // accepted sockets inherit it
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(host);
  address.sin_port = htons(port);
  if (action(descriptor, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0)
    return descriptor;
  close(descriptor);
  return -1;
}

void accept_one(int listener, std::uint16_t port, std::list<connection>& connections) {
  const int client = accept(listener, nullptr, nullptr);
  if (client < 0) return;
  const int server = open_socket(connect, k_server_host, port);
  if (server < 0) {  // not started yet: the client tries again
    close(client);
    return;
  }
  connections.push_back({flow{.from = client, .to = server}, flow{.from = server, .to = client}});
}

/// Sleeps until a socket is ready or a piece is due. Adds two entries to `polled` for each flow:
/// its input and its output.
void wait_for_work(const std::list<connection>& connections, std::vector<pollfd>& polled) {
  const auto now = steady::now();
  std::chrono::nanoseconds rest = std::chrono::hours(1);
  for (const auto& both : connections) {
    for (const auto& one : both) {
      const bool overdue = !one.held.empty() && one.held.front().due <= now;
      if (!one.held.empty() && !overdue) rest = std::min(rest, one.held.front().due - now);
      polled.push_back({one.wants_input() ? one.from : -1, POLLIN, 0});
      polled.push_back({overdue ? one.to : -1, POLLOUT, 0});
    }
  }
  const auto whole = std::chrono::floor<std::chrono::seconds>(rest);
  const timespec timeout{whole.count(), (rest - whole).count()};
  ppoll(polled.data(), polled.size(), &timeout, nullptr);
}

int relay(std::chrono::nanoseconds delay, const std::vector<std::uint16_t>& ports) {
  std::vector<pollfd> listeners;
  for (const auto port : ports) {
    const int listener = open_socket(bind, k_relay_host, port);
    if (listener < 0 || listen(listener, SOMAXCONN) != 0) {
      std::perror(("delay_relay: cannot listen on 127.0.0.2:" + std::to_string(port)).c_str());
      return 1;
    }
    listeners.push_back({listener, POLLIN, 0});
  }
  prctl(PR_SET_TIMERSLACK, 1);  // by default, each timeout may be 50 us late
  std::puts("ready");
  std::fflush(stdout);
  std::list<connection> connections;
  for (std::vector<pollfd> polled;;) {
    polled = listeners;
    wait_for_work(connections, polled);
    const auto now = steady::now();
    std::size_t input = listeners.size();
    for (auto& both : connections) {
      for (auto& one : both) {
        if (polled[input].revents != 0) one.receive(now + delay);
        one.deliver(now);
        input += 2;
      }
    }
    connections.remove_if(close_if_finished);
    for (std::size_t i = 0; i < ports.size(); ++i)
      if (polled[i].revents != 0) accept_one(listeners[i].fd, ports[i], connections);
  }
}

}  // namespace

int main(int argc, char** argv) try {
  double delay_ms = 0;
  std::vector<std::uint16_t> ports;
  CLI::App app("Relays TCP from 127.0.0.2 to the same ports of 127.0.0.1, with a delay.");
  app.add_option("delay_ms", delay_ms, "in each direction")->required()->check(CLI::Range(0., 1e4));
  app.add_option("ports", ports)->required()->check(CLI::Range(1, 65535));
  CLI11_PARSE(app, argc, argv);
  return relay(std::chrono::nanoseconds(static_cast<std::int64_t>(delay_ms * 1e6)), ports);
} catch (const std::exception& failed) {
  std::fprintf(stderr, "delay_relay: %s\n", failed.what());
  return 1;
}
