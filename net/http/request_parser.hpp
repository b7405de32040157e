#pragma once
// Parses one request with Beast: first the head, then the body in pieces. Adds the gateway's limits
// and refusals (ADR 9). The result does not depend on where the input is cut.
//
// The parser copies no input. The caller owns the bytes, and offers those that were not consumed
// again, with more behind them. One thread at a time.

#include "net/http/problem.hpp"
#include "net/http/request.hpp"
#include "net/limits.hpp"

#include <boost/beast/http/basic_parser.hpp>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::net {

class request_parser final : private boost::beast::http::basic_parser<true> {
public:
  /// `limits` must outlive the parser.
  explicit request_parser(const gateway_limits& limits);

  /// Prepares for the next request, and keeps its memory.
  void reset();

  /// Continues with the head. `bytes` is everything received of this request; it may have moved
  /// since the last call. True: `head` is filled, with views into `bytes` and into this parser.
  /// False: more is needed, or has_failed(). @pre has neither returned true nor failed.
  [[nodiscard]] bool read_head(std::string_view bytes, request_head& head);
  /// Size of the head with its last CRLF. @pre read_head() returned true.
  [[nodiscard]] std::size_t head_bytes() const { return head_bytes_; }

  /// Chunks with more data than this in total fail with 413. Without a call, any data does.
  void limit_chunks(std::uint64_t bytes) { chunks_limit_bytes_ = bytes; }
  /// Consumes `input` up to the end of the next piece of the body and returns this piece, a view of
  /// `input`. Empty: more is needed, is_complete() or has_failed(). An incomplete line stays in
  /// `input`. @pre read_head() returned true.
  [[nodiscard]] std::string_view take_body(std::string_view& input);

  [[nodiscard]] bool is_complete() const { return is_done() && !has_failed(); }
  [[nodiscard]] bool has_failed() const { return failure_.has_value(); }
  /// The refusal, which closes the connection. @pre has_failed().
  [[nodiscard]] const problem& failure() const;

private:
  using error_code = boost::system::error_code;
  using text = boost::beast::string_view;

  /// The kind of the next line.
  enum class line_kind : std::uint8_t { request, field, chunk_size, trailer };
  /// Part of the head. Not a view, because the head may move until it is complete.
  struct place {
    std::uint32_t begin = 0;
    std::uint32_t size = 0;
  };
  struct field_place {
    place name;
    place value;
  };

  void feed(std::string_view& input);
  [[nodiscard]] place place_of(text part) const;
  [[nodiscard]] std::size_t line_bytes_max() const;

  // Beast has stopped at the first line of `rest_`. These say why; nullopt: wait for more of it.
  [[nodiscard]] std::optional<problem> explain(const error_code& ec) const;
  [[nodiscard]] problem explain_long_line(std::string_view start) const;
  [[nodiscard]] std::optional<problem> explain_field(std::string_view line,
                                                     const error_code& ec) const;

  void on_request_impl(boost::beast::http::verb, text method, text target, int version,
                       error_code& ec) override;
  void on_field_impl(boost::beast::http::field known, text name, text value,
                     error_code& ec) override;
  void on_header_impl(error_code& ec) override;
  void on_chunk_header_impl(std::uint64_t size, text extensions, error_code& ec) override;
  std::size_t on_body_impl(text piece, error_code&) override;
  std::size_t on_chunk_body_impl(std::uint64_t, text piece, error_code& ec) override;
  void on_response_impl(int, text, int, error_code&) override {}
  void on_body_init_impl(const boost::optional<std::uint64_t>&, error_code&) override {}
  void on_finish_impl(error_code&) override {}

  const gateway_limits* limits_;
  line_kind next_ = line_kind::request;
  std::size_t stalled_bytes_ = 0;  // of an incomplete line that Beast has seen
  std::optional<problem> failure_;

  // Valid within feed() only.
  std::string_view rest_;  // the input behind the last accepted line
  std::string_view piece_;

  // The head.
  std::size_t head_bytes_ = 0;         // of accepted lines
  std::size_t fields_left_bytes_ = 0;  // of the limit for fields, later of that for trailers
  place method_;
  place target_;
  unsigned minor_version_ = 1;
  std::vector<field_place> fields_;
  bool has_length_ = false;
  bool has_coding_ = false;
  std::string accept_memory_;

  // Chunks.
  std::uint64_t chunks_limit_bytes_ = 0;
  std::uint64_t chunks_bytes_ = 0;  // announced so far; never more than the limit
};

}  // namespace cairn::net
