#include "actors/threads/strand.hpp"

#include "storage/base/check.hpp"

#include <algorithm>
#include <cerrno>
#include <limits>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>
#include <utility>

namespace cairn::actors {
namespace {

/// Enough for a message and its consequences. The lender has work of its own.
constexpr std::size_t k_lent_jobs_max = 8;
/// The data of an epoll event has the strand's number, then the watch's. No watch has number 0.
constexpr int k_watch_bits = 32;
constexpr std::uint64_t k_bell_event = 0;

thread_local lent_thread* this_lender = nullptr;     // null: this thread keeps no strands
thread_local std::size_t* lent_jobs_left = nullptr;  // null: this job is not on a lent thread

int checked_descriptor(int descriptor, const char* what) {
  CAIRN_CHECK(descriptor >= 0, "{} failed with errno {}: check the limit of open files", what,
              errno);
  return descriptor;
}

}  // namespace

// --- strand --------------------------------------------------------------------------------------

void strand::post(std::function<void()> job) {
  {
    const std::lock_guard lock(mutex_);
    jobs_.push_back(std::move(job));
    if (running_) return;
  }
  if (this_lender == nullptr || !this_lender->keep(*this)) pool_.offer(*this);
}

void strand::hand_over() {
  if (this_lender == nullptr) return;
  for (strand* const kept : std::exchange(this_lender->kept_, {})) {
    if (kept != nullptr) kept->pool_.offer(*kept);
  }
}

void strand::run(std::size_t& jobs_left) {
  std::unique_lock lock(mutex_);
  if (std::exchange(running_, true)) return;
  while (jobs_left > 0 && !jobs_.empty()) {
    --jobs_left;
    std::function<void()> job = std::move(jobs_.front());
    jobs_.pop_front();
    lock.unlock();
    hand_over();  // what the job before has kept must not wait for this one
    job();
    job = nullptr;
    lock.lock();
  }
  running_ = false;
  if (jobs_.empty()) return;
  lock.unlock();
  pool_.offer(*this);
}

void strand::notify(std::uint32_t watch, std::uint32_t events) {
  post([this, watch, events] {
    std::unique_lock lock(mutex_);
    const auto found = watches_.find(watch);
    if (found == watches_.end()) return;  // it ended after the event
    const std::shared_ptr<handler> on_events = found->second;
    lock.unlock();
    (*on_events)(events);
  });
}

// --- strand_pool ---------------------------------------------------------------------------------

strand_pool::strand_pool()
    : events_(checked_descriptor(::epoll_create1(EPOLL_CLOEXEC), "epoll_create1")),
      bell_(checked_descriptor(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK), "eventfd")) {
  epoll_event event{.events = EPOLLIN | EPOLLET, .data = {.u64 = k_bell_event}};
  const int added = ::epoll_ctl(events_, EPOLL_CTL_ADD, bell_, &event);
  CAIRN_CHECK(added == 0, "epoll_ctl failed with errno {}", errno);
}

strand_pool::~strand_pool() {
  std::unique_lock lock(mutex_);
  ending_ = true;
  std::vector<std::thread> threads = std::move(threads_);
  lock.unlock();
  wake();
  for (std::thread& one : threads)
    one.join();
  ::close(bell_);
  ::close(events_);
}

strand& strand_pool::add(strand::kind what) {
  const std::lock_guard lock(mutex_);
  threads_.emplace_back([this] { work(); });
  return strands_.emplace_back(*this, what, static_cast<std::uint32_t>(strands_.size()));
}

void strand_pool::offer(strand& idle) {
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(idle.offered_, true)) return;
    offered_.push_back(&idle);
  }
  wake();
}

// Each write is an event, so nobody needs to read the counter.
void strand_pool::wake() const {
  const int written = ::eventfd_write(bell_, 1);
  CAIRN_CHECK(written == 0, "cannot wake a thread: errno {}", errno);
}

void strand_pool::work() {
  ::pthread_setname_np(::pthread_self(), "cairn.strands");
  lent_thread self(this);
  std::size_t jobs_left = std::numeric_limits<std::size_t>::max();
  while (await_work()) {
    while (strand* const next = std::exchange(self.kept_[0], nullptr))
      next->run(jobs_left);
  }
}

