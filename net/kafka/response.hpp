// Encodes the reply of an exchange as a frame. A large one is encoded piece by piece, as the socket
// takes it: so it is in memory only once, and other connections get their turns. Its size comes
// first, so a first pass only measures it.
#pragma once

#include "net/kafka/exchange.hpp"
#include "net/kafka/frame_buffer.hpp"

namespace cairn::net::kafka {

/// Owner: the connection. The arguments outlive it, and the reply no longer changes.
class response {
public:
  response(exchange& x, std::string& out)
      : x_(x),
        out_(out),
        version_(x.called->offered.has(x.version) ? x.version : 0),
        to_(out, version_, version_ >= x.called->first_flexible) {}

  /// Does one piece of work, and may append to the output. True: the response is complete.
  [[nodiscard]] bool advance() {
    const std::size_t start = out_.size();
    const bool is_first = size_ == 0;
    if (is_first) out_.reserve(start + x_.reply_bytes() + k_kib_bytes);
    encode_piece();
    if (is_measured_) return !to_.has_stopped();
    size_ += out_.size() - start;
    is_measured_ = !to_.has_stopped();
    if (is_measured_) x_.client.port.count_answer(*x_.called, to_.errors());
    if (is_first && is_measured_ && !x_.is_silent) {
      store_be(out_.data() + start, frame_size());
      return true;
    }
    out_.resize(start);
    return is_measured_ && x_.is_silent;
  }

private:
  [[nodiscard]] std::uint32_t frame_size() const {
    return static_cast<std::uint32_t>(size_ - frame_buffer::k_size_bytes);
  }

  void encode_piece() {
    const api_kind kind = x_.called->kind;
    // Records are encoded already. And an open Produce request keeps others waiting for room.
    if (x_.reply_bytes() == 0 && kind != api_kind::produce)
      to_.begin_piece(out_.size() + x_.service().limits.output_chunk_bytes);
    std::uint32_t size = is_measured_ ? frame_size() : 0;
    to_(size);
    if (kind != api_kind::bare_login) to_(x_.correlation_id);
    if (kind != api_kind::versions) to_.end_tagged_fields();
    x_.encode(to_);
  }

  exchange& x_;
  std::string& out_;
  const int version_;
  message_writer to_;
  std::size_t size_ = 0;  // of the pieces that were measured
  bool is_measured_ = false;
};

}  // namespace cairn::net::kafka
