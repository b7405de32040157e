#include "net/grpc/connection.hpp"

#include "net/text/wrong_port.hpp"
#include "storage/base/log_line.hpp"

#include <array>
#include <nghttp2/nghttp2.h>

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
    c.close_at_ = c.service_.now + c.service_.limits.header;
    c.busy_at_ = c.service_.now;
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
          .say("closing the gRPC connection of {}: HTTP/2 error {}", of(self).address(),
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

connection::connection(call_context& context)
    : call_owner(context.loop, context.loop.config().limits.handshake, true),
      context_(context),
      service_(context.loop.service()),
      session_(callbacks::new_session(*this)),
      close_at_(service_.now + service_.limits.handshake),
      busy_at_(service_.now),
      written_at_(service_.now),
      opened_at_(service_.now) {}

connection::~connection() {
  nghttp2_session_del(session_);
}

call* connection::find(std::int32_t id) {
  const auto found = calls_.find(id);
  return found == calls_.end() ? nullptr : &found->second.it;
}

std::size_t connection::window_bytes(std::int32_t id) const {
  const auto bytes = std::min(nghttp2_session_get_stream_remote_window_size(session_, id),
                              nghttp2_session_get_remote_window_size(session_));
  return awaits_write() ? 0 : static_cast<std::size_t>(std::max(bytes, 0));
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

void connection::take_input() {
  std::array<char, k_receive_bytes> buffer;
  const tls_step step = read(buffer);
  if (step.state != tls_state::done) return await(step.state);
  if (!std::exchange(may_speak_, true)) {
    if (starts_like_http({buffer.data(), step.bytes})) return refuse_http("gRPC");
    if (starts_like_tls({buffer.data(), step.bytes}))
      log_info(log_component::gateway)
          .sparsely()
          .say("closing a gRPC connection: {}", k_unexpected_tls);
  }
  if (!broken_ &&
      nghttp2_session_mem_recv(session_, bytes_of({buffer.data(), step.bytes}), step.bytes) < 0 &&
      !std::exchange(broken_, true)) {
    nghttp2_session_terminate_session(session_, NGHTTP2_PROTOCOL_ERROR);
  }
  if (has_buffered_input()) return wake();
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
  if (out_.empty()) written_at_ = service_.now;
  while (!complete && out_.size() < service_.limits.output_chunk_bytes) {
    const std::uint8_t* bytes = nullptr;
    const ssize_t size = nghttp2_session_mem_send(session_, &bytes);
    if (size < 0) return close();
    out_ += text_of(bytes, static_cast<std::size_t>(size));
    complete = size == 0;
  }
  while (!out_.empty()) {
    const tls_step step = write(out_);
    out_.erase(0, step.bytes);
    if (step.bytes > 0) written_at_ = service_.now;
    if (step.state != tls_state::done) return await(step.state);
  }
  if (!complete) return wake();
  if (!broken_ && nghttp2_session_want_read(session_) != 0) return;
  calls_.clear();
  linger();
}

void connection::pump() {
  // Do not serve a client that does not read, so that no output piles up.
  if (awaits_write()) return;
  if (!awaits_read()) take_input();
  if (!is_open() || !may_speak_) return;
  for (auto& [id, open] : calls_) {
    open.it.advance();
    respond(id, open);
  }
  transmit();
}

void connection::tick() {
  const steady_time now = service_.now;
  // A client that is silent for so long may be waiting for our SETTINGS.
  if (!may_speak_ && now > opened_at_ + service_.limits.handshake / 2) {
    may_speak_ = true;
    return wake();
  }
  if (now > close_at_ || (!out_.empty() && now > written_at_ + service_.limits.write)) {
    return close();
  }
  // Anyone may check the health, but authenticated clients get priority when connections run short.
  if (is_stranger() && now > opened_at_ + service_.limits.handshake &&
      loop_.usage().connections > service_.limits.max_connections / 4 * 3) {
    return close();
  }
  if (strikes_ > 0) --strikes_;
  if (out_.empty()) out_.shrink_to_fit();
  if (!calls_.empty()) busy_at_ = now;
  if (now > busy_at_ + service_.limits.idle) drain();
  for (auto& [id, open] : calls_)
    open.it.tick();
}

void connection::drain() {
  may_speak_ = true;
  busy_at_ = service_.now;
  nghttp2_submit_goaway(session_, 0, nghttp2_session_get_last_proc_stream_id(session_),
                        NGHTTP2_NO_ERROR, nullptr, 0);
  wake();
}

void connection::on_close() {
  calls_.clear();
  context_.count_close();
}

}  // namespace cairn::net::rpc
