// session: from responses to bytes.
#include "net/server/request_log.hpp"
#include "net/server/session.hpp"
#include "storage/base/log_line.hpp"

#include <boost/asio/buffer.hpp>
#include <boost/asio/error.hpp>
#include <netinet/tcp.h>

namespace cairn::net {

namespace {

constexpr int k_turns_per_round = 4;  // per response, so that other connections get a turn

}  // namespace

void session::on_output(exchange&) {
  home_.mark_dirty(*this);
}

void session::on_broken(exchange&) {
  broken_ = true;
  home_.mark_dirty(*this);
}

void session::on_cache_wanted() {
  waits_for_cache_ = true;
  home_.wait_for_cache(*this);
}

bool session::on_cache_room() {
  waits_for_cache_ = false;
  if (!closed_) home_.mark_dirty(*this);
  return !closed_;
}

void session::flush_output() {
  dirty_ = false;
  if (!closed_ && !write_pending_) write_answers();
  if (!closed_) account_output();
}

void session::account_output() {
  if (!has_output()) recycle(output_);
  std::uint64_t bytes = has_output() ? output_.capacity() : 0;
  for (exchange* const x : exchanges_) {
    if (x->out.empty()) {
      recycle(x->out);
    } else {
      bytes += x->out.capacity();
    }
  }
  home_.unsent().update(*this, unsent_, bytes, write_progress_ == home_.context().now);
  while (const boost::intrusive_ptr<session> slowest = home_.unsent().over_limit())
    slowest->drop_slow_reader();
}

// Without this, the kernel buffers megabytes for each client that does not read.
void session::limit_kernel_buffer(std::size_t unsent_bytes) {
  const int value = static_cast<int>(unsent_bytes);
  (void)::setsockopt(socket_.native_handle(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &value, sizeof value);
}

// Leaves the end of the response in the kernel's buffer, in case the client reads again.
void session::drop_slow_reader() {
  home_.metrics().count_refused(refusal::not_reading);
  log_info(log_component::gateway)
      .sparsely()
      .field("client", client_address())
      .say("disconnected a client that does not read its response");
  if (exchange* const x = exchanges_.empty() ? nullptr : exchanges_.front();
      x != nullptr && x->stream && x->status != 0 && !x->done) {
    x->stream->cut_short(*x);
    output_ += x->out;
  }
  limit_kernel_buffer(6 * home_.limits().output_chunk_bytes);
  boost::system::error_code ignored;
  send_output(ignored);
  abort();
}

void session::write_answers() {
  for (int turn = 0; turn < k_turns_per_round; ++turn) {
    collect_output();
    if (broken_) return abort();
    if (!has_output()) break;
    write_some();
    if (closed_ || write_pending_) return;
  }
  if (has_output() || broken_) return home_.mark_dirty(*this);
  if (!exchanges_.empty() && exchanges_.front()->stream && exchanges_.front()->status != 0 &&
      exchanges_.front()->pending == 0 && !waits_for_cache_) {
    return home_.mark_dirty(*this);  // continue in the next round
  }
  if (reading_ == reading::head) {  // a request may be waiting for room in the pipeline
    advance();
    read_more();
  }
  if (closed_ || !exchanges_.empty()) return;
  if (close_when_written_ || input_ended_ || (home_.context().draining && !head_begun_)) {
    end_gracefully();
  }
}

void session::collect_output() {
  while (!exchanges_.empty() && !close_when_written_) {
    exchange& x = *exchanges_.front();
    if (!x.out.empty()) {
      if (!has_output()) {
        write_progress_ = home_.context().now;
        output_.clear();
        written_ = 0;
        output_.swap(x.out);
      } else {
        output_ += x.out;
        x.out.clear();
      }
    }
    if (x.done) {
      finish_front();
      continue;
    }
    if (output_.size() - written_ > home_.limits().output_chunk_bytes) return;
    if (!x.stream || x.status == 0 || x.pending != 0 || waits_for_cache_ || has_output()) return;
    x.stream->resume(x);
    if (broken_ || (x.out.empty() && !x.done)) return;
  }
}

void session::finish_front() {
  exchange& x = *exchanges_.front();
  home_.metrics().count_request(x.method, x.route, x.status, home_.context().now - x.started);
  if (wants_line(x)) log_answer(x, client_address(), home_.context().now - x.started);
  if (!x.keep_alive) {
    // Later requests get no response.
    close_when_written_ = true;
    stop_reading();
  }
  idle_since_ = home_.context().now;
  release_held(x);
  exchanges_.pop_front();
  home_.give_back(&x);
  if (!close_when_written_) return;
  for (exchange* const rest : exchanges_) {
    release_held(*rest);
    home_.give_back(rest);
  }
  exchanges_.clear();
}

void session::write_some() {
  boost::system::error_code ec;
  const std::size_t count = send_output(ec);
  home_.metrics().count_bytes_out(count);
  written_ += count;
  if (count > 0) write_progress_ = home_.context().now;
  if (ec && ec != boost::asio::error::would_block) return abort();
  if (!has_output()) {
    output_.clear();
    written_ = 0;
    return;
  }
  write_pending_ = true;
  socket_.async_wait(loop_socket::wait_write,
                     [self = boost::intrusive_ptr<session>(this)](
                         const boost::system::error_code& failed) { self->on_writable(failed); });
}

void session::on_writable(const boost::system::error_code& ec) {
  write_pending_ = false;
  if (closed_) return;
  if (ec) return abort();
  home_.mark_dirty(*this);
}

void session::end_gracefully() {
  if (lingering_) return;
  // A connection over the limit frees its slot at once, for the next probe or operator.
  if (input_ended_ || (overflow_ && !head_.has_body())) return abort();
  // Closing with bytes unread would reset the connection, and the client might lose the answer.
  lingering_ = true;
  stop_reading();
  phase_since_ = home_.context().now;
  boost::system::error_code ec;
  if (tls_) tls_->end_output();
  socket_.shutdown(boost::asio::ip::tcp::socket::shutdown_send, ec);
  if (ec) return abort();
  advance();
  read_more();
}

}  // namespace cairn::net
