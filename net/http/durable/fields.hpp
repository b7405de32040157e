// Offsets and headers of the Durable Streams protocol (docs/reference/durable_streams.md).
#pragma once

#include "net/http/exchange.hpp"

namespace cairn::net {

inline constexpr std::string_view k_durable_root = "/v1/stream/";

/// As text: 16 digits, '_', 16 digits. All zeros: the start of any stream.
struct durable_offset {
  std::uint64_t generation = 0;
  std::uint64_t record = 0;

  /// Also accepts "-1" for the start. nullopt: malformed.
  [[nodiscard]] static std::optional<durable_offset> parse(std::string_view text);
  [[nodiscard]] std::string text() const;
  /// Asks for the description of `stream`. The node refuses it if the offset is another stream's.
  [[nodiscard]] stream_query query(const std::string& stream) const {
    return {
        .stream = stream, .durable = true, .generation = generation, .generation_record = record};
  }
  /// Converts it to a record offset, given the reply to query().
  /// stream_deleted: it belongs to an earlier stream. offset_trimmed. invalid_argument: it is
  /// beyond the end.
  [[nodiscard]] outcome<record_offset> find_in(const stream_reply& reply) const;
};

/// The headers of a PUT or POST.
struct durable_fields {
  std::string content_type;  ///< empty: not given
  bool closes = false;
  // POST
  std::string seq;
  std::optional<proto::append_identity> producer;
  // PUT
  stream_expiry expiry;
  std::string source;  ///< of a fork
  std::optional<durable_offset> fork_offset;
  std::uint64_t sub_offset = 0;

  /// 400, naming the header.
  [[nodiscard]] std::optional<problem> parse(const request_head& head);
};

/// The value of the first header with this name.
[[nodiscard]] std::optional<std::string_view> field_of(const request_head& head,
                                                       std::string_view name);
/// The header lines Stream-Next-Offset and Stream-Closed.
[[nodiscard]] std::string end_lines(durable_offset end, bool closed);
/// The problem of a failure about `stream`, with the protocol's status and headers.
[[nodiscard]] problem durable_problem(failure what, std::string_view stream);

}  // namespace cairn::net
