#include "apps/cairn/consumers/job_process.hpp"

#include "apps/cairn/consumers/job.hpp"
#include "storage/base/check.hpp"
#include "storage/files/posix_file.hpp"
#include "storage/files/write_all.hpp"

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdlib>
#include <fcntl.h>
#include <filesystem>
#include <fmt/format.h>
#include <poll.h>
#include <spawn.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <system_error>
#include <tuple>
#include <unistd.h>

namespace cairn::cli {

namespace {

using storage::posix::descriptor;

error cannot_start(const std::string& program, int number) {
  return {errc::invalid_argument,
          fmt::format("cannot run '{}': {}", program, std::generic_category().message(number))};
}

std::vector<char*> pointers_to(std::vector<std::string>& words) {
  std::vector<char*> pointers;
  pointers.reserve(words.size() + 1);
  for (std::string& word : words)
    pointers.push_back(word.data());
  pointers.push_back(nullptr);
  return pointers;
}

result<pid_t> spawn_job(const job_call& call, int input, int errors) {
  auto command = call.command;
  auto environment = call.environment;
  posix_spawn_file_actions_t files;
  posix_spawnattr_t attributes;
  sigset_t restored;
  ::sigemptyset(&restored);
  ::sigaddset(&restored, SIGPIPE);  // the worker ignores it
  CAIRN_CHECK(
      ::posix_spawn_file_actions_init(&files) == 0 &&
          ::posix_spawn_file_actions_adddup2(&files, input, STDIN_FILENO) == 0 &&
          ::posix_spawn_file_actions_adddup2(&files, errors, STDERR_FILENO) == 0 &&
          ::posix_spawnattr_init(&attributes) == 0 &&
          ::posix_spawnattr_setsigdefault(&attributes, &restored) == 0 &&
          ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGDEF) == 0,
      "cannot prepare a new process");
  pid_t child = 0;
  const int failure = ::posix_spawnp(&child, command.front().c_str(), &files, &attributes,
                                     pointers_to(command).data(), pointers_to(environment).data());
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&files);
  if (failure != 0) return cannot_start(command.front(), failure);
  return child;
}

/// Copies what the pipe holds now to our standard error, and keeps its end. False: it was empty.
bool copy_errors(int pipe, std::string& kept) {
  int size = 0;
  if (::ioctl(pipe, FIONREAD, &size) != 0 || size <= 0) return false;
  std::string piece(static_cast<std::size_t>(size), '\0');
  const ssize_t got = ::read(pipe, piece.data(), piece.size());
  piece.resize(static_cast<std::size_t>(std::max<ssize_t>(got, 0)));
  std::ignore = write_all(STDERR_FILENO, piece);  // the job does not depend on it
  kept += piece;
  // More than an error holds, because white space at the end does not count.
  kept.erase(0, kept.size() - std::min(kept.size(), 2 * k_job_error_bytes_max));
  return true;
}

// Does not reap the child, so that its id still names its process group.
bool has_exited(pid_t child) {
  siginfo_t about{};
  const int failed = ::waitid(P_PID, static_cast<id_t>(child), &about, WEXITED | WNOHANG | WNOWAIT);
  CAIRN_CHECK(failed == 0, "cannot wait for the process {}: error {}", child, errno);
  return about.si_pid != 0;
}

