#pragma once
// The files of net/ui/dist, embedded at build time. They live as long as the program.

#include <span>
#include <string_view>

namespace cairn::net {

struct ui_file {
  std::string_view name;
  std::string_view content_type;
  std::string_view bytes;
  std::string_view gzipped;  ///< empty: its format is compressed already
};

[[nodiscard]] std::span<const ui_file> ui_files();

}  // namespace cairn::net
