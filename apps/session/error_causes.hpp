#pragma once
// Causes that have no error code of their own, so that only a message tells them apart. Released
// nodes send some of these texts: whoever rewords one must still accept the old wording here.

#include "storage/base/result.hpp"

#include <string>
#include <system_error>

namespace cairn::cli {

inline bool is_about_certificate(const error& why) {
  return why.detail.contains("certificate");
}
inline bool is_link_refused_by_policy(const error& why) {
  return why.detail.contains("refused the link (policy)");
}
/// Takes the detail of a 404, which is also the status for a deleted stream.
inline bool is_unknown_route(std::string_view detail) {
  return detail.starts_with("unknown path");
}
inline bool awaits_restore(const error& why) {
  return why.code == errc::unavailable && why.detail.contains("unfinished restore");
}
inline bool is_out_of_descriptors(const error& why) {
  return why.detail.ends_with(std::make_error_code(std::errc::too_many_files_open).message());
}
inline bool suggests_other_encoding(const error& why) {
  return why.detail.ends_with("windows-1252");
}

/// What a retired node says about itself. Empty for any other error.
inline std::string retirement_notice(const error& why) {
  const std::size_t start = why.detail.find("this node is retired");
  return start == std::string::npos ? "" : why.detail.substr(start);
}

/// A node numbers the lines within a request, which would mislead for a single line of a file.
inline std::string without_line_number(const error& why) {
  constexpr std::string_view k_first = "line 1: ";
  return why.detail.substr(why.detail.starts_with(k_first) ? k_first.size() : 0);
}

/// Replaces the node's advice for a record without a key, which is about HTTP.
inline error with_key_advice(error why, std::string_view advice) {
  const std::size_t at = why.detail.find("Over HTTP, send the header Cairn-Key");
  if (at != std::string::npos) why.detail.erase(at).append(advice);
  return why;
}

}  // namespace cairn::cli
