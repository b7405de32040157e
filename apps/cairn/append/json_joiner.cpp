#include "apps/cairn/append/json_joiner.hpp"

#include "storage/base/check.hpp"

#include <algorithm>
#include <utility>

namespace cairn::cli {

namespace {

// The size of the token at the start of `text`; 0: there is none.
std::size_t json_token_bytes(std::string_view text) {
  const char first = text.front();
  if (std::string_view("{}[]:,").contains(first)) return 1;
  if (first == '"') {
    for (std::size_t i = 1; i < text.size(); i += text[i] == '\\' ? 2U : 1U) {
      if (text[i] == '"') return i + 1;
    }
    return 0;
  }
  if (first == '-' || (first >= '0' && first <= '9'))
    return std::min(text.find_first_not_of("0123456789+-.eE"), text.size());
  for (const std::string_view word : {"true", "false", "null"}) {
    if (text.starts_with(word)) return word.size();
  }
  return 0;
}

}  // namespace

json_joiner::state json_joiner::add(std::string_view line) {
  if (!std::exchange(is_open_, false)) {
    text_.clear();
    closers_.clear();
    expected_ = expected::value;
  }
  while (true) {
    line.remove_prefix(std::min(line.find_first_not_of(" \t\r"), line.size()));
    if (line.empty()) break;
    const char first = line.front();
    if (expected_ == expected::nothing && (first == '{' || first == '[')) return state::followed;
    const std::size_t size = json_token_bytes(line);
    if (size == 0 || !accept(first)) {
      unexpected_ = line;
      return state::broken;
    }
    text_ += line.substr(0, size);
    line.remove_prefix(size);
  }
  is_open_ = expected_ != expected::nothing;
  return is_open_ ? state::open : state::complete;
}

// Takes the token that starts with `first`, if the grammar allows it here.
bool json_joiner::accept(char first) {
  if (first == '}' || first == ']') {
    if (!closers_.ends_with(first)) return false;
    const bool is_empty = text_.ends_with('{') || text_.ends_with('[');
    if (expected_ != expected::comma && !is_empty) return false;
    closers_.pop_back();
    end_value();
    return true;
  }
  switch (expected_) {
    case expected::key:
      expected_ = expected::colon;
      return first == '"';
    case expected::colon:
      expected_ = expected::value;
      return first == ':';
    case expected::comma:
      CAIRN_CHECK(!closers_.empty(), "a comma outside of any object or array");
      expected_ = closers_.back() == '}' ? expected::key : expected::value;
      return first == ',';
    case expected::value:
      if (first == '{' || first == '[') {
        closers_ += first == '{' ? '}' : ']';
        expected_ = first == '{' ? expected::key : expected::value;
      } else {
        end_value();
      }
      return first != ':' && first != ',';
    case expected::nothing:
      break;
  }
  return false;
}

void json_joiner::end_value() {
  expected_ = closers_.empty() ? expected::nothing : expected::comma;
}

}  // namespace cairn::cli
