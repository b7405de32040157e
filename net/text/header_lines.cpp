#include "net/text/header_lines.hpp"

#include "net/text/saved_text.hpp"
#include "net/text/scan.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"

namespace cairn::net {

result<std::map<std::string, std::string>> parse_header_lines(std::string_view file) {
  const auto text = decode_saved_text(file);
  if (!text) return text.error();
  std::string_view rest = *text;
  if (rest.ends_with('\x1a')) rest.remove_suffix(1);  // the end of a file in DOS
  std::map<std::string, std::string> headers;
  for (std::size_t number = 1; !rest.empty(); ++number) {
    std::string_view line = rest.substr(0, rest.find_first_of("\r\n"));
    rest.remove_prefix(line.size());
    if (!rest.empty()) rest.remove_prefix(rest.starts_with("\r\n") ? 2 : 1);
    line = trimmed(without_byte_order_mark(line));
    if (line.empty() || line.starts_with('#')) continue;
    if (!is_utf8(line)) return invalid("line {} is not UTF-8; save the file as UTF-8", number);
    // It would be sent as part of a token, and nobody could see why that is refused.
    if (line.contains("\xc2\xa0"))
      return invalid("line {} has a no-break space; replace it with a plain one", number);
    const std::size_t colon = line.find(':');
    const std::string_view name = trimmed(line.substr(0, colon));
    if (colon == std::string_view::npos || !is_token(name))
      return invalid("line {}: expected 'Name: value', without quotes", number);
    if (!headers.emplace(name, trimmed(line.substr(colon + 1))).second)
      return invalid("line {} repeats the header {}; give it once", number, name);
  }
  return headers;
}

}  // namespace cairn::net
