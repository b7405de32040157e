#pragma once
// Parses and validates the body of an append for all content types of the HTTP API.

#include "net/backend.hpp"
#include "net/records/content_type.hpp"
#include "proto/record_codec.hpp"
#include "storage/base/result.hpp"
#include "storage/base/units.hpp"

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace cairn::net {

inline constexpr std::uint32_t k_batch_records_max = 100'000;

/// Limits, and data from the request's headers.
struct append_body_options {
  /// As sent; stored with the record unless it is the default of its kind.
  std::string_view content_type = "application/json";
  body_split split = body_split::none;
  std::optional<byte_span> key;                   ///< of the one record
  std::span<const proto::header_view> headers{};  ///< of the one record
  /// Limit for a record: value, key, header names and header values together.
  std::uint64_t max_record_bytes = k_mib_bytes;
  std::uint32_t max_records = k_batch_records_max;
};

struct stream_append {
  std::string stream;
  std::optional<record_offset> expected;
  encoded_batch batch;  ///< may be empty
  std::optional<std::uint64_t> expected_stream_id{};
};

/// Parses the body of POST /v1/append, in UTF-8 without a mark; errors as parse_append_body().
/// Names and the sizes of records are left for check_appends().
[[nodiscard]] result<std::vector<stream_append>> parse_appends(std::string_view body);

inline constexpr std::uint32_t k_record_headers_max = 64;
inline constexpr std::size_t k_header_name_bytes_max = 128;

/// Checks one record, for HTTP and gRPC alike: its size, headers and content type, and that the
/// value is what its kind says. invalid_argument, too_large; callers add the name of the input.
[[nodiscard]] status check_record(const proto::new_record& record, std::uint64_t max_record_bytes);

/// Parses a complete body, as docs/reference/input.md describes.
/// - JSON is kept byte for byte, once it is UTF-8 without a byte order mark. It must be one RFC
/// 8259
///   value without lone surrogates, at most k_json_depth_max levels deep. Names may repeat; numbers
///   may have any size.
/// - Lines end with \n or \r\n, optional after the last one.
/// - application/vnd.cairn.records+json: each record has either `value` or `value_base64`; unknown
///   fields are errors.
/// invalid_argument: names the line or field, such as records[3].foo; also for unsupported content
/// types. too_large: a record, or the number of records. Thread-safe; keeps a parser of bounded
/// size per thread.
[[nodiscard]] result<encoded_batch> parse_append_body(std::string_view body,
                                                      const append_body_options& options);

}  // namespace cairn::net