// Takes one event only: its strand may block, and other threads can take the others.
bool strand_pool::await_work() {
  epoll_event event{};
  if (::epoll_wait(events_, &event, 1, -1) != 1) {
    CAIRN_CHECK(errno == EINTR, "epoll_wait failed with errno {}", errno);
    return true;
  }
  const std::uint64_t source = event.data.u64;
  std::unique_lock lock(mutex_);
  if (source != k_bell_event) {
    strand& home = strands_[source >> k_watch_bits];
    lock.unlock();
    home.notify(static_cast<std::uint32_t>(source), event.events);
    return true;
  }
  if (!offered_.empty()) {
    offered_.front()->offered_ = false;
    this_lender->kept_[0] = offered_.front();
    offered_.pop_front();
  }
  // Several writes to the bell may have made one event, so pass it on.
  const bool more = ending_ || !offered_.empty();
  const bool goes_on = !ending_ || this_lender->kept_[0] != nullptr;
  lock.unlock();
  if (more) wake();
  return goes_on;
}

// --- lent_thread ---------------------------------------------------------------------------------

lent_thread::lent_thread(const strand_pool* home)
    : home_(home), outer_(std::exchange(this_lender, this)) {}

lent_thread::~lent_thread() {
  this_lender = nullptr;  // what these jobs post goes to the pool, so the loan has an end
  for (strand* const kept : kept_) {
    if (kept == nullptr) break;
    std::size_t jobs_left = k_lent_jobs_max;
    std::size_t* const outer_jobs_left = std::exchange(lent_jobs_left, &jobs_left);
    kept->run(jobs_left);
    lent_jobs_left = outer_jobs_left;
  }
  this_lender = outer_;
}

void lent_thread::give_back() {
  if (lent_jobs_left != nullptr) *lent_jobs_left = 0;
}

bool lent_thread::keep(strand& idle) {
  if (home_ != nullptr ? home_ != &idle.pool_ : idle.kind_ == strand::kind::blocking) return false;
  const std::size_t places = home_ != nullptr ? 1 : kept_.size();
  for (std::size_t i = 0; i < places; ++i) {
    if (kept_.at(i) == nullptr) kept_.at(i) = &idle;
    if (kept_.at(i) == &idle) return true;
  }
  return false;
}

// --- strand_watch --------------------------------------------------------------------------------

strand_watch::strand_watch(strand& home, int descriptor,
                           std::function<void(std::uint32_t)> on_events)
    : home_(home), descriptor_(descriptor) {
  {
    const std::lock_guard lock(home_.mutex_);
    while (number_ == 0 || home_.watches_.contains(number_))  // numbers wrap around
      number_ = ++home_.last_watch_;
    home_.watches_.emplace(number_, std::make_shared<strand::handler>(std::move(on_events)));
  }
  control(EPOLL_CTL_ADD);
}

strand_watch::~strand_watch() {
  ::epoll_ctl(home_.pool_.events_, EPOLL_CTL_DEL, descriptor_, nullptr);
  std::unique_lock lock(home_.mutex_);
  const auto ended = home_.watches_.extract(number_);
  lock.unlock();  // the function may own something that posts when it ends
}

void strand_watch::want_output(bool wanted) {
  if (std::exchange(wants_output_, wanted) != wanted) control(EPOLL_CTL_MOD);
}

void strand_watch::control(int operation) {
  epoll_event event{.events = EPOLLIN | EPOLLRDHUP | EPOLLET,
                    .data = {.u64 = std::uint64_t{home_.number_} << k_watch_bits | number_}};
  if (wants_output_) event.events |= EPOLLOUT;
  if (::epoll_ctl(home_.pool_.events_, operation, descriptor_, &event) != 0) poke(EPOLLERR);
}

// --- strand_timer --------------------------------------------------------------------------------

// Setting the timer clears its count, so nobody needs to read it.
strand_timer::strand_timer(strand& home, std::function<void()> on_time)
    : descriptor_(checked_descriptor(::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK),
                                     "timerfd_create")),
      watch_(std::make_unique<strand_watch>(
          home, descriptor_, [on_time = std::move(on_time)](std::uint32_t events) {
            CAIRN_CHECK((events & EPOLLERR) == 0, "the kernel refuses to watch a timer");
            on_time();
          })) {}

strand_timer::~strand_timer() {
  watch_.reset();
  ::close(descriptor_);
}

void strand_timer::set(std::chrono::steady_clock::time_point when) const {
  using namespace std::chrono;
  const nanoseconds at = std::max<nanoseconds>(when.time_since_epoch(), 1ns);  // 0 means never
  const itimerspec time{.it_interval = {},
                        .it_value = {.tv_sec = at / 1s, .tv_nsec = (at % 1s).count()}};
  const int done = ::timerfd_settime(descriptor_, TFD_TIMER_ABSTIME, &time, nullptr);
  CAIRN_CHECK(done == 0, "timerfd_settime failed with errno {}", errno);
}

}  // namespace cairn::actors
