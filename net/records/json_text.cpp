#include "net/records/json_text.hpp"

#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"

#include <boost/json/basic_parser_impl.hpp>
#include <fmt/format.h>
#include <simdjson.h>
#include <string>

namespace cairn::net {

namespace {

static_assert(k_json_padding_bytes >= simdjson::SIMDJSON_PADDING);

std::string_view words_for(simdjson::error_code code) {
  switch (code) {
    case simdjson::EMPTY:
      return "expected JSON, found nothing";
    case simdjson::UTF8_ERROR:
      return "invalid UTF-8";
    case simdjson::UNESCAPED_CHARS:
      return "unescaped control character in a string";
    case simdjson::UNCLOSED_STRING:
      return "unterminated string";
    case simdjson::STRING_ERROR:
      return "invalid escape or lone surrogate in a string";
    case simdjson::NUMBER_ERROR:
      return "invalid number";
    case simdjson::TAPE_ERROR:
    case simdjson::T_ATOM_ERROR:
    case simdjson::F_ATOM_ERROR:
    case simdjson::N_ATOM_ERROR:
      return "invalid JSON";
    default:
      return simdjson::error_message(code);
  }
}

// Ignores all events of Boost.JSON's parser: only its verdict matters.
class event_handler {
public:
  static constexpr std::size_t max_object_size = static_cast<std::size_t>(-1);
  static constexpr std::size_t max_array_size = static_cast<std::size_t>(-1);
  static constexpr std::size_t max_key_size = static_cast<std::size_t>(-1);
  static constexpr std::size_t max_string_size = static_cast<std::size_t>(-1);
  using error_code = boost::system::error_code;
  using text = boost::json::string_view;

  bool on_document_begin(error_code&) { return true; }
  bool on_document_end(error_code&) { return true; }
  bool on_array_begin(error_code&) { return true; }
  bool on_array_end(std::size_t, error_code&) { return true; }
  bool on_object_begin(error_code&) { return true; }
  bool on_object_end(std::size_t, error_code&) { return true; }
  bool on_string_part(text, std::size_t, error_code&) { return true; }
  bool on_string(text, std::size_t, error_code&) { return true; }
  bool on_key_part(text, std::size_t, error_code&) { return true; }
  bool on_key(text, std::size_t, error_code&) { return true; }
  bool on_number_part(text, error_code&) { return true; }
  bool on_int64(std::int64_t, text, error_code&) { return true; }
  bool on_uint64(std::uint64_t, text, error_code&) { return true; }
  bool on_double(double, text, error_code&) { return true; }
  bool on_bool(bool, error_code&) { return true; }
  bool on_null(error_code&) { return true; }
  bool on_comment_part(text, error_code&) { return true; }
  bool on_comment(text, error_code&) { return true; }
};

bool ends_in_string(std::string_view text) {
  bool inside = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '"') inside = !inside;
    if (text[i] == '\\') ++i;
  }
  return inside;
}

/// Names the fault at the byte `at`. simdjson's error, `first`, may be about a valid number or
/// depth before it.
error explain_json_fault(std::string_view text, std::size_t at, simdjson::error_code first) {
  constexpr std::string_view k_between = " \t\r\n,:[]{}\"";
  const bool is_doubtful = first == simdjson::NUMBER_ERROR || first == simdjson::DEPTH_ERROR;
  if (ends_in_string(text.substr(0, at)))
    return invalid("{} at byte {}", words_for(is_doubtful ? simdjson::STRING_ERROR : first), at);
  const std::size_t start = text.substr(0, at).find_last_of(k_between) + 1;
  const auto word = text.substr(start, text.substr(start).find_first_of(k_between));
  for (const std::string_view name : {"nan", "inf", "infinity"}) {
    if (iequals(word.substr(word.starts_with('-') ? 1 : 0), name))
      return invalid(
          "invalid JSON: {} at byte {}; JSON has no such number, so write null or a string", word,
          start);
  }
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  const bool is_bad_number = start < at && (word[0] == '-' || is_digit(word[0])) &&
                             (at < start + word.size() || !is_digit(word.back()));
  if (is_doubtful) first = is_bad_number ? simdjson::NUMBER_ERROR : simdjson::TAPE_ERROR;
  return invalid("{} at byte {}", words_for(first), at);
}

/// Newer versions of simdjson have a separate code for integers beyond 64 bits. This is a template
/// so that it also compiles without that code.
template <class Code>
bool is_big_integer([[maybe_unused]] Code code) {
  if constexpr (requires { Code::BIGINT_ERROR; }) return code == Code::BIGINT_ERROR;
  return false;
}

