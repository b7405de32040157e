#pragma once
// An encoding that extends ASCII, such as windows-1250 or cp932. Not thread-safe.

#include <iconv.h>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

namespace cairn::cli {

class text_encoding {
public:
  /// nullopt: iconv does not know it, or lines and delimiters look different in it, as in UTF-16.
  [[nodiscard]] static std::optional<text_encoding> named(std::string name);

  [[nodiscard]] const std::string& name() const { return name_; }
  /// nullopt: this is not text in this encoding.
  [[nodiscard]] std::optional<std::string> to_utf8(std::string_view bytes) const;

private:
  text_encoding(std::string name, iconv_t converter)
      : name_(std::move(name)), converter_(converter, ::iconv_close) {}

  std::string name_;
  std::shared_ptr<std::remove_pointer_t<iconv_t>> converter_;
};

}  // namespace cairn::cli
