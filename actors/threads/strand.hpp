#pragma once
// Runs the write path with few thread wake-ups
// (docs/internals/adr/0008-actors-on-the-write-path.md).
//
// A *strand* runs its jobs in order, one at a time, on any thread of a pool. Waking a thread costs
// more than most jobs. So a thread that posts to an idle strand *keeps* that strand, and runs it
// when its own job has ended. If it has more to do, it hands the strand over to another thread.
//
// Invariants:
// - The pool has a thread for each strand, so a strand that blocks holds up no other.
// - A strand with jobs is running, kept by a thread, or offered to the pool.
// - A job never runs inside post(), so the caller may hold locks.

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

namespace cairn::actors {

class strand_pool;

/// Owned by its pool. Thread-safe.
class strand {
public:
  enum class kind : std::uint8_t {
    quick,     ///< its jobs do not wait, or call lent_thread::give_back() first
    blocking,  ///< they may wait for the disk, so they run on the pool's threads only
  };

  /// Use strand_pool::add().
  strand(strand_pool& pool, kind what, std::uint32_t number)
      : pool_(pool), kind_(what), number_(number) {}

  void post(std::function<void()> job);

  /// Gives the strands that the calling thread keeps to other threads. Call it before long work.
  static void hand_over();

private:
  friend class strand_pool;
  friend class strand_watch;
  friend class lent_thread;
  using handler = std::function<void(std::uint32_t events)>;

  /// Runs jobs and counts `jobs_left` down, unless another thread is at it. A job may lower it.
  void run(std::size_t& jobs_left);
  void notify(std::uint32_t watch, std::uint32_t events);

  strand_pool& pool_;
  const kind kind_;
  const std::uint32_t number_;
  bool offered_ = false;  // guarded by the pool's mutex

  std::mutex mutex_;  // guards the rest
  std::deque<std::function<void()>> jobs_;
  bool running_ = false;
  std::map<std::uint32_t, std::shared_ptr<handler>> watches_;
  std::uint32_t last_watch_ = 0;
};

/// Thread-safe. Its threads sleep while there is no work.
class strand_pool {
public:
  /// Ends the process if there are no descriptors left for it.
  strand_pool();
  /// @pre no job is waiting, no watch is left, and the caller is not one of its threads.
  ~strand_pool();
  strand_pool(const strand_pool&) = delete;
  strand_pool& operator=(const strand_pool&) = delete;

  /// Adds a strand and a thread. Both last as long as the pool.
  [[nodiscard]] strand& add(strand::kind what);

private:
  friend class strand;
  friend class strand_watch;

  void offer(strand& idle);
  void wake() const;
  void work();
  /// False: the pool is ending.
  [[nodiscard]] bool await_work();

  const int events_;  // epoll; edge-triggered, so that an event wakes one thread
  const int bell_;    // eventfd

  std::mutex mutex_;  // guards the rest
  std::deque<strand> strands_;
  std::deque<strand*> offered_;
  std::vector<std::thread> threads_;
  bool ending_ = false;
};

/// While this exists, the calling thread keeps the quick strands that it posts to. The destructor
/// runs a few of their jobs, so the thread must hold no locks then.
class lent_thread {
public:
  lent_thread() : lent_thread(nullptr) {}
  ~lent_thread();
  lent_thread(const lent_thread&) = delete;
  lent_thread& operator=(const lent_thread&) = delete;

  /// If the calling job runs on a lent thread, the strand's later jobs do not.
  static void give_back();

  /// Work on more bytes is worth a wake-up, because it can then run in parallel.
  static constexpr std::uint64_t k_bytes_max = std::uint64_t{64} << 10;

private:
  friend class strand;
  friend class strand_pool;

  /// For the whole life of a thread of `home`, which keeps one strand of any kind.
  explicit lent_thread(const strand_pool* home);
  [[nodiscard]] bool keep(strand& idle);

  const strand_pool* const home_;
  lent_thread* const outer_;
  std::array<strand*, 2> kept_{};  // filled from the front
};

/// Calls a function on a strand when a descriptor has new input or has failed. Edge-triggered: the
/// function must read until nothing is left, or call poke(). It may destroy the watch.
/// Owner: the strand. The descriptor must stay open as long as the watch.
class strand_watch {
public:
  /// `on_events` gets epoll's bits. If the kernel refuses the watch, it gets EPOLLERR.
  strand_watch(strand& home, int descriptor, std::function<void(std::uint32_t)> on_events);
  ~strand_watch();
  strand_watch(const strand_watch&) = delete;
  strand_watch& operator=(const strand_watch&) = delete;

  /// Whether room for output is an event too.
  void want_output(bool wanted);
  /// Calls the function with `events` after the jobs that are waiting.
  void poke(std::uint32_t events) { home_.notify(number_, events); }

private:
  void control(int operation);

  strand& home_;
  const int descriptor_;
  std::uint32_t number_ = 0;
  bool wants_output_ = false;
};

/// Calls a function on a strand at a time. Owner: the strand.
class strand_timer {
public:
  /// Ends the process if there is no descriptor left for it.
  strand_timer(strand& home, std::function<void()> on_time);
  ~strand_timer();
  strand_timer(const strand_timer&) = delete;
  strand_timer& operator=(const strand_timer&) = delete;

  /// Replaces the earlier time. If that has just passed, its call may still follow.
  void set(std::chrono::steady_clock::time_point when) const;

private:
  const int descriptor_;
  std::unique_ptr<strand_watch> watch_;
};

}  // namespace cairn::actors
