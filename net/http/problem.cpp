#include "net/http/problem.hpp"

#include "net/http/status.hpp"
#include "net/text/json_out.hpp"

#include <fmt/format.h>

namespace cairn::net {

problem::problem(const failure& what)
    : status(what.token == token_fault::too_long ? 431 : status_of(what.code)),
      code(to_string(what.code)),
      detail(what.detail),
      may_be_stored(what.may_be_stored()) {
  what.for_each_fact([this](std::string_view name, const auto& value) {
    *this = std::move(*this).with_fact(name, value);
  });
  if (what.retry_ms() != 0)  // in whole seconds; the body has the exact value
    header_lines = fmt::format("Retry-After: {}\r\n", (what.retry_ms() + 999) / 1000);
  if (what.code == errc::unauthenticated) {
    header_lines =
        fmt::format("WWW-Authenticate: Bearer realm=\"cairn\"{}\r\n",
                    what.token == token_fault::invalid ? ", error=\"invalid_token\"" : "");
  }
}

problem problem::with_fact(std::string_view name, std::uint64_t value) && {
  append_json_key(facts, name);
  append_number(facts, value);
  return std::move(*this);
}

problem problem::with_fact(std::string_view name, std::string_view value) && {
  append_json_key(facts, name);
  append_json_string(facts, value);
  return std::move(*this);
}

problem problem::with_header(std::string_view name, std::string_view value) && {
  header_lines.append(name).append(": ").append(value).append("\r\n");
  return std::move(*this);
}

problem problem::closing() && {
  close = true;
  return std::move(*this);
}

problem make_problem(int status, std::string_view code, std::string detail) {
  problem made;
  made.status = status;
  made.code = code;
  made.detail = std::move(detail);
  return made;
}

problem bad_framing(std::string detail) {
  return make_problem(400, "bad-request", std::move(detail)).closing();
}

int status_of(errc code) {
  switch (code) {
    case errc::none:
      return 200;
    case errc::invalid_argument:
      return 400;
    case errc::unauthenticated:
      return 401;
    case errc::forbidden:
      return 403;
    case errc::timeout:
      return 408;
    case errc::too_large:
      return 413;
    case errc::not_found:
    case errc::subscription_not_found:
      return 404;
    case errc::already_exists:
    case errc::too_many_streams:
    case errc::quota_exceeded:
    case errc::limit_reached:
    case errc::subscription_pushes:
    case errc::lease_lost:
    case errc::stream_closed:
    case errc::content_type_mismatch:
    case errc::stream_seq_conflict:
      return 409;
    case errc::offset_not_written:
      return 404;
    case errc::offset_trimmed:
    case errc::offset_removed:
    case errc::stream_deleted:
    case errc::rolled_back:
      return 410;
    case errc::expected_offset_missed:
      return 412;
    case errc::unsupported:
      return 501;
    case errc::overloaded:
      return 429;
    case errc::unavailable:
    case errc::disk_full:
    case errc::would_block:
    case errc::locked:
      return 503;
    case errc::outcome_unknown:
      return 504;
    case errc::key_reused:
      return 422;
    case errc::sequence_gap:
    case errc::producer_fenced:
    case errc::sequence_too_old:
    case errc::transaction_not_open:
    case errc::transaction_unknown:
      return 409;
    case errc::corruption:
    case errc::io_error:
    case errc::internal:
      return 500;
  }
  return 500;
}

std::string to_json(const problem& what, write_outcome outcome, std::string_view trace_id) {
  std::string out = "{\"type\":";
  append_json_string(out, "urn:cairn:problem:" + what.code);
  append_json_key(out, "title");
  append_json_string(out, reason_of(what.status));
  append_json_key(out, "status");
  append_number(out, static_cast<std::uint64_t>(what.status));
  append_json_key(out, "detail");
  append_json_string(out, what.detail);
  append_json_key(out, "code");
  append_json_string(out, what.code);
  out += what.facts;
  if (outcome != write_outcome::not_a_write) {
    append_json_key(out, "outcome");
    append_json_string(out, outcome == write_outcome::unknown ? "unknown" : "rejected");
  }
  if (!trace_id.empty()) {
    append_json_key(out, "request_id");
    append_json_string(out, trace_id);
  }
  out += "}\n";
  return out;
}

}  // namespace cairn::net
