#pragma once
// Parses a response: first the head, then the body in pieces. Input may be split at any byte.

#include "net/http/chunk_decoder.hpp"
#include "net/http/request.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::net {

class response_reader {
public:
  response_reader() = default;
  response_reader(const response_reader&) = delete;
  response_reader& operator=(const response_reader&) = delete;

  /// Consumes `input` up to the end of the next piece of the body and returns this piece, a view of
  /// `input`. Empty: all input is consumed, the response is complete (remaining input belongs to
  /// the next one), or it is malformed.
  [[nodiscard]] std::string_view take(std::string_view& input);

  /// Call when the connection has closed. This completes a response without a length; any other
  /// incomplete response has failed.
  void end_of_input();

  [[nodiscard]] bool is_complete() const { return place_ == place::complete; }
  [[nodiscard]] bool has_failed() const { return place_ == place::failed; }
  /// Describes the error. @pre has_failed().
  [[nodiscard]] std::string_view failure() const { return failure_; }

  /// @pre take() has returned a piece, or the response is complete.
  [[nodiscard]] unsigned status() const { return status_; }
  [[nodiscard]] std::optional<std::string_view> field(std::string_view name) const;
  /// True if the connection can be reused.
  [[nodiscard]] bool keeps_alive() const { return keeps_alive_; }

private:
  enum class place : std::uint8_t {
    head,
    sized_body,
    chunked_body,
    endless_body,
    complete,
    failed
  };

  void take_head_bytes(std::string_view& input);
  void read_head();
  [[nodiscard]] bool read_status_line(std::string_view line);
  void choose_body();
  void fail(std::string_view why);

  std::string head_;  // `fields_` point into it
  std::vector<header_field> fields_;
  unsigned status_ = 0;
  bool keeps_alive_ = true;
  std::uint64_t left_bytes_ = 0;  // of a body with Content-Length
  chunk_decoder chunks_{chunk_limits{}};
  std::string_view failure_;
  place place_ = place::head;
};

}  // namespace cairn::net
