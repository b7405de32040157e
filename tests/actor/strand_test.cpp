#include "actors/threads/strand.hpp"

#include <atomic>
#include <doctest/doctest.h>
#include <future>
#include <latch>
#include <optional>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

namespace cairn::testing {
namespace {

using actors::lent_thread;
using actors::strand;
using actors::strand_pool;

/// The thread of one job, which the test can wait for.
class thread_probe {
public:
  [[nodiscard]] std::function<void()> job() {
    return [this] { ran_on_.set_value(std::this_thread::get_id()); };
  }
  [[nodiscard]] bool has_run() const {
    return result_.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
  }
  [[nodiscard]] std::thread::id wait() const { return result_.get(); }

private:
  std::promise<std::thread::id> ran_on_;
  std::shared_future<std::thread::id> result_ = ran_on_.get_future().share();
};

void run_on(strand& home, const std::function<void()>& job) {
  std::latch done(1);
  home.post([&] {
    job();
    done.count_down();
  });
  done.wait();
}

// The pool comes last in each test, so that its threads end before what they use.

TEST_CASE("strand: jobs of many threads run one at a time, each thread's in order") {
  constexpr std::size_t k_threads = 4;
  constexpr std::size_t k_jobs = 5'000;
  std::array<std::size_t, k_threads> next{};  // not atomic: the strand must order the jobs
  std::size_t out_of_order = 0;
  std::size_t passed_on = 0;
  std::latch done(k_threads * k_jobs);
  strand_pool pool;
  strand& first = pool.add(strand::kind::quick);
  strand& second = pool.add(strand::kind::blocking);
  const auto post_all = [&](std::size_t thread) {
    for (std::size_t i = 0; i < k_jobs; ++i) {
      std::optional<lent_thread> lent;
      if (i % 3 == 0) lent.emplace();
      first.post([&, thread, i] {
        if (next.at(thread)++ != i) ++out_of_order;
        second.post([&] {
          ++passed_on;
          done.count_down();
        });
      });
    }
  };
  std::vector<std::jthread> threads;
  threads.reserve(k_threads);
  for (std::size_t thread = 0; thread < k_threads; ++thread)
    threads.emplace_back(post_all, thread);
  done.wait();
  CHECK(out_of_order == 0);
  CHECK(passed_on == k_threads * k_jobs);
}

TEST_CASE("strand: a lent thread runs quick strands when the loan ends, but no blocking one") {
  thread_probe quick;
  thread_probe blocking;
  strand_pool pool;
  {
    const lent_thread lent;
    pool.add(strand::kind::quick).post(quick.job());
    pool.add(strand::kind::blocking).post(blocking.job());
    CHECK(blocking.wait() != std::this_thread::get_id());
    CHECK_FALSE(quick.has_run());
  }
  REQUIRE(quick.has_run());
  CHECK(quick.wait() == std::this_thread::get_id());
}

TEST_CASE("strand: a lent thread gets back from a strand that always has work") {
  std::atomic<bool> stop = false;
  std::latch stopped(1);
  std::function<void()> again;
  strand_pool pool;
  strand& busy = pool.add(strand::kind::quick);
  again = [&] { stop ? stopped.count_down() : busy.post([&] { again(); }); };
  {
    const lent_thread lent;
    busy.post(again);
  }
  CHECK_FALSE(stopped.try_wait());
  stop = true;
  stopped.wait();
}

TEST_CASE("strand: a job can give a lent thread back") {
  thread_probe later;
  strand_pool pool;
  strand& home = pool.add(strand::kind::quick);
  {
    const lent_thread lent;
    home.post(lent_thread::give_back);
    home.post(later.job());
  }
  CHECK(later.wait() != std::this_thread::get_id());
}

TEST_CASE("strand: a thread of the pool goes on to the strand that its job has posted to") {
  thread_probe before;
  thread_probe after;
  strand_pool pool;
  strand& first = pool.add(strand::kind::quick);
  strand& second = pool.add(strand::kind::blocking);
  first.post([&] {
    before.job()();
    second.post(after.job());
  });
  CHECK(before.wait() == after.wait());
}

TEST_CASE("strand: a job that waits holds up no other strand") {
  thread_probe other;
  thread_probe waiter;
  strand_pool pool;
  strand& disk = pool.add(strand::kind::blocking);
  strand& quick = pool.add(strand::kind::quick);
  const auto wait_for_other = [&] {
    static_cast<void>(other.wait());
    waiter.job()();
  };
  SUBCASE("that gets work meanwhile") {
    disk.post(wait_for_other);
    quick.post(other.job());
  }
  SUBCASE("that it has handed over") {
    disk.post([&] {
      quick.post(other.job());
      strand::hand_over();
      wait_for_other();
    });
  }
  SUBCASE("that the job before it has kept") {
    disk.post([&] {
      quick.post(other.job());
      disk.post(wait_for_other);
    });
  }
  CHECK(waiter.wait() != other.wait());
}

TEST_CASE("strand: a watch reports input and the end, and nothing once it is destroyed") {
  std::array<int, 2> ends{};
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()) == 0);
  std::optional<actors::strand_watch> watch;
  std::vector<std::uint32_t> events;
  thread_probe input;
  thread_probe end;
  strand_pool pool;
  strand& home = pool.add(strand::kind::quick);
  run_on(home, [&] {
    watch.emplace(home, ends[0], [&](std::uint32_t what) {
      events.push_back(what & (EPOLLIN | EPOLLRDHUP));
      if (events.size() == 1) return input.job()();
      watch->poke(EPOLLIN);
      watch.reset();
      end.job()();
    });
  });
  REQUIRE(::write(ends[1], "x", 1) == 1);
  static_cast<void>(input.wait());
  ::close(ends[1]);
  static_cast<void>(end.wait());
  run_on(home, [&] { ::close(ends[0]); });
  CHECK(events == std::vector<std::uint32_t>{EPOLLIN, EPOLLIN | EPOLLRDHUP});
}

TEST_CASE("strand: a timer fires for its latest setting, also one in the past, and again") {
  std::optional<actors::strand_timer> timer;
  int calls = 0;
  thread_probe third;
  strand_pool pool;
  strand& home = pool.add(strand::kind::quick);
  run_on(home, [&] {
    timer.emplace(home, [&] {
      if (++calls == 3) return third.job()();
      timer->set(std::chrono::steady_clock::now() + std::chrono::milliseconds(1));
    });
    timer->set(std::chrono::steady_clock::now() + std::chrono::hours(1));
    timer->set({});
  });
  static_cast<void>(third.wait());
  run_on(home, [&] { timer.reset(); });
  CHECK(calls == 3);
}

}  // namespace
}  // namespace cairn::testing
