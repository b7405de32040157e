#pragma once
// The identity of an append: the headers Idempotency-Key, Cairn-Retry-Conflicts, Cairn-Producer-Id,
// -Epoch and -Seq.

#include "net/http/problem.hpp"
#include "net/http/request.hpp"
#include "proto/command.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::net {

/// Parses an Idempotency-Key header: plain text, or a quoted string (RFC 8941, 3.3.3) as
/// draft-ietf-httpapi-idempotency-key-header requires. Both forms give the same key. Returns 400
/// with the reason if it is invalid.
[[nodiscard]] std::optional<problem> parse_idempotency_key(std::string_view value,
                                                           std::string& key);

/// Collects the identity from the headers of a request.
class identity_fields {
public:
  /// Returns false if `field` is not one of these headers. finish() reports errors.
  [[nodiscard]] bool take(const header_field& field);

  /// Call after the last field. Sets `out` if there is an identity. Returns 400 for a malformed,
  /// duplicate or missing header, and for a key together with a producer.
  [[nodiscard]] std::optional<problem> finish(std::optional<proto::append_identity>& out);

private:
  [[nodiscard]] std::optional<problem> take_number(const header_field& field,
                                                   std::optional<std::uint64_t>& out) const;

  std::optional<problem> wrong_;
  std::optional<std::string> key_;
  std::optional<bool> retries_conflicts_;
  std::optional<std::string> producer_;
  std::optional<std::uint64_t> epoch_;
  std::optional<std::uint64_t> seq_;
};

}  // namespace cairn::net
