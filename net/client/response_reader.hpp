#pragma once
// Parses a response with Beast: first the head, then the body in pieces. Input may be split at any
// byte. Responses with status 1xx are skipped. One thread at a time.

#include <boost/beast/http/basic_parser.hpp>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::net {

class response_reader final : private boost::beast::http::basic_parser<false> {
public:
  response_reader();

  /// Prepares for the next response, and keeps its memory.
  void reset();

  /// Consumes `input` up to the end of the next piece of the body and returns this piece, a view of
  /// `input`. Empty: all input is consumed, the response is complete (remaining input belongs to
  /// the next one), or it is malformed.
  [[nodiscard]] std::string_view take(std::string_view& input);

  /// Call when the connection has closed. This completes a response without a length; any other
  /// incomplete response has failed.
  void end_of_input();

  [[nodiscard]] bool is_complete() const { return is_done() && !has_failed(); }
  [[nodiscard]] bool has_failed() const { return !failure_.empty(); }
  /// Describes the error. @pre has_failed().
  [[nodiscard]] std::string_view failure() const { return failure_; }

  /// @pre take() has returned a piece, or the response is complete.
  [[nodiscard]] unsigned status() const { return code_; }
  [[nodiscard]] std::optional<std::string_view> field(std::string_view name) const;
  /// True if the connection can be reused.
  [[nodiscard]] bool keeps_alive() const { return keeps_alive_; }

private:
  using error_code = boost::system::error_code;
  using text = boost::beast::string_view;

  void continue_line(std::string_view& input);
  [[nodiscard]] std::size_t feed(std::string_view bytes, error_code& ec);

  void on_response_impl(int code, text, int, error_code& ec) override;
  void on_field_impl(boost::beast::http::field known, text name, text value,
                     error_code& ec) override;
  void on_header_impl(error_code&) override { keeps_alive_ = keep_alive(); }
  std::size_t on_body_impl(text piece, error_code&) override;
  std::size_t on_chunk_body_impl(std::uint64_t, text piece, error_code& ec) override;
  void on_request_impl(boost::beast::http::verb, text, text, int, error_code&) override {}
  void on_body_init_impl(const boost::optional<std::uint64_t>&, error_code&) override {}
  void on_chunk_header_impl(std::uint64_t, text, error_code&) override {}
  void on_finish_impl(error_code&) override {}

  std::string line_;    // input that Beast could not consume yet; never a part of the body
  std::string fields_;  // of the head, each as "name:value\n"
  std::string failure_;
  std::string_view piece_;  // valid within take() only
  unsigned code_ = 0;
  bool has_framing_ = false;
  bool keeps_alive_ = true;
};

}  // namespace cairn::net
