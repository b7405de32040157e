#include "apps/cairnd/dev_node.hpp"

#include "net/text/json_out.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <fcntl.h>
#include <filesystem>
#include <fmt/format.h>
#include <fstream>
#include <poll.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

namespace cairn::apps {
namespace {

// $TMPDIR/cairn-dev-XXXXXX/         locked while its node lives
//                          owner    the directory's name and the node's process id
//                          data/    the data directory
constexpr std::string_view k_dev_prefix = "cairn-dev-";

/// Of this process. Exit handlers take no arguments.
std::filesystem::path& own_dev_directory() {
  static std::filesystem::path path;
  return path;
}

/// Removes only what a node has put there. `owner` goes last, so that another node can finish this.
void remove_dev_directory(const std::filesystem::path& directory) {
  std::error_code failed;
  // After a failure, other threads may still be creating files.
  for (int tries = 0; tries < 3; ++tries) {
    std::filesystem::remove_all(directory / "data", failed);
    if (!failed) break;
  }
  if (!failed) std::filesystem::remove(directory / "owner", failed);
  if (!failed) std::filesystem::remove(directory, failed);
}

/// A descriptor that holds the lock. -1: it is in use, a link, or another user's.
int lock_dev_directory(const std::filesystem::path& directory, int wait_flag) {
  const int held = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  struct stat about {};
  if (held < 0 || (::fstat(held, &about) == 0 && about.st_uid == ::geteuid() &&
                   ::flock(held, LOCK_EX | wait_flag) == 0))
    return held;
  ::close(held);
  return -1;
}

/// False for a copy, and after keep_named_directory().
bool is_dev_directory(const std::filesystem::path& directory) {
  std::string name;
  std::ifstream(directory / "owner") >> name;
  return name.starts_with(k_dev_prefix) && name == directory.filename().string();
}

/// Leaves it if another program has the data directory, or has had it: each writes its process id
/// to the file `lock`.
void remove_unless_reused(const std::filesystem::path& directory) {
  const auto lock = directory / "data" / "lock";
  const int held = ::open(lock.c_str(), O_RDONLY | O_CLOEXEC);
  if (held < 0 ? errno == ENOENT : ::flock(held, LOCK_EX | LOCK_NB) == 0) {
    std::string name;
    std::string owner;
    std::string last_user;
    std::ifstream(directory / "owner") >> name >> owner;
    std::ifstream(lock) >> last_user;
    if (last_user.empty() || last_user == owner) remove_dev_directory(directory);
  }
  if (held >= 0) ::close(held);
}

void remove_leftovers(const std::filesystem::path& parent) {
  std::error_code failed;
  for (std::filesystem::directory_iterator it(parent, failed), end; !failed && it != end;
       it.increment(failed)) {
    if (!it->path().filename().string().starts_with(k_dev_prefix)) continue;
    const int held = lock_dev_directory(it->path(), LOCK_NB);
    if (held < 0) continue;
    if (is_dev_directory(it->path())) remove_unless_reused(it->path());
    ::close(held);
  }
}

/// An early SIGTERM or SIGINT then waits for the node's end_signal, instead of leaving a directory.
void hold_end_signals() {
  sigset_t both;
  sigemptyset(&both);
  sigaddset(&both, SIGTERM);
  sigaddset(&both, SIGINT);
  pthread_sigmask(SIG_BLOCK, &both, nullptr);
}

}  // namespace

status use_temporary_directory(node_config& config) {
  const char* const chosen = std::getenv("TMPDIR");
  std::error_code ignored;
  const auto parent =
      std::filesystem::absolute(chosen != nullptr && *chosen != 0 ? chosen : "/tmp", ignored);
  const auto refusal = [&parent] {
    const char* const cause = std::strerror(errno);
    return error{errc::io_error,
                 fmt::format("cannot create a directory in {}: {}. Set TMPDIR, or add --data-dir",
                             parent.string(), cause)};
  };
  remove_leftovers(parent);
  hold_end_signals();
  std::string path = (parent / k_dev_prefix).string() + "XXXXXX";
  if (::mkdtemp(path.data()) == nullptr) return refusal();
  const std::filesystem::path& own = own_dev_directory() = path;
  const auto remove_own = [] { remove_dev_directory(own_dev_directory()); };
  CAIRN_CHECK(std::atexit(remove_own) == 0 && std::at_quick_exit(remove_own) == 0,
              "cannot register an exit handler");
  // The lock ends with the process. It comes before `owner`, without which others remove nothing.
  if (lock_dev_directory(own, 0) < 0) return refusal();
  std::ofstream(own / "owner") << own.filename().string() << ' ' << ::getpid() << '\n';
  config.data_dir = (own / "data").string();
  return {};
}

// The process id in `lock` is not enough, because in containers it repeats.
void keep_named_directory(const std::string& data_dir) {
  std::error_code ignored;
  for (auto path = std::filesystem::weakly_canonical(data_dir, ignored); path.has_relative_path();
       path = path.parent_path()) {
    if (path.filename().string().starts_with(k_dev_prefix) && is_dev_directory(path))
      std::filesystem::remove(path / "owner", ignored);
  }
}

std::jthread stop_when_stdin_closes(end_signal& end) {
  return std::jthread([&end](const std::stop_token& stop) {
    constexpr int k_stop_check_ms = 50;
    std::array<char, 4096> ignored{};
    while (!stop.stop_requested()) {
      pollfd input{STDIN_FILENO, POLLIN, 0};
      if (::poll(&input, 1, k_stop_check_ms) <= 0) continue;
      const auto got = ::read(STDIN_FILENO, ignored.data(), ignored.size());
      if (got == 0 || (got < 0 && errno != EINTR && errno != EAGAIN)) return end.stop();
    }
  });
}

std::jthread print_addresses(const node_config& config, const listen_address& http,
                             const node_actors& actors, const net::backend& node) {
  std::string line = fmt::format(
      R"({{"http":"{}","grpc":"{}","kafka":"{}","pid":{},"data_dir":)", to_text(http),
      to_text(config.grpc),
      config.kafka.listeners.empty() ? "" : to_text(config.kafka.listeners.front()), ::getpid());
  net::append_json_string(line, config.data_dir);
  line += "}\n";
  // Clients look for the leader among the members, which learn its port a moment after it is bound.
  const auto is_ready = [view = actors.cluster_view(), own = advertised(config, http), &node] {
    const auto now = view->get();
    return node.unready_reasons().empty() &&
           std::ranges::any_of(now->members, [&](const auto& one) { return one.http == own; });
  };
  return std::jthread([line, is_ready](const std::stop_token& stop) {
    while (!is_ready()) {
      if (stop.stop_requested()) return;
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
    // Its reader may be gone, and then nobody needs the line.
    [[maybe_unused]] const auto written = ::write(STDOUT_FILENO, line.data(), line.size());
  });
}

}  // namespace cairn::apps