// simdjson rejects some valid JSON, so this checks again. `first` is simdjson's error.
status check_slowly(std::string_view text, simdjson::error_code first) {
  if (is_big_integer(first)) first = simdjson::NUMBER_ERROR;
  boost::json::parse_options options;
  options.max_depth = k_json_depth_max;
  boost::json::basic_parser<event_handler> parser(options);
  boost::system::error_code failure;
  const auto consumed = parser.write_some(false, text.data(), text.size(), failure);
  const bool whole = !failure && consumed == text.size();
  if (whole && (first == simdjson::NUMBER_ERROR || first == simdjson::DEPTH_ERROR)) return {};
  if (whole || first == simdjson::EMPTY) return invalid("{}", words_for(first));
  if (failure == boost::json::error::too_deep)
    return invalid("nested deeper than {} levels at byte {}", k_json_depth_max, consumed);
  if (failure == boost::json::error::exponent_overflow)
    return invalid("exponent above 2147483647 at byte {}", consumed);
  return explain_json_fault(text, consumed, first);
}

}  // namespace

struct json_checker::buffers {
  simdjson::dom::parser parser;
  std::string padded;
};

json_checker::json_checker() : buffers_(std::make_unique<buffers>()) {}
json_checker::~json_checker() = default;

status json_checker::check(std::string_view text, std::size_t readable_bytes) {
  if (text.starts_with("\xEF\xBB\xBF")) {
    return error{errc::invalid_argument, "unexpected byte order mark"};
  }
  // simdjson allocates 14 times the size of the text, and the slow parser nothing.
  constexpr std::size_t k_fast_bytes_max = std::size_t{2} << 20U;
  if (text.size() > k_fast_bytes_max) {
    const bool is_text = simdjson::validate_utf8(text.data(), text.size());
    return check_slowly(text, is_text ? simdjson::DEPTH_ERROR : simdjson::UTF8_ERROR);
  }
  const char* data = text.data();
  if (readable_bytes < text.size() + k_json_padding_bytes) {
    buffers_->padded.reserve(text.size() + k_json_padding_bytes);
    buffers_->padded.assign(text);
    buffers_->padded.append(k_json_padding_bytes, ' ');
    data = buffers_->padded.data();
  }
  // At the maximum depth simdjson accepts only empty arrays and objects; check_slowly() then
  // decides.
  if (buffers_->parser.max_depth() != k_json_depth_max) {
    if (buffers_->parser.allocate(k_kept_text_bytes, k_json_depth_max) != simdjson::SUCCESS) {
      return error{errc::overloaded, "out of memory"};
    }
  }
  simdjson::dom::element root;
  const auto code = buffers_->parser.parse(data, text.size(), false).get(root);
  status outcome;
  if (code == simdjson::MEMALLOC) {
    outcome = error{errc::overloaded, "out of memory"};
  } else if (code != simdjson::SUCCESS) {
    outcome = check_slowly(text, code);
  }
  if (text.size() > k_kept_text_bytes) *buffers_ = buffers();
  return outcome;
}

json_checker& thread_json_checker() {
  thread_local json_checker checker;
  return checker;
}

std::string_view trim_json_end(std::string_view text) {
  while (!text.empty() && is_json_space(text.back()))
    text.remove_suffix(1);
  return text;
}

std::string_view trim_json(std::string_view text) {
  while (!text.empty() && is_json_space(text.front()))
    text.remove_prefix(1);
  return trim_json_end(text);
}

bool may_be_json(std::string_view text) {
  text = trim_json(text);
  if (text.empty()) return false;
  if (text.front() == '{') return text.back() == '}';
  if (text.front() == '[') return text.back() == ']';
  if (text.front() == '"') return text.back() == '"';
  return text == "true" || text == "false" || text == "null" ||
         text.find_first_not_of("0123456789+-.eE") == std::string_view::npos;
}

std::string_view take_json_element(std::string_view& rest) {
  std::size_t end = 0;
  for (std::int64_t depth = 0; end < rest.size() && (depth > 0 || rest[end] != ','); ++end) {
    if (rest[end] == '[' || rest[end] == '{') ++depth;
    if (rest[end] == ']' || rest[end] == '}') --depth;
    if (rest[end] != '"') continue;
    for (++end; end < rest.size() && rest[end] != '"'; ++end) {
      if (rest[end] == '\\') ++end;
    }
  }
  const std::string_view element = trim_json(rest.substr(0, end));
  rest.remove_prefix(std::min(end + 1, rest.size()));
  return element;
}

}  // namespace cairn::net
