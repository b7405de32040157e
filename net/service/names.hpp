#pragma once
// Checks of the names that clients choose. Each fails with invalid_argument, and names the input.

#include "net/service/failure.hpp"

namespace cairn::net {

/// A stream or cursor name. `what` appears in the message. Only a "stream" may be a partition.
[[nodiscard]] std::optional<failure> check_stream_name(std::string_view name,
                                                       std::string_view what = "stream");
/// Fails unless a valid name can start with `prefix`.
[[nodiscard]] std::optional<failure> check_prefix(std::string_view prefix,
                                                  std::string_view what = "prefix");
/// The same for the prefix of a reader or a subscription, which may be a whole topic, `T~`.
[[nodiscard]] std::optional<failure> check_selection(std::string_view prefix);
[[nodiscard]] std::optional<failure> check_node_id(std::string_view field, std::string_view text);

/// Keys and producer ids have at most this many characters, all of them visible ASCII.
inline constexpr std::size_t k_identity_characters_max = 255;
/// A key or a producer's id. `kind` says what the `input` is: "header" or "field".
[[nodiscard]] std::optional<failure> check_identity_name(std::string_view kind,
                                                         std::string_view input,
                                                         std::string_view name);

}  // namespace cairn::net
