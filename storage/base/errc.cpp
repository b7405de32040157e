#include "storage/base/errc.hpp"

namespace cairn {

std::string_view to_string(errc code) {
  // clang-format off
  switch (code) {
    case errc::none: return "none";
    case errc::invalid_argument: return "invalid-argument";
    case errc::too_large: return "too-large";
    case errc::not_found: return "not-found";
    case errc::already_exists: return "already-exists";
    case errc::offset_not_written: return "offset-not-written";
    case errc::offset_trimmed: return "offset-trimmed";
    case errc::offset_removed: return "offset-removed";
    case errc::expected_offset_missed: return "expected-offset-missed";
    case errc::unsupported: return "unsupported";
    case errc::stream_closed: return "stream-closed";
    case errc::content_type_mismatch: return "content-type-mismatch";
    case errc::stream_seq_conflict: return "stream-seq-conflict";
    case errc::stream_deleted: return "stream-deleted";
    case errc::rolled_back: return "rolled-back";
    case errc::subscription_not_found: return "subscription-not-found";
    case errc::subscription_pushes: return "subscription-pushes";
    case errc::lease_lost: return "lease-lost";
    case errc::too_many_streams: return "too-many-streams";
    case errc::quota_exceeded: return "quota-exceeded";
    case errc::limit_reached: return "limit-reached";
    case errc::overloaded: return "overloaded";
    case errc::unavailable: return "unavailable";
    case errc::disk_full: return "disk-full";
    case errc::would_block: return "would-block";
    case errc::locked: return "locked";
    case errc::outcome_unknown: return "outcome-unknown";
    case errc::key_reused: return "key-reused";
    case errc::sequence_gap: return "sequence-gap";
    case errc::producer_fenced: return "producer-fenced";
    case errc::sequence_too_old: return "sequence-too-old";
    case errc::transaction_not_open: return "transaction-not-open";
    case errc::transaction_unknown: return "transaction-unknown";
    case errc::unauthenticated: return "unauthenticated";
    case errc::forbidden: return "forbidden";
    case errc::timeout: return "timeout";
    case errc::corruption: return "corruption";
    case errc::io_error: return "io-error";
    case errc::internal: return "internal";
  }
  // clang-format on
  return "internal";
}

errc errc_of(std::uint32_t number) {
  const auto code = static_cast<errc>(number);
  return number > UINT8_MAX || to_string(code) == to_string(errc::internal) ? errc::internal : code;
}

}  // namespace cairn
