#include "apps/logging/log_format.hpp"

#include "storage/base/text.hpp"
#include "storage/base/utf8.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <iterator>
#include <utility>
#include <vector>

namespace cairn::apps {

namespace {

/// Escapes control characters as JSON does, and with `quotes` also `"` and `\`.
void append_escaped(std::string& out, std::string_view text, bool quotes) {
  for (std::size_t i = 0; i < text.size();) {
    const auto c = static_cast<unsigned char>(text[i]);
    const auto length = utf8_sequence_bytes(text.substr(i));
    if (length == 0) {
      out += "\\ufffd";
      ++i;
    } else if (quotes && (c == '"' || c == '\\')) {
      out += '\\';
      out += text[i++];
    } else if (controls_terminal(text.substr(i, length))) {
      fmt::format_to(std::back_inserter(out), "\\u{:04x}", code_point_of(text.substr(i, length)));
      i += length;
    } else {
      out += text.substr(i, length);
      i += length;
    }
  }
}

/// True if `text` needs no quotes in key=value.
bool is_word(std::string_view text) {
  return !text.empty() && std::all_of(text.begin(), text.end(), [](char c) {
    return c > ' ' && c < 0x7f && c != '"' && c != '\\' && c != '=';
  });
}

template <class Enum>
std::string names_of(std::size_t count) {
  std::string out;
  for (std::size_t i = 0; i < count; ++i) {
    if (i > 0) out += i + 1 == count ? " or " : ", ";
    out += to_string(static_cast<Enum>(i));
  }
  return out;
}

error bad_level(std::string_view word, const std::string& expected) {
  return {errc::invalid_argument, fmt::format("'{}': expected {}", word, expected)};
}

}  // namespace

std::string json_quoted(std::string_view text) {
  std::string out = "\"";
  append_escaped(out, text, true);
  return out + "\"";
}

std::string text_line(const log_record& line, std::string_view node_id, unix_ms time_ms) {
  std::string out = fmt::format("{} {} {} {}: ", utc_text(time_ms), to_string(line.level), node_id,
                                to_string(line.component));
  append_escaped(out, line.message, false);
  for (const auto& field : line.fields) {
    out += ' ';
    out += field.key;
    out += '=';
    out += is_word(field.value) ? field.value : json_quoted(field.value);
  }
  return out;
}

std::string json_line(const log_record& line, std::string_view node_id, unix_ms time_ms) {
  std::string out =
      fmt::format(R"({{"time":"{}","level":"{}","node":{},"component":"{}","message":{})",
                  utc_text(time_ms), to_string(line.level), json_quoted(node_id),
                  to_string(line.component), json_quoted(line.message));
  for (const auto& field : line.fields) {
    out +=
        fmt::format(",\"{}\":{}", field.key, field.bare ? field.value : json_quoted(field.value));
  }
  return out + "}";
}

std::string formatted(log_format format, const log_record& line, std::string_view node_id,
                      unix_ms time_ms) {
  return format == log_format::json ? json_line(line, node_id, time_ms)
                                    : text_line(line, node_id, time_ms);
}

std::string component_names() {
  return names_of<log_component>(k_log_components);
}
std::string level_names() {
  return names_of<log_level>(k_log_levels);
}

result<log_levels> parse_log_levels(std::string_view text) {
  log_level all = log_level::info;
  bool has_all = false;
  std::vector<std::pair<log_component, log_level>> single;
  for (std::size_t begin = 0; begin <= text.size();) {
    const auto end = std::min(text.find(',', begin), text.size());
    const auto word = text.substr(begin, end - begin);
    begin = end + 1;
    const auto equals = word.find('=');
    const auto name = equals == std::string_view::npos ? word : word.substr(equals + 1);
    const auto level = log_level_of(name);
    if (!level) return bad_level(name, level_names());
    if (equals == std::string_view::npos) {
      if (std::exchange(has_all, true)) {
        return error{errc::invalid_argument,
                     fmt::format("'{}': only one level for all components is allowed", word)};
      }
      all = *level;
      continue;
    }
    const auto component = log_component_of(word.substr(0, equals));
    if (!component) return bad_level(word.substr(0, equals), component_names());
    single.emplace_back(*component, *level);
  }
  log_levels out;
  out.fill(all);
  for (const auto& [component, level] : single)
    out.at(static_cast<std::size_t>(component)) = level;
  return out;
}

}  // namespace cairn::apps
