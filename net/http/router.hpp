#pragma once
// Paths and stream names.

#include "net/http/target.hpp"

#include <optional>
#include <string_view>

namespace cairn::net {

/// `stream` is the value of {stream}, `item` that of any other parameter.
struct path_match {
  std::optional<std::string_view> stream;
  std::string_view item;
  std::string_view path{};  ///< the value of {path}, not decoded
};

/// Compares with a pattern such as "/v1/streams/{stream}"; `{name}` matches any one segment.
/// `{path}` at the end matches one or more.
[[nodiscard]] std::optional<path_match> match_path(std::string_view pattern,
                                                   const request_target& target);

/// Maximum length of a stream name in bytes.
inline constexpr std::size_t k_stream_name_bytes_max = 512;

/// True for 1 to k_stream_name_bytes_max characters of A-Z a-z 0-9 . _ - / : @ + = that do not
/// start with '_' and have no empty, "." or ".." part between slashes.
[[nodiscard]] bool is_stream_name(std::string_view name);

}  // namespace cairn::net
