#include "net/grpc/connection.hpp"

#include "storage/base/log_line.hpp"

#include <array>
#include <netinet/tcp.h>
#include <nghttp2/nghttp2.h>
#include <sys/socket.h>

namespace cairn::net::rpc {

namespace {

constexpr std::int32_t k_call_window_bytes = 256 * 1024;
constexpr std::int32_t k_connection_window_bytes = 4 * 1024 * 1024;
constexpr std::size_t k_receive_bytes = 64 * k_kib_bytes;
/// Each tick forgives one strike; a response forgives all.
constexpr std::size_t k_strikes_max = 200;

std::string_view text_of(const std::uint8_t* bytes, std::size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

std::uint8_t* bytes_of(std::string_view text) {
  return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));  // nghttp2 only reads
}

std::vector<nghttp2_nv> fields_of(const metadata& all) {
  std::vector<nghttp2_nv> out;
  out.reserve(all.size());
  for (const auto& [name, value] : all)
    out.push_back({bytes_of(name), bytes_of(value), name.size(), value.size(), 0});
  return out;
}

/// Converts the result of send() or recv() to a tls_step.
tls_step step_of(ssize_t returned, tls_state if_blocked) {
  if (returned > 0) return {tls_state::done, static_cast<std::size_t>(returned)};
  return {returned < 0 && (errno == EAGAIN || errno == EINTR) ? if_blocked : tls_state::closed};
}

void set_options(int descriptor) {
  const auto set = [descriptor](int level, int name, int value) {
    ::setsockopt(descriptor, level, name, &value, sizeof value);
  };
  set(IPPROTO_TCP, TCP_NODELAY, 1);
  set(IPPROTO_TCP, TCP_NOTSENT_LOWAT, 128 * 1024);  // limits kernel memory for a stalled client
  // Finds clients that have vanished while they wait for records.
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  set(IPPROTO_TCP, TCP_KEEPIDLE, 60);
  set(IPPROTO_TCP, TCP_KEEPINTVL, 10);
}

}  // namespace

struct connection::callbacks {
  static connection& of(void* self) { return *static_cast<connection*>(self); }

  static bool is_request(const nghttp2_frame& frame) {
    return frame.hd.type == NGHTTP2_HEADERS && frame.headers.cat == NGHTTP2_HCAT_REQUEST;
  }

  static int begin_headers(nghttp2_session*, const nghttp2_frame* frame, void* self) {
    connection& c = of(self);
    if (!is_request(*frame)) return 0;
    c.calls_.try_emplace(frame->hd.stream_id, c, frame->hd.stream_id);
    c.close_at_ = c.context_.now + c.context_.limits.header;
    c.busy_at_ = c.context_.now;
    return 0;
  }

  static int header(nghttp2_session*, const nghttp2_frame* frame, const std::uint8_t* name,
                    std::size_t name_size, const std::uint8_t* value, std::size_t value_size,
                    std::uint8_t, void* self) {
    if (call* const to = of(self).find(frame->hd.stream_id); to != nullptr && is_request(*frame)) {
      to->on_header(text_of(name, name_size), text_of(value, value_size));
    }
    return 0;
  }

  // By default nghttp2 drops an invalid header. Without its cairn-stream, an append would go to the
  // wrong stream.
  static int invalid_header(nghttp2_session*, const nghttp2_frame*, const std::uint8_t*,
                            std::size_t, const std::uint8_t*, std::size_t, std::uint8_t,
                            void* self) {
    of(self).close_at_ = steady_time::max();  // received() is not called for this frame
    return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
  }

  static int data(nghttp2_session* session, std::uint8_t, std::int32_t id,
                  const std::uint8_t* bytes, std::size_t size, void* self) {
    // Only the windows of calls apply backpressure, so that one call cannot block the others.
    nghttp2_session_consume_connection(session, size);
    if (call* const to = of(self).find(id)) to->on_data(text_of(bytes, size));
    return 0;
  }

