// Bodies with a record in each line, or in each element of an array.
#include "net/records/body_text.hpp"
#include "net/records/json_text.hpp"
#include "net/records/record_limits.hpp"
#include "net/text/saved_text.hpp"
#include "net/text/scan.hpp"
#include "storage/base/invalid.hpp"

#include <cstring>

namespace cairn::net::detail {

namespace {

// Removes the next line from `rest` and returns it without its line end.
std::string_view take_line(std::string_view& rest) {
  const void* end = std::memchr(rest.data(), '\n', rest.size());
  if (end == nullptr) return std::exchange(rest, {});
  const auto size = static_cast<std::size_t>(static_cast<const char*>(end) - rest.data());
  auto line = rest.substr(0, size);
  rest.remove_prefix(size + 1);
  if (line.ends_with('\r')) line.remove_suffix(1);
  return line;
}

// Number of lines in `body`, up to `most`. find() uses vector instructions; std::count was the
// slowest part of parsing long lines.
std::uint64_t count_lines(std::string_view body, std::uint64_t most) {
  std::uint64_t lines = 0;
  for (; !body.empty() && lines < most; ++lines)
    static_cast<void>(take_line(body));
  return lines;
}

// Removes lines with nothing but white space from the front of `rest`, and counts them. A body may
// have millions of them.
std::uint64_t skip_blank_lines(std::string_view& rest) {
  std::uint64_t lines = 0;
  std::size_t line_start = 0;
  std::size_t at = 0;
  for (; at < rest.size() && is_json_space(rest[at]); ++at) {
    if (rest[at] != '\n') continue;
    ++lines;
    line_start = at + 1;
  }
  rest.remove_prefix(at == rest.size() ? at : line_start);
  return lines;
}

// Memory after `part` that belongs to `whole` saves the JSON check a copy.
status check_json_in(std::string_view whole, std::string_view part) {
  return thread_json_checker().check(
      part, whole.size() - static_cast<std::size_t>(part.data() - whole.data()));
}

// `line` is not JSON. Empty: we cannot tell more.
std::string_view advice_for_line(std::string_view line) {
  line = trim_json(line);
  if (line.contains('\r')) return "; lines must end with LF or CRLF, not CR";
  if (line.starts_with('[') && (line.size() == 1 || line.ends_with(',')))
    return "; for an array, send Content-Type: application/json and add ?split=array";
  if (line == "{" || line.ends_with(','))
    return "; each value must be on one line, as jq -c prints it";
  return {};
}

// A line of a log that is not UTF-8 must not cost the lines around it, so it is stored as bytes.
proto::value_kind kind_of_line(std::string_view body, std::string_view line, body_format format) {
  if (format == body_format::bytes || !is_utf8(line)) return proto::value_kind::bytes;
  const bool is_json =
      format == body_format::unlabelled && may_be_json(line) && check_json_in(body, line).ok();
  return is_json ? proto::value_kind::json : proto::value_kind::text;
}

}  // namespace

result<encoded_batch> parse_lines(std::string_view body, const content_class& content,
                                  const append_body_options& options) {
  const body_format format = content.format.value_or(body_format::unlabelled);
  const bool is_json = format == body_format::ndjson || format == body_format::json;
  std::string memory;
  if (format != body_format::bytes) {
    const auto text = (is_json ? json_as_utf8 : text_as_utf8)(body, memory, content.charset);
    // A log that was truncated under its writer starts with NUL bytes, and is no UTF-16.
    const bool has_hole = !is_json && content.is_utf8() && body.starts_with('\0');
    if (!text && !has_hole) return text.error();
    if (text) body = *text;
  }
  proto::batch_encoder encoder(body.size() + count_lines(body, options.max_records) *
                                                 proto::batch_encoder::k_record_overhead_bytes);
  const bool skips_blank = is_json || format == body_format::unlabelled;
  std::uint64_t number = 0;
  const auto where = [&] { return fmt::format("line {}", number); };
  for (auto rest = body; !rest.empty();) {
    if (skips_blank && (is_json_space(rest.front()) || rest.front() == '\xef')) {
      const std::size_t before = rest.size();
      rest = without_byte_order_mark(rest);  // files that were joined have one each
      number += skip_blank_lines(rest);
      if (rest.size() < before) continue;
    }
    ++number;
    const auto line = take_line(rest);
    if (encoder.record_count() == options.max_records) return too_many_records(options);
    if (auto good = check_size(line.size(), options, where); !good) return good.error();
    if (auto good = is_json ? check_json_in(body, line) : status(); !good)
      return error{good.code(),
                   fmt::format("{}: {}{}", where(), good.error().detail, advice_for_line(line))};
    encoder.append(as_byte_span(line),
                   is_json ? proto::value_kind::json : kind_of_line(body, line, format));
  }
  if (encoder.record_count() == 0) return invalid("the body is empty, or has only blank lines");
  return to_batch(encoder.finish());
}

// The elements are checked one by one, which needs memory for one record only. The commas and
// brackets between valid elements can only be those of a valid array.
result<encoded_batch> parse_array(std::string_view body, const content_class& content,
                                  const append_body_options& options) {
  std::string memory;
  const auto text = json_as_utf8(body, memory, content.charset);
  if (!text) return text.error();
  std::string_view rest = trim_json(*text);
  if (!rest.starts_with('[') || !rest.ends_with(']'))
    return invalid("body: expected a JSON array, because the query has split=array");
  rest = trim_json(rest.substr(1, rest.size() - 2));
  if (rest.empty()) return invalid("body: the array is empty");
  if (rest.ends_with(',')) return invalid("body: invalid JSON: the array ends with a comma");
  proto::batch_encoder encoder(rest.size());
  const auto where = [&] { return fmt::format("element [{}]", encoder.record_count()); };
  while (!rest.empty()) {
    if (encoder.record_count() == options.max_records) return too_many_records(options);
    const std::string_view element = take_json_element(rest);
    if (auto good = check_size(element.size(), options, where); !good) return good.error();
    if (auto good = check_json_in(*text, element); !good)
      return error{good.code(), fmt::format("{}: {}", where(), good.error().detail)};
    encoder.append(as_byte_span(element), proto::value_kind::json);
  }
  return to_batch(encoder.finish());
}

}  // namespace cairn::net::detail
