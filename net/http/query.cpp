#include "net/http/query.hpp"

#include "net/http/hints.hpp"
#include "net/http/target.hpp"
#include "net/text/scan.hpp"
#include "net/text/spelling.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>

namespace cairn::net {
namespace {

std::string advice_for_parameter(std::string_view name, std::span<const std::string_view> known) {
  if (const auto hint = hint_for_parameter(name, known); !hint.empty()) return std::string(hint);
  std::vector<std::string> names(known.begin(), known.end());
  std::ranges::sort(names);
  names.erase(std::unique(names.begin(), names.end()), names.end());
  if (names.empty()) return "this request takes none";
  const std::string meant = nearest_name(name, names);
  if (!meant.empty()) return fmt::format("did you mean {}?", meant);
  return fmt::format("expected {}; see /openapi.json", fmt::join(names, ", "));
}

}  // namespace

std::optional<problem> query_reader::parse(std::string_view query) {
  count_ = known_count_ = 0;
  decoded_.clear();
  conditions_.clear();
  // Views point into `decoded_`, so it must not reallocate. Decoding never makes text longer.
  if (query.find('%') != std::string_view::npos) decoded_.reserve(query.size());
  const auto decode = [&](std::string_view text) -> std::optional<std::string_view> {
    if (text.find('%') == std::string_view::npos) return text;
    const std::size_t first = decoded_.size();
    if (!percent_decode(text, decoded_)) return std::nullopt;
    const std::string_view plain = std::string_view(decoded_).substr(first);
    if (!is_utf8(plain) || plain.find('\0') != std::string_view::npos) return std::nullopt;
    return plain;
  };
  while (!query.empty()) {
    const std::string_view pair = take_until(query, "&");
    if (pair.empty()) continue;
    const auto equals = std::min(pair.find('='), pair.size());
    const auto name = decode(pair.substr(0, equals));
    const std::string_view encoded = pair.substr(std::min(equals + 1, pair.size()));
    if (name == "where") {
      if (auto wrong = add_condition(std::string(encoded))) return wrong;
      continue;
    }
    const auto value = decode(encoded);
    if (!name || !value) {
      return bad_argument(fmt::format("query parameter '{}': expected percent-encoded UTF-8",
                                      pair.substr(0, equals)));
    }
    if (count_ == k_parameters_max) {
      return bad_argument(fmt::format("more than {} query parameters", k_parameters_max));
    }
    for (std::size_t i = 0; i < count_; ++i) {
      if (parameters_[i].name == *name) {
        return bad_argument(fmt::format("duplicate query parameter '{}'", *name));
      }
    }
    parameters_[count_++] = {*name, *value, false};
  }
  return std::nullopt;
}

std::optional<problem> query_reader::add_condition(std::string encoded) {
  std::ranges::replace(encoded, '+', ' ');
  std::string& plain = conditions_.emplace_back();
  if (percent_decode(encoded, plain) && is_utf8(plain)) return std::nullopt;
  return bad_argument(
      fmt::format("where[{}]: expected percent-encoded UTF-8", conditions_.size() - 1));
}

void query_reader::accept_number_as(std::string_view name, std::string_view other) {
  const auto given = std::span(parameters_).first(count_);
  const auto found = std::ranges::find(given, other, &parameter::name);
  if (found != given.end() && parse_exact_u64(found->value) &&
      std::ranges::count(given, name, &parameter::name) == 0)
    found->name = name;
}

std::optional<std::string_view> query_reader::take(std::string_view name) {
  if (known_count_ < known_.size()) known_[known_count_++] = name;
  for (std::size_t i = 0; i < count_; ++i) {
    if (parameters_[i].name != name) continue;
    parameters_[i].taken = true;
    return parameters_[i].value;
  }
  return std::nullopt;
}

std::vector<std::string> query_reader::take_conditions() {
  if (known_count_ < known_.size()) known_[known_count_++] = "where";
  return std::exchange(conditions_, {});
}

bool query_reader::has_unsupported(std::string_view name) {
  const bool is_given = take(name).has_value();
  known_count_ -= std::ranges::remove(std::span(known_).first(known_count_), name).size();
  return is_given;
}

std::optional<problem> query_reader::take_number(std::string_view name, std::uint64_t low,
                                                 std::uint64_t high, std::uint64_t& out) {
  const auto text = take(name);
  if (!text) return std::nullopt;
  const auto value = parse_exact_u64(*text);
  if (!value || *value < low || *value > high) {
    return bad_argument(
        fmt::format("query parameter '{}' is '{}': expected an integer from {} to {}{}", name,
                    *text, low, high, name.ends_with("_ms") ? ", in milliseconds" : ""));
  }
  out = *value;
  return std::nullopt;
}

std::optional<problem> query_reader::refuse_unknown() const {
  if (!conditions_.empty()) {
    return bad_argument(
        "query parameter 'where' is only for GET /v1/streams/{stream}/records and /v1/log/records");
  }
  for (std::size_t i = 0; i < count_; ++i) {
    if (!parameters_[i].taken) {
      const std::string_view name = parameters_[i].name;
      return bad_argument(
          fmt::format("unknown query parameter '{}': {}", name,
                      advice_for_parameter(name, std::span(known_).first(known_count_))));
    }
  }
  return std::nullopt;
}

}  // namespace cairn::net