  static int received(nghttp2_session*, const nghttp2_frame* frame, void* self) {
    connection& c = of(self);
    const nghttp2_frame_hd& head = frame->hd;
    c.close_at_ = steady_time::max();
    if (head.type == NGHTTP2_PING || head.type == NGHTTP2_SETTINGS) {
      c.strike(head.type == NGHTTP2_PING);
    }
    call* const to = c.find(head.stream_id);
    if (to == nullptr || (head.type != NGHTTP2_HEADERS && head.type != NGHTTP2_DATA)) return 0;
    if (is_request(*frame)) to->on_headers_end();
    if (!to->who.subject().empty()) c.stranger_since_ = steady_time::max();
    if ((head.flags & NGHTTP2_FLAG_END_STREAM) != 0) to->on_input_end();
    return 0;
  }

  static int invalid_frame(nghttp2_session*, const nghttp2_frame*, int why, void* self) {
    of(self).close_at_ = steady_time::max();
    // A client may start too many calls before it has seen our settings.
    if (why != NGHTTP2_ERR_REFUSED_STREAM) of(self).strike(false);
    return 0;
  }

  static int sent(nghttp2_session* session, const nghttp2_frame* frame, void* self) {
    const nghttp2_frame_hd& head = frame->hd;
    if (head.type == NGHTTP2_GOAWAY && frame->goaway.error_code != NGHTTP2_NO_ERROR) {
      log_info(log_component::gateway)
          .sparsely()
          .say("closing the gRPC connection of {}: HTTP/2 error {}", of(self).address_,
               nghttp2_http2_strerror(frame->goaway.error_code));
    }
    if (head.type != NGHTTP2_HEADERS && head.type != NGHTTP2_DATA) return 0;
    of(self).strikes_ = 0;
    if ((head.flags & NGHTTP2_FLAG_END_STREAM) != 0 &&
        nghttp2_session_get_stream_remote_close(session, head.stream_id) == 0) {
      nghttp2_submit_rst_stream(session, 0, head.stream_id, NGHTTP2_NO_ERROR);  // RFC 9113, 8.1
    }
    return 0;
  }

  static int stream_closed(nghttp2_session*, std::int32_t id, std::uint32_t, void* self) {
    of(self).calls_.erase(id);
    return 0;
  }

  static ssize_t output(nghttp2_session*, std::int32_t id, std::uint8_t* to, std::size_t room,
                        std::uint32_t* flags, nghttp2_data_source*, void* self) {
    call* const from = of(self).find(id);
    if (from == nullptr) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    const std::size_t size = from->take_output({reinterpret_cast<std::byte*>(to), room});
    if (!from->has_output() && from->ended()) {
      *flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
      const auto fields = fields_of(from->trailers());
      nghttp2_submit_trailer(of(self).session_, id, fields.data(), fields.size());
    } else if (size == 0) {
      return NGHTTP2_ERR_DEFERRED;
    }
    return static_cast<ssize_t>(size);
  }

