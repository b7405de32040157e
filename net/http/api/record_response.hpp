#pragma once
// The response to a read: one record, a page of records, or an endless stream of server-sent
// events.
//
// Each piece is sent when the socket has accepted the previous one. Between pieces the response
// keeps only its position; the text is in the thread's record_cache. So a client that stops reading
// costs one piece of memory, however much it has asked for.

#include "net/http/exchange.hpp"
#include "net/service/follower.hpp"

#include <cstdint>
#include <string>

namespace cairn::net {

class record_response final : public body_stream {
public:
  enum class shape : std::uint8_t { record, page, events };

  /// Answers `x` with the records of `x.parameters.read` in `x.parameters.format`.
  static void start(exchange& x, shape wanted);

  record_response(exchange& x, shape wanted);

  void resume(exchange& x) override;
  void drain(exchange& x) override;
  void cut_short(exchange& x) override;

private:
  void ask(std::chrono::milliseconds wait);
  void on_reply(const outcome<read_reply>& got, record_offset asked_at);
  /// Appends text to `piece` until it has `bytes_max` or the next record is not in the cache.
  void fill(std::string& piece, std::size_t bytes_max);
  void begin_body();
  void append_page_end(std::string& piece) const;
  void fail(const failure& what);
  [[nodiscard]] bool of_log() const { return x_.parameters.read.as<log_query>() != nullptr; }
  [[nodiscard]] bool has_next();
  [[nodiscard]] bool complete() const;
  [[nodiscard]] std::string_view content_type() const;

  exchange& x_;
  const shape shape_;
  record_cache::text_ptr text_;
  follower pages_;
  std::size_t sent_bytes_ = 0;  // of the next record
  std::uint64_t records_left_;  // including the next one
  std::uint64_t bytes_left_;    // for records that have not been started
  bool first_ = true;           // the next record is the first of the response
};

}  // namespace cairn::net
