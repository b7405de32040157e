#include "actors/peer/peer_scribe.hpp"

#include <algorithm>
#include <array>
#include <caf/io/network/native_socket.hpp>
#include <cerrno>
#include <chrono>
#include <linux/sockios.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

namespace cairn::actors {

namespace {

/// Larger buffers are freed after use, so that one large frame does not take memory permanently.
constexpr std::size_t k_kept_bytes_max = std::size_t{1} << 20;
/// Only the largest entries need more. Two such buffers for each peer are too much for a small
/// node.
constexpr std::size_t k_reused_bytes_max = std::size_t{12} << 20;
/// Free a large buffer after this many small writes in a row. Under load that takes milliseconds,
/// with heartbeats alone a minute.
constexpr std::uint32_t k_small_writes = 64;
/// Minimum interval for reading TCP statistics. BASP sends a heartbeat every second.
constexpr std::int64_t k_measure_ns = 200'000'000;
/// Read beyond the current header or payload, so that one system call gets many small frames.
constexpr std::size_t k_read_ahead_bytes = std::size_t{32} << 10;

std::int64_t steady_ns() {
  return std::chrono::steady_clock::now().time_since_epoch() / std::chrono::nanoseconds(1);
}

}  // namespace

peer_scribe::peer_scribe(plane_loop& loop, int socket, peer_frame_filter filter,
                         std::shared_ptr<peer_waiting> waiting, events on)
    : scribe(caf::io::connection_handle::from_int(socket)),
      loop_(loop),
      socket_(socket),
      filter_(std::move(filter)),
      waiting_(std::move(waiting)),
      on_(std::move(on)) {
  static_cast<void>(caf::io::network::nonblocking(socket_, true));
  static_cast<void>(caf::io::network::tcp_nodelay(socket_, true));  // with TLS it is not TCP
}

peer_scribe::~peer_scribe() {
  watch_.reset();
  ::close(socket_);
}

peer_flow peer_waiting::flow() const {
  const auto since_ns = stuck_since_ns.load(std::memory_order_relaxed);
  const auto stuck_ns = since_ns == 0 ? 0 : std::max<std::int64_t>(0, steady_ns() - since_ns);
  return {.arrived_bytes = arrived.load(std::memory_order_relaxed),
          .stuck_ms = static_cast<std::uint64_t>(stuck_ns) / 1'000'000};
}

void peer_scribe::cut(const std::string& reason) {
  if (!told_) reason_ = reason;
  graceful_shutdown();
}

/// Called by BASP when a connection has timed out, and for all connections at the end.
void peer_scribe::graceful_shutdown() {
  if (reason_.empty()) reason_ = "timed out";
  end_connection(false);
}

/// Also lets BASP remove its route and proxies.
bool peer_scribe::fail() {
  end_connection(true);
  return false;
}

/// Reports the reason before the peer can notice. The peer closes the other lane in turn, and the
/// first lane to report gives the link its reason.
void peer_scribe::end_connection(bool tell_basp) {
  const caf::intrusive_ptr<peer_scribe> alive(this);
  detach(&loop_, tell_basp);
  ::shutdown(socket_, SHUT_RDWR);
}

void peer_scribe::detach_from(caf::io::abstract_broker* broker) {
  const caf::intrusive_ptr<peer_scribe> alive(this);
  scribe::detach_from(broker);
  waiting_->in_buffer.store(0, std::memory_order_relaxed);
  waiting_->stuck_since_ns.store(0, std::memory_order_relaxed);
  if (told_) return;
  told_ = true;
  on_.lost(reason_.empty() ? "connection closed by the peer or lost" : reason_);
}

void peer_scribe::add_to_loop() {
  if (watch_ || detached()) return;
  watch_.emplace(loop_.home(), socket_, [this](std::uint32_t what) { on_events(what); });
}

void peer_scribe::on_events(std::uint32_t what) {
  const caf::intrusive_ptr<peer_scribe> alive(this);
  if ((what & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0) hung_up_ = true;
  if ((what & EPOLLOUT) != 0 && !write()) return;
  if ((what & EPOLLIN) != 0 || hung_up_) read();
}

// --- reading -------------------------------------------------------------------------------------

/// One read in a turn, so that connections take turns.
void peer_scribe::read() {
  std::array<caf::byte, k_read_ahead_bytes> ahead;
  const std::size_t missing = part().size() - filled_;
  const std::array<iovec, 2> into{
      {{part().data() + filled_, missing}, {ahead.data(), ahead.size()}}};
  const ssize_t got = ::readv(socket_, into.data(), into.size());
  if (got < 0 && errno == EAGAIN && !hung_up_) return;
  if (got <= 0) return static_cast<void>(fail());
  const auto size = static_cast<std::size_t>(got);
  filled_ += std::min(size, missing);
  if (size >= missing && !(on_part() && take({ahead.data(), size - missing}))) return;
  // After a short read the socket is empty, and new input is a new event.
  if (size == missing + ahead.size() || hung_up_) watch_->poke(EPOLLIN);
}

bool peer_scribe::take(std::span<const caf::byte> bytes) {
  while (!bytes.empty()) {
    const std::size_t size = std::min(bytes.size(), part().size() - filled_);
    std::copy_n(bytes.data(), size, part().data() + filled_);
    bytes = bytes.subspan(size);
    filled_ += size;
    if (filled_ == part().size() && !on_part()) return false;
  }
  return true;
}

void peer_scribe::read_next(state next, std::size_t size) {
  state_ = next;
  part().resize(size);
}

bool peer_scribe::on_part() {
  filled_ = 0;
  if (state_ == state::header) return on_header();
  if (state_ == state::payload) return on_payload();
  read_next(state::header, k_basp_header_bytes);
  return true;
}

bool peer_scribe::on_header() {
  const auto verdict =
      filter_.judge_header({reinterpret_cast<const std::byte*>(header_.data()), header_.size()});
  if (verdict == frame_verdict::cut) return break_off();
  const bool passes = verdict == frame_verdict::pass;
  if (filter_.payload_bytes() == 0) return !passes || hand_on(header_);
  // BASP gets header and payload together, after both have been checked.
  read_next(passes ? state::payload : state::swallow, filter_.payload_bytes());
  return true;
}

bool peer_scribe::on_payload() {
  const bool greeted_before = filter_.greeted();
  const auto verdict =
      filter_.judge_payload({reinterpret_cast<const std::byte*>(payload_.data()), payload_.size()});
  if (verdict == frame_verdict::cut) return break_off();
  read_next(state::header, k_basp_header_bytes);
  const bool passes = verdict == frame_verdict::pass;
  if (passes && !(hand_on(header_) && hand_on(payload_))) return false;
  if (payload_.capacity() > k_kept_bytes_max) caf::byte_buffer().swap(payload_);
  if (passes && !greeted_before) on_.greeted(*this);
  return !detached();
}

bool peer_scribe::hand_on(caf::byte_buffer& bytes) {
  handed_.swap(bytes);
  const bool more = consume(&loop_, handed_.data(), handed_.size());
  handed_.swap(bytes);
  forget_actor_system();
  return more && !detached();
}

bool peer_scribe::break_off() {
  if (!told_) reason_ = "it sent " + filter_.reason();
  return fail();
}

// --- writing -------------------------------------------------------------------------------------

/// Writes after BASP's turn: it may add more, and must not lose a connection that it is using.
void peer_scribe::flush() {
  if (queued_.empty() || detached()) return;
  add_to_loop();
  if (!std::exchange(write_due_, true)) watch_->poke(EPOLLOUT);
  count_unsent();
  measure();
}

bool peer_scribe::write() {
  while (sent_ < sending_.size() || !queued_.empty()) {
    if (sent_ == sending_.size()) {
      sending_.clear();
      sending_.swap(queued_);
      sent_ = 0;
      give_back();
    }
    const ssize_t done =
        ::send(socket_, sending_.data() + sent_, sending_.size() - sent_, MSG_NOSIGNAL);
    if (done < 0 && errno == EAGAIN) break;
    if (done < 0) return fail();
    sent_ += static_cast<std::size_t>(done);
    written_ += static_cast<std::size_t>(done);
    if (sent_ == sending_.size() && sending_.capacity() > k_reused_bytes_max) {
      caf::byte_buffer().swap(sending_);
      sent_ = 0;
    }
  }
  write_due_ = sent_ < sending_.size();
  watch_->want_output(write_due_);
  count_unsent();
  return true;
}

void peer_scribe::count_unsent() {
  waiting_->in_buffer.store(sending_.size() - sent_ + queued_.size(), std::memory_order_relaxed);
}

/// The kernel accepts data immediately; only the socket's queue shows whether it arrives.
void peer_scribe::measure() {
  const auto now_ns = steady_ns();
  if (now_ns - measured_ns_ < k_measure_ns) return;
  measured_ns_ = now_ns;
  int queued = 0;
  if (::ioctl(socket_, SIOCOUTQ, &queued) != 0) return;
  const auto arrived = written_ - std::min(written_, static_cast<std::uint64_t>(queued));
  const bool moved = arrived != waiting_->arrived.exchange(arrived, std::memory_order_relaxed);
  if (moved || queued == 0) moved_ns_ = now_ns;
  waiting_->stuck_since_ns.store(moved_ns_ == now_ns ? 0 : moved_ns_, std::memory_order_relaxed);
}

/// Frees large buffers left over from a slow peer. The two buffers change places with each write.
void peer_scribe::give_back() {
  if (sending_.size() > k_kept_bytes_max) {
    small_writes_ = 0;
  } else if (small_writes_ < k_small_writes) {
    ++small_writes_;
  } else if (queued_.capacity() > k_kept_bytes_max) {
    caf::byte_buffer().swap(queued_);
  }
}

}  // namespace cairn::actors