  static nghttp2_session* new_session(connection& self) {
    nghttp2_session_callbacks* all = nullptr;
    nghttp2_option* options = nullptr;
    CAIRN_CHECK(nghttp2_session_callbacks_new(&all) == 0 && nghttp2_option_new(&options) == 0,
                "out of memory");
    nghttp2_session_callbacks_set_on_begin_headers_callback(all, begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(all, header);
    nghttp2_session_callbacks_set_on_invalid_header_callback(all, invalid_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(all, data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(all, received);
    nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(all, invalid_frame);
    nghttp2_session_callbacks_set_on_frame_send_callback(all, sent);
    nghttp2_session_callbacks_set_on_stream_close_callback(all, stream_closed);
    nghttp2_option_set_no_auto_window_update(options, 1);
    nghttp2_option_set_no_closed_streams(options, 1);
    // Set explicitly, so that a library without these defences does not link.
    nghttp2_option_set_stream_reset_rate_limit(options, 1'000, 100);
    nghttp2_option_set_max_continuations(options, 8);
    nghttp2_session* session = nullptr;
    CAIRN_CHECK(nghttp2_session_server_new2(&session, all, &self, options) == 0, "out of memory");
    nghttp2_option_del(options);
    nghttp2_session_callbacks_del(all);
    const std::array<nghttp2_settings_entry, 2> settings{
        {{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, k_grpc_connection_calls_max},
         {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, k_call_window_bytes}}};
    nghttp2_submit_settings(session, 0, settings.data(), settings.size());
    nghttp2_session_set_local_window_size(session, 0, 0, k_connection_window_bytes);
    return session;
  }
};

connection::connection(boost::asio::ip::tcp::socket socket, call_context& context, queue& due)
    : socket_(std::move(socket)),
      context_(context),
      due_(due),
      session_(callbacks::new_session(*this)),
      close_at_(context.now + context.limits.handshake),
      busy_at_(context.now),
      written_at_(context.now),
      stranger_since_(context.config.gateway.keeper ? context.now : steady_time::max()) {
  boost::system::error_code ignored;  // the first read reports a broken socket
  socket_.non_blocking(true, ignored);
  address_ = socket_.remote_endpoint(ignored).address().to_string();
  set_options(socket_.native_handle());
  if (const auto& tls = context.config.gateway.tls) {
    tls_.emplace(*tls->current(), socket_.native_handle(), tls->config().clients);
    tls_->offer_http2();
    shaking_hands_ = true;
  }
}

connection::~connection() {
  nghttp2_session_del(session_);
}

call* connection::find(std::int32_t id) {
  const auto found = calls_.find(id);
  return found == calls_.end() ? nullptr : &found->second.it;
}

void connection::wake() {
  if (!std::exchange(is_due_, true)) due_.push_back(shared_from_this());
}

presented_identity connection::identity() const {
  presented_identity out{.door = "grpc", .address = address_};
  if (certificate_) {
    out.certificate_name = certificate_->subject;
    out.certificate_expires_s = certificate_->expires_s;
  }
  return out;
}

std::size_t connection::window_bytes(std::int32_t id) const {
  const auto bytes = std::min(nghttp2_session_get_stream_remote_window_size(session_, id),
                              nghttp2_session_get_remote_window_size(session_));
  return awaits_write_ ? 0 : static_cast<std::size_t>(std::max(bytes, 0));
}

void connection::reset(std::int32_t id) {
  nghttp2_submit_rst_stream(session_, 0, id, NGHTTP2_ENHANCE_YOUR_CALM);
  wake();
}

void connection::strike(bool ping) {
  if (++strikes_ <= k_strikes_max || std::exchange(broken_, true)) return;
  // gRPC clients double their keep-alive interval when they see this text.
  const std::string_view why = ping ? "too_many_pings" : "";
  nghttp2_submit_goaway(session_, 0, nghttp2_session_get_last_proc_stream_id(session_),
                        NGHTTP2_ENHANCE_YOUR_CALM, bytes_of(why), why.size());
}

void connection::await(tls_state state) {
  const bool reads = state == tls_state::wants_read;
  if (!reads && state != tls_state::wants_write) return close();
  bool& awaits = reads ? awaits_read_ : awaits_write_;
  if (std::exchange(awaits, true)) return;
  socket_.async_wait(reads ? socket_.wait_read : socket_.wait_write,
                     [self = shared_from_this(), &awaits](const boost::system::error_code&) {
                       awaits = false;
                       self->wake();
                     });
}

bool connection::handshake() {
  const tls_state state = tls_->handshake();
  if (state == tls_state::done) {
    certificate_ = tls_->peer();
    shaking_hands_ = false;
    return true;
  }
  if (state == tls_state::failed) {
    log_info(log_component::gateway)
        .sparsely()
        .say("the TLS handshake with the gRPC client {} failed: {}", address_, tls_->failure());
  }
  await(state);
  return false;
}

void connection::receive() {
  std::array<char, k_receive_bytes> buffer;
  const tls_step step =
      tls_ ? tls_->read(buffer.data(), buffer.size())
           : step_of(::recv(socket_.native_handle(), buffer.data(), buffer.size(), 0),
                     tls_state::wants_read);
  if (step.state != tls_state::done) return await(step.state);
  if (!lingering_ && !broken_ &&
      nghttp2_session_mem_recv(session_, bytes_of({buffer.data(), step.bytes}), step.bytes) < 0 &&
      !std::exchange(broken_, true)) {
    nghttp2_session_terminate_session(session_, NGHTTP2_PROTOCOL_ERROR);
  }
  if (tls_ && tls_->has_input()) return wake();
  await(tls_state::wants_read);
}

void connection::respond(std::int32_t id, open_call& open) {
  call& it = open.it;
  if (const auto credit = it.take_credit()) nghttp2_session_consume_stream(session_, id, credit);
  // Some clients wait for the headers of a stream before they continue.
  if (!it.has_output() && !it.ended() && (open.responding || !it.waits)) return;
  if (std::exchange(open.responding, true)) {
    nghttp2_session_resume_data(session_, id);
    return;
  }
  metadata headers = it.response_headers();
  const bool only_status = it.ended() && !it.has_output();
  if (only_status) headers.insert(headers.end(), it.trailers().begin(), it.trailers().end());
  const auto fields = fields_of(headers);
  const nghttp2_data_provider body{{}, callbacks::output};
  nghttp2_submit_response(session_, id, fields.data(), fields.size(),
                          only_status ? nullptr : &body);
}

void connection::transmit() {
  bool complete = false;
  if (out_.empty()) written_at_ = context_.now;
  while (!complete && out_.size() < context_.limits.output_chunk_bytes) {
    const std::uint8_t* bytes = nullptr;
    const ssize_t size = nghttp2_session_mem_send(session_, &bytes);
    if (size < 0) return close();
    out_ += text_of(bytes, static_cast<std::size_t>(size));
    complete = size == 0;
  }
  while (!out_.empty()) {
    const tls_step step =
        tls_ ? tls_->write(out_)
             : step_of(::send(socket_.native_handle(), out_.data(), out_.size(), MSG_NOSIGNAL),
                       tls_state::wants_write);
    out_.erase(0, step.bytes);
    if (step.bytes > 0) written_at_ = context_.now;
    if (step.state != tls_state::done) return await(step.state);
  }
  if (!complete) return wake();
  if (broken_ || nghttp2_session_want_read(session_) == 0) linger();
}

// Closing a socket with unread input would discard unsent output.
void connection::linger() {
  calls_.clear();
  if (tls_) tls_->end_output();
  tls_.reset();
  ::shutdown(socket_.native_handle(), SHUT_WR);
  lingering_ = true;
  close_at_ = context_.now + context_.limits.linger;
}

void connection::pump() {
  is_due_ = false;
  // Do not serve a client that does not read, so that no output piles up.
  if (closed() || awaits_write_ || (shaking_hands_ && !handshake())) return;
  if (!awaits_read_) receive();
  if (!serves()) return;
  for (auto& [id, open] : calls_) {
    open.it.advance();
    respond(id, open);
  }
  transmit();
}

void connection::tick() {
  const steady_time now = context_.now;
  if (now > close_at_ || (!out_.empty() && now > written_at_ + context_.limits.write)) {
    return close();
  }
  // Anyone may check the health, but authenticated clients get priority when connections run short.
  if (now - context_.limits.handshake > stranger_since_ &&
      context_.config.gateway.usage->connections > context_.limits.max_connections / 4 * 3) {
    return close();
  }
  if (strikes_ > 0) --strikes_;
  if (out_.empty()) out_.shrink_to_fit();
  if (!calls_.empty()) busy_at_ = now;
  if (now > busy_at_ + context_.limits.idle) drain();
  for (auto& [id, open] : calls_)
    open.it.tick();
}

void connection::drain() {
  if (!serves()) return;
  if (shaking_hands_) return close();
  busy_at_ = context_.now;
  nghttp2_submit_goaway(session_, 0, nghttp2_session_get_last_proc_stream_id(session_),
                        NGHTTP2_NO_ERROR, nullptr, 0);
  wake();
}

void connection::close() {
  if (closed()) return;
  calls_.clear();
  boost::system::error_code ignored;
  socket_.close(ignored);
  wake();
}

}  // namespace cairn::net::rpc
