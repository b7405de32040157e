#pragma once
// The bytes of gRPC: message prefixes, Protobuf fields, timeouts and statuses. Pure.
//
// Records are read and written field by field. Generated classes would allocate an object for each:
// a message of 16 MiB can hold 8 million empty records.

#include "net/service/failure.hpp"

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace cairn::net::rpc {

/// In front of each message: a flag for compression, and the length.
inline constexpr std::size_t k_prefix_bytes = 5;

void put_prefix(std::string& out, std::size_t message_bytes);
/// @pre `input` has at least k_prefix_bytes.
[[nodiscard]] std::size_t announced_bytes(std::string_view input);

/// These append a Protobuf field. @pre `number` is 1 to 15.
void put_number(std::string& out, unsigned number, std::uint64_t value);
void put_bytes(std::string& out, unsigned number, std::string_view value);

struct wire_field {
  std::string_view whole;  ///< with tag and length
  /// The content, if this is field 1 and length-delimited. All our messages keep their records
  /// there.
  std::optional<std::string_view> first;
};

/// Removes one field from the front of `rest`. False if it is malformed or `rest` is empty.
[[nodiscard]] bool take_field(std::string_view& rest, wire_field& field);

/// Parses grpc-timeout, such as "250m". Returns at most ten years, or nullopt if it is invalid.
[[nodiscard]] std::optional<std::chrono::nanoseconds> parse_timeout(std::string_view text);

enum class status_code : std::uint16_t {
  ok = 0,
  cancelled = 1,
  invalid_argument = 3,
  deadline_exceeded = 4,
  not_found = 5,
  already_exists = 6,
  permission_denied = 7,
  resource_exhausted = 8,
  failed_precondition = 9,
  aborted = 10,
  out_of_range = 11,
  unimplemented = 12,
  internal = 13,
  unavailable = 14,
  data_loss = 15,
  unauthenticated = 16,
  proglog_out_of_range = 404,
};

[[nodiscard]] status_code code_of(errc code);

/// Names are string literals.
using metadata = std::vector<std::pair<std::string_view, std::string>>;

/// The trailers of a failed call. `reason` is the name of its error, usually that of `what.code`.
[[nodiscard]] metadata trailers_of(status_code code, std::string_view reason, const failure& what,
                                   write_outcome outcome);

}  // namespace cairn::net::rpc
