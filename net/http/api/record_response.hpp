#pragma once
// The response to a read: one record, a page of records, or an endless stream of server-sent
// events.
//
// Each piece is sent when the socket has accepted the previous one. Between pieces the response
// keeps only its position; the text is in the thread's record_cache. So a client that stops reading
// costs one piece of memory, however much it has asked for.
//
// The head of a page says where the next one starts. So a page is measured before it is sent,
// unless it turns out to have more than the default `max_bytes`.

#include "net/http/exchange.hpp"
#include "net/service/follower.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace cairn::net {

class record_response final : public body_stream {
public:
  enum class shape : std::uint8_t { record, page, events };

  /// Answers `x` with the records of `x.parameters.read` in `x.parameters.format`.
  /// `content_type` is a literal; bytes have their own. `link_prefix` goes before the path of a
  /// Link.
  static void start(exchange& x, shape wanted, std::string_view content_type = k_json_type,
                    std::string_view link_prefix = {});

  record_response(exchange& x, shape wanted, std::string_view content_type,
                  std::string_view link_prefix);

  void resume(exchange& x) override;
  void drain(exchange& x) override;
  void end_early(exchange& /*x*/, const failure& why) override { fail(why); }
  void cut_short(exchange& x) override;

private:
  /// What the response may still send.
  struct allowance {
    std::uint64_t records = 0;  ///< including the next one
    std::uint64_t bytes = 0;    ///< for records that have not been started
    bool first = true;          ///< the next record is the first of the response
  };

  [[nodiscard]] allowance full_allowance() const;
  void ask(std::chrono::milliseconds wait);
  void on_reply(const outcome<records_reply>& got, record_offset asked_at);
  /// What an event stream sends before the records of a page, or in place of them.
  [[nodiscard]] std::string events_before(const records_reply& page, bool has_expired);
  /// An event without data, with which a client resumes at the current place.
  [[nodiscard]] std::string announce_place();
  void on_failure(const failure& what);
  /// Passes over the records of `text_` without sending them, then asks for more or starts to send.
  void measure();
  void send_measured(bool end_known);
  /// Appends text to `piece` until it has `bytes_max` or the next record is not in the cache.
  void fill(std::string& piece, std::size_t bytes_max);
  [[nodiscard]] std::string_view next_text() const;
  /// Counts the next record against the allowance. False: the response ends without it.
  [[nodiscard]] bool admit_record();
  void pass_record();
  void begin_body();
  void append_page_end(std::string& piece) const;
  void fail(const failure& what);
  [[nodiscard]] bool of_log() const { return x_.parameters.read.as<log_query>() != nullptr; }
  [[nodiscard]] record_offset shown_end() const {
    return of_log() && !x_.parameters.pages_on ? pages_.end_position() : pages_.end();
  }
  [[nodiscard]] bool has_next();
  [[nodiscard]] bool complete() const;
  [[nodiscard]] std::string_view content_type() const;
  [[nodiscard]] std::string link_line() const;
  [[nodiscard]] std::string warning_lines() const;
  [[nodiscard]] std::string resume_line(record_offset at) const;

  exchange& x_;
  const shape shape_;
  const std::string_view content_type_;
  const std::string link_prefix_;
  record_cache::text_ptr text_;
  // While measuring, the texts before `text_`. Then those after it, last first.
  std::vector<record_cache::text_ptr> measured_;
  follower pages_;
  allowance left_;
  std::size_t sent_bytes_ = 0;  // of the next record
  bool measuring_;
  record_offset page_start_;
  record_offset measured_to_{UINT64_MAX};  // from here to `page_end_`, measuring found no record
  record_offset announced_;                // with a filter: where the latest event id resumes
  std::optional<record_offset> page_end_;  // once it is known
  std::optional<record_offset> expired_before_;
  bool linked_ = false;  // the head has a Link to `page_end_`
};

}  // namespace cairn::net
