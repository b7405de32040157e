#include "apps/session/progress_bar.hpp"

#include "apps/session/context.hpp"
#include "apps/session/visible_text.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <utility>

namespace cairn::cli {

namespace {

std::size_t terminal_columns() {
  winsize size{};
  if (::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0) return 80;
  return size.ws_col;
}

std::string duration(double seconds) {
  return duration_text(static_cast<std::uint64_t>(std::clamp(seconds, 0.0, 359'999.0) * 1000));
}

}  // namespace

std::string progress_line(const progress& now, double elapsed_s, double still_s,
                          std::size_t columns) {
  constexpr double k_still_s = 2;
  const double rate = elapsed_s > 0 ? static_cast<double>(now.bytes) / elapsed_s : 0;
  const bool waits = still_s >= k_still_s && !now.waits_for.empty();
  auto facts = fmt::format("{} records  {}", count_text(now.records), bytes_text(now.bytes));
  if (!waits) facts += fmt::format("  {}/s", bytes_text(static_cast<std::uint64_t>(rate)));
  std::string line;
  if (now.total_bytes && *now.total_bytes > 0) {
    const double part =
        std::min(1.0, static_cast<double>(now.bytes) / static_cast<double>(*now.total_bytes));
    const auto left = static_cast<double>(*now.total_bytes - std::min(now.bytes, *now.total_bytes));
    if (rate > 0 && !waits) facts += fmt::format("  ETA {}", duration(left / rate));
    // The bar shrinks before the numbers are cut.
    const std::size_t used = std::string_view("100% [] ").size() + facts.size();
    const auto bar_columns = std::clamp<std::size_t>(columns - std::min(columns, used), 4, 24);
    const auto filled = static_cast<std::size_t>(part * static_cast<double>(bar_columns));
    line = fmt::format("{:3.0f}% [{}{}] {}", part * 100, std::string(filled, '#'),
                       std::string(bar_columns - filled, ' '), facts);
  } else {
    line = waits ? facts : fmt::format("{}  {}", facts, duration(elapsed_s));
  }
  if (waits)
    line += fmt::format("  stalled for {}: {}", duration(still_s), visible_text(now.waits_for));
  return line.substr(0, columns);
}

progress_bar::progress_bar(bool wanted) : enabled_(wanted && ::isatty(STDERR_FILENO) == 1) {
  if (enabled_) drawer_ = std::thread([this] { draw_frames(); });
}

progress_bar::~progress_bar() {
  if (!enabled_) return;
  clear();
  {
    const std::lock_guard lock(mutex_);
    ended_ = true;
  }
  ends_.notify_one();
  drawer_.join();
}

void progress_bar::update(progress now) {
  if (!enabled_) return;
  const std::lock_guard lock(mutex_);
  if (now.records != now_.records || now.bytes != now_.bytes) moved_ = clock::now();
  now_ = std::move(now);
  shown_ = true;
}

void progress_bar::clear() {
  if (!enabled_) return;
  const std::lock_guard lock(mutex_);
  shown_ = false;
  if (!std::exchange(drawn_, false)) return;
  fmt::print(stderr, "\r\x1b[K");
  std::fflush(stderr);
}

void progress_bar::draw_frames() {
  constexpr std::chrono::milliseconds k_frame{100};
  std::unique_lock lock(mutex_);
  while (!ends_.wait_for(lock, k_frame, [this] { return ended_; })) {
    if (!shown_) continue;
    const double still_s = std::chrono::duration<double>(clock::now() - moved_).count();
    drawn_ = true;
    fmt::print(stderr, "\r\x1b[K{}",
               progress_line(now_, elapsed_s(), still_s, terminal_columns() - 1));
    std::fflush(stderr);
  }
}

double progress_bar::elapsed_s() const {
  return std::chrono::duration<double>(clock::now() - started_).count();
}

}  // namespace cairn::cli
