#include "net/http/request_fields.hpp"

#include "net/http/query.hpp"
#include "net/text/scan.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <array>
#include <fmt/format.h>

namespace cairn::net {

namespace {

/// Checks `host[:port]` loosely: no spaces, separators or escapes.
bool is_host(std::string_view host) {
  return std::all_of(host.begin(), host.end(), [](char c) {
    return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') ||
           std::string_view(".-_~:[]%!$&'()*+;=").contains(c);
  });
}

/// Calls `use` for each element of a list of tokens, except for empty ones (RFC 9110, 5.6.1).
void for_each_token(std::string_view list, const auto& use) {
  while (!list.empty()) {
    if (const auto token = trimmed(take_until(list, ",")); !token.empty()) use(token);
  }
}

bool is_write_condition(std::string_view name) {
  return iequals(name, "If-Match") || iequals(name, "If-None-Match") ||
         iequals(name, "If-Unmodified-Since");
}

/// The header of an append that `name` is a usual misspelling of. Empty: none.
std::string_view meant_by(std::string_view name) {
  if (iequals(name.substr(0, 2), "X-")) name.remove_prefix(2);
  if (iequals(name, "Expected-Offset") || iequals(name, "Cairn_Expected_Offset"))
    return "Cairn-Expected-Offset";
  if (iequals(name, "Expected-Stream-Id") || iequals(name, "Cairn_Expected_Stream_Id"))
    return "Cairn-Expected-Stream-Id";
  if (iequals(name, "Retry-Conflicts") || iequals(name, "Cairn-Retry-Conflicts"))
    return "Cairn-Retry-Conflicts";
  for (const std::string_view start : {"Cairn-Expect", "Cairn-Header-", "Cairn-Producer-"}) {
    if (iequals(name.substr(0, start.size()), start)) return name;
  }
  return iequals(name, "Cairn-Key") || iequals(name, "Idempotency-Key") ? name : "";
}

class field_reader {
public:
  field_reader(request_head& head, std::string& accept_memory)
      : head_(head), accept_memory_(accept_memory) {}

  [[nodiscard]] std::optional<problem> take(const header_field& field);
  /// Checks that need all fields.
  [[nodiscard]] std::optional<problem> finish();

private:
  struct single_field {
    std::string_view name;
    std::optional<std::string_view>* value;
    bool may_repeat = false;  ///< with the same value, as when a user and a library both set it
  };

  void take_accept(std::string_view value);
  void take_connection(std::string_view options);
  void take_codings(std::string_view codings);
  void take_expectations(std::string_view expectations);
  [[nodiscard]] std::optional<problem> check_length();

  request_head& head_;
  std::string& accept_memory_;
  std::optional<std::string_view> host_;
  std::optional<std::string_view> length_;
  std::optional<std::string_view> encoding_;
  bool expects_continue_ = false;
  bool expects_other_ = false;
  bool asks_to_close_ = false;
  bool asks_to_keep_ = false;
  /// Fields that may occur only once.
  const std::array<single_field, 7> single_fields_{{
      {"Host", &host_},
      {"Content-Type", &head_.content_type, true},
      {"Content-Length", &length_},
      {"Transfer-Encoding", &encoding_},
      {"Authorization", &head_.authorization},
      {"Last-Event-ID", &head_.last_event_id, true},
      {"Cairn-Cluster", &head_.cluster_id},
  }};
};

std::optional<problem> field_reader::take(const header_field& field) {
  for (const single_field& single : single_fields_) {
    if (!iequals(single.name, field.name)) continue;
    if (*single.value && !(single.may_repeat && *single.value == field.value)) {
      return bad_framing(fmt::format("duplicate header {}", single.name));
    }
    *single.value = field.value;
    return std::nullopt;
  }
  if (iequals(field.name, "Accept")) {
    take_accept(field.value);
  } else if (iequals(field.name, "Connection")) {
    take_connection(field.value);
  } else if (iequals(field.name, "Content-Encoding")) {
    take_codings(field.value);
  } else if (iequals(field.name, "Expect")) {
    take_expectations(field.value);
  } else if (iequals(field.name, "traceparent")) {
    // Two are as invalid as a malformed one, which only starts a new trace.
    head_.traceparent = head_.traceparent ? std::string_view() : field.value;
  } else if (is_write_condition(field.name)) {
    head_.conditions.push_back(field);
  } else if (iequals(field.name, "Idempotency-Key") ||
             (field.name.size() > 6 && iequals(field.name.substr(0, 6), "Cairn-"))) {
    head_.cairn_fields.push_back(field);
  } else if (const std::string_view meant = meant_by(field.name); !meant.empty()) {
    // Ignoring it would drop a condition or a key. The right spelling wins.
    if (!head_.has_field(meant)) head_.cairn_fields.push_back({meant, field.value});
  }
  return std::nullopt;
}

void field_reader::take_accept(std::string_view value) {
  if (head_.accept.empty()) {
    head_.accept = value;
    return;
  }
  accept_memory_.assign(head_.accept).append(",").append(value);
  head_.accept = accept_memory_;
}

// Beast has checked the list. Its keep_alive() would also obey Proxy-Connection and trailers.
void field_reader::take_connection(std::string_view options) {
  for_each_token(options, [this](std::string_view option) {
    asks_to_close_ |= iequals(option, "close");
    asks_to_keep_ |= iequals(option, "keep-alive");
  });
}

void field_reader::take_codings(std::string_view codings) {
  for_each_token(codings, [this](std::string_view coding) {
    if (iequals(coding, "identity")) return;
    head_.has_more_codings = !head_.coding.empty();
    if (head_.coding.empty()) head_.coding = coding;
  });
}

void field_reader::take_expectations(std::string_view expectations) {
  for_each_token(expectations, [this](std::string_view one) {
    (iequals(one, "100-continue") ? expects_continue_ : expects_other_) = true;
  });
}

std::optional<problem> field_reader::check_length() {
  if (length_ && encoding_) {
    return bad_framing("Content-Length and Transfer-Encoding are both given");
  }
  if (length_ && !parse_exact_u64(*length_)) return bad_framing("invalid Content-Length");
  if (!encoding_) return std::nullopt;
  if (head_.minor_version == 0) {
    return bad_framing("Transfer-Encoding is not allowed in HTTP/1.0");
  }
  if (!iequals(*encoding_, "chunked")) {
    return make_problem(501, "unsupported", "unsupported Transfer-Encoding: use 'chunked'")
        .closing();
  }
  return std::nullopt;
}

std::optional<problem> field_reader::finish() {
  const bool http_11 = head_.minor_version == 1;
  if (!host_ && http_11) return bad_framing("missing Host header");
  if (host_ && !is_host(*host_)) return bad_framing("malformed Host header");
  if (auto wrong = check_length()) return wrong;
  if (http_11) {  // RFC 9110, 10.1.1: ignored from HTTP/1.0
    if (expects_other_) {
      return make_problem(417, "expectation-failed",
                          "unsupported Expect header: use '100-continue'")
          .closing();
    }
    head_.expects_continue = expects_continue_ && head_.has_body();
  }
  head_.keep_alive = !asks_to_close_ && (http_11 || asks_to_keep_);
  return std::nullopt;
}

}  // namespace

std::optional<problem> read_fields(request_head& head, std::string& accept_memory) {
  field_reader fields(head, accept_memory);
  for (const header_field& field : head.fields) {
    if (auto wrong = fields.take(field)) return wrong;
  }
  return fields.finish();
}

}  // namespace cairn::net
