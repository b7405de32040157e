// Appends that were migrated from the first release (docs/internals/formats/first_release.md).
// Their leader has judged their identities already, by other limits. They decode as op::append.
// Needs cluster version 3.
#pragma once

#include "proto/command.hpp"

namespace cairn::proto {

/// Stands in the place of an append's kind, if the append has an identity.
inline constexpr char k_first_release_kind = 127;

/// How many of the newest keys and producers the first release remembered.
inline constexpr std::size_t k_first_release_keys_max = 65'536;
inline constexpr std::size_t k_first_release_producers_max = 4'096;

/// Adds the encoded command to `to`. @pre it is an append.
inline void put_first_release_append(std::string& to, const command& append) {
  const append_item item = encode_write({&append, 1});
  varint_reader from(item.payload.text());
  from.number();
  const auto kind_at =
      to.size() + static_cast<std::size_t>(from.text().data() - item.payload.text().data());
  to += item.payload.text();
  if (append.identity) to[kind_at] = k_first_release_kind;
}

/// True if the encoded command has k_first_release_kind.
[[nodiscard]] inline bool is_first_release_append(byte_span encoded) {
  varint_reader from(as_text(encoded));
  from.number();
  return from.text().starts_with(k_first_release_kind);
}

}  // namespace cairn::proto