// Waits for the exit and not for the end of the pipe, which a child of the command may keep open.
job_end watch_job(pid_t child, int errors, const job_call& call, const std::atomic<bool>& abort) {
  using clock = std::chrono::steady_clock;
  constexpr int k_look_ms_max = 50;
  const auto started = clock::now();
  std::optional<clock::time_point> kill_at;
  job_end end;
  // The exit ends the wait at once. If the kernel refuses this descriptor, poll() ignores the -1,
  // and the next look finds the exit.
  const descriptor process(static_cast<int>(::syscall(SYS_pidfd_open, child, 0)));
  std::array<pollfd, 2> watched{{{errors, POLLIN, 0}, {process.number(), POLLIN, 0}}};
  pollfd& pipe = watched.front();
  for (int look_ms = 1; !has_exited(child); look_ms = std::min(2 * look_ms, k_look_ms_max)) {
    if (!kill_at) {
      end.aborted = abort.load();
      end.timed_out = call.time_limit && clock::now() - started >= *call.time_limit;
      if (end.aborted || end.timed_out) {
        ::kill(-child, SIGTERM);
        kill_at = clock::now() + k_job_grace;
      }
    } else if (clock::now() >= *kill_at) {
      ::kill(-child, SIGKILL);
    }
    if (::poll(watched.data(), watched.size(), look_ms) > 0 && pipe.revents != 0 &&
        !copy_errors(errors, end.errors)) {
      pipe.fd = -1;  // it was closed, so the exit is probably near
      look_ms = 1;
    }
  }
  if (kill_at) ::kill(-child, SIGKILL);  // its children must not work on beside the next attempt
  copy_errors(errors, end.errors);
  int how = 0;
  CAIRN_CHECK(::waitpid(child, &how, 0) == child, "cannot reap the process {}", child);
  end.exit_status = WIFEXITED(how) ? WEXITSTATUS(how) : 0;
  end.signal = WIFSIGNALED(how) ? WTERMSIG(how) : 0;
  return end;
}

}  // namespace

std::string job_end::cause() const {
  if (timed_out) return "stopped after --max-time";
  if (signal == 0) return fmt::format("exit status {}", exit_status);
  const char* const name = ::sigabbrev_np(signal);
  return name != nullptr ? fmt::format("killed by SIG{}", name)
                         : fmt::format("killed by signal {}", signal);
}

status find_program(const std::string& name) {
  int reason = ENOENT;
  const auto can_run = [&](const std::filesystem::path& file) {
    std::error_code missing;
    const auto kind = std::filesystem::status(file, missing);
    if (std::filesystem::exists(kind)) reason = EACCES;
    return std::filesystem::is_regular_file(kind) && ::access(file.c_str(), X_OK) == 0;
  };
  if (name.empty() || name.contains('/'))
    return can_run(name) ? status() : cannot_start(name, reason);
  const char* const path = std::getenv("PATH");
  const std::string folders = path != nullptr ? path : "/bin:/usr/bin";
  for (std::size_t begin = 0; begin <= folders.size();) {
    const std::size_t end = std::min(folders.find(':', begin), folders.size());
    if (can_run(std::filesystem::path(folders.substr(begin, end - begin)) / name)) return {};
    begin = end + 1;
  }
  return cannot_start(name, reason);
}

result<job_end> run_job(const job_call& call, const std::atomic<bool>& abort) {
  CAIRN_CHECK(!call.command.empty(), "a job needs a command");
  const std::string& program = call.command.front();
  // A file in memory, not a pipe: the command need not read it, and it gets the whole record even
  // if this process dies.
  const descriptor input(::memfd_create("record", MFD_CLOEXEC));
  if (!input.valid()) return cannot_start(program, errno);
  if (const int failure = write_all(input.number(), call.input); failure != 0)
    return cannot_start(program, failure);
  std::array<int, 2> ends{};
  if (::lseek(input.number(), 0, SEEK_SET) != 0 || ::pipe2(ends.data(), O_CLOEXEC) != 0)
    return cannot_start(program, errno);
  const descriptor errors(ends[0]);
  const auto child = spawn_job(call, input.number(), descriptor(ends[1]).number());
  if (!child) return child.error();
  return watch_job(*child, errors.number(), call, abort);
}

void reap_orphans() {
  // __WNOTHREAD leaves each command to the thread that has started it, and needs its exit status.
  while (::waitpid(-1, nullptr, WNOHANG | __WNOTHREAD) > 0) {
  }
}

}  // namespace cairn::cli
