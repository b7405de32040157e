#include "net/grpc/wire.hpp"

#include "net/text/base64.hpp"
#include "net/text/scan.hpp"
#include "storage/base/text.hpp"
#include "storage/base/varint.hpp"

#include <array>
#include <fmt/format.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

namespace cairn::net::rpc {

namespace {

constexpr unsigned k_has_length = 2;  // Protobuf's wire type

/// A message with two strings: a map entry, an Any, a LocalizedMessage, the start of an ErrorInfo.
std::string pair_of(std::string_view first, std::string_view second) {
  std::string out;
  put_bytes(out, 1, first);
  put_bytes(out, 2, second);
  return out;
}

/// google.rpc.ErrorInfo.
std::string error_info(std::string_view reason, const failure& what, std::string_view outcome) {
  std::string info = pair_of(reason, "cairn");
  if (!outcome.empty()) put_bytes(info, 3, pair_of("outcome", outcome));
  what.for_each_fact([&](std::string_view name, const auto& value) {
    put_bytes(info, 3, pair_of(name, fmt::to_string(value)));
  });
  return info;
}

}  // namespace

void put_prefix(std::string& out, std::size_t message_bytes) {
  out += '\0';
  for (const unsigned shift : {24U, 16U, 8U, 0U})
    out += static_cast<char>(message_bytes >> shift);
}

std::size_t announced_bytes(std::string_view input) {
  std::size_t bytes = 0;
  for (const char c : input.substr(1, 4))
    bytes = bytes << 8U | static_cast<unsigned char>(c);
  return bytes;
}

void put_number(std::string& out, unsigned number, std::uint64_t value) {
  put_numbers(out, number << 3U, value);
}

void put_bytes(std::string& out, unsigned number, std::string_view value) {
  put_numbers(out, number << 3U | k_has_length, value.size());
  out += value;
}

bool take_field(std::string_view& rest, wire_field& field) {
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const std::uint8_t*>(rest.data()),
                                            static_cast<int>(rest.size()));
  const auto position = [&] { return static_cast<std::size_t>(in.CurrentPosition()); };
  const std::uint32_t tag = in.ReadTag();
  field.first.reset();
  if (tag == (1U << 3U | k_has_length)) {
    int size = 0;
    if (!in.ReadVarintSizeAsInt(&size)) return false;
    field.first = rest.substr(position(), static_cast<std::size_t>(size));
    if (!in.Skip(size)) return false;
  } else if (!google::protobuf::internal::WireFormatLite::SkipField(&in, tag)) {
    return false;
  }
  field.whole = rest.substr(0, position());
  rest.remove_prefix(position());
  return true;
}

std::optional<std::chrono::nanoseconds> parse_timeout(std::string_view text) {
  constexpr std::string_view k_units = "numSMH";
  constexpr std::array<std::uint64_t, 6> k_unit_ns{
      1, 1'000, 1'000'000, 1'000'000'000, 60'000'000'000, 3'600'000'000'000};
  constexpr std::uint64_t k_ten_years_ns = k_unit_ns.back() * 24 * 3'650;
  if (text.size() < 2) return std::nullopt;
  const auto unit = k_units.find(text.back());
  while (text.size() > 2 && text.front() == '0')
    text.remove_prefix(1);
  const auto count = parse_exact_u64(text.substr(0, text.size() - 1));
  if (!count || unit == std::string_view::npos) return std::nullopt;
  return std::chrono::nanoseconds(std::min(*count, k_ten_years_ns / k_unit_ns[unit]) *
                                  k_unit_ns[unit]);
}

status_code code_of(errc code) {
  using enum errc;
  switch (code) {
    case invalid_argument:
      return status_code::invalid_argument;
    case unauthenticated:
      return status_code::unauthenticated;
    case forbidden:
      return status_code::permission_denied;
    case not_found:
    case subscription_not_found:
      return status_code::not_found;
    case already_exists:
      return status_code::already_exists;
    case timeout:
    case outcome_unknown:
      return status_code::deadline_exceeded;
    case offset_not_written:
    case offset_trimmed:
    case offset_removed:
    case stream_deleted:
    case rolled_back:
      return status_code::out_of_range;
    case expected_offset_missed:
    case lease_lost:
      return status_code::aborted;
    case too_large:
    case overloaded:
      return status_code::resource_exhausted;
    case too_many_streams:
    case quota_exceeded:
    case limit_reached:
    case subscription_pushes:
    case stream_closed:
    case content_type_mismatch:
    case stream_seq_conflict:
    case key_reused:
    case sequence_gap:
    case producer_fenced:
    case sequence_too_old:
    case transaction_not_open:
    case transaction_unknown:
      return status_code::failed_precondition;
    case unsupported:
      return status_code::unimplemented;
    case unavailable:
    case disk_full:
    case would_block:
    case locked:
      return status_code::unavailable;
    case corruption:
      return status_code::data_loss;
    case none:
    case io_error:
    case internal:
      break;
  }
  return status_code::internal;
}

metadata trailers_of(status_code code, std::string_view reason, const failure& what,
                     write_outcome outcome) {
  // Truncated, because it is sent three times and clients accept only 8 KiB of metadata.
  const std::string detail = clean_text(what.detail, 700);
  const std::string_view said = outcome == write_outcome::not_a_write ? ""
                                : outcome == write_outcome::unknown   ? "unknown"
                                                                      : "rejected";
  std::string details;  // google.rpc.Status
  put_number(details, 1, static_cast<unsigned>(code));
  put_bytes(details, 2, detail);
  put_bytes(details, 3,
            pair_of("type.googleapis.com/google.rpc.LocalizedMessage", pair_of("en-US", detail)));
  put_bytes(details, 3,
            pair_of("type.googleapis.com/google.rpc.ErrorInfo", error_info(reason, what, said)));
  std::string encoded;
  append_base64(encoded, as_byte_span(details));
  encoded.erase(encoded.find_last_not_of('=') + 1);
  std::string message;
  for (const char c : trimmed(detail)) {
    message += c;
    if (c == '%') message += "25";
  }
  metadata out{{"grpc-status", fmt::to_string(static_cast<unsigned>(code))},
               {"grpc-message", std::move(message)},
               {"grpc-status-details-bin", std::move(encoded)},
               {"cairn-code", std::string(reason)}};
  if (!said.empty()) out.emplace_back("cairn-outcome", said);
  return out;
}

}  // namespace cairn::net::rpc
