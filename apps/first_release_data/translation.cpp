#include "apps/first_release_data/translation.hpp"

#include "actors/raft/configuration.hpp"
#include "actors/state/stream_state.hpp"
#include "proto/cluster_context.hpp"
#include "proto/first_release_append.hpp"

#include <fmt/format.h>

namespace cairn::first_release {
namespace {

// The rows are those of cluster version 2 (docs/internals/formats/streams.md), which every release
// loads.
constexpr std::uint64_t k_default_stream_id = 1;
constexpr std::size_t k_receipts_per_row = 64;
constexpr unix_ms k_key_age_ms = 86'400'000;

void put_receipt(std::string& to, const old_receipt& r) {
  std::string name;
  put_fixed(name, r.identity.hash);
  put_numbers(name, 0);
  name += k_default_stream;
  put_fixed(to, checksum128(as_byte_span(name)));
  put_fixed(to, r.body_hash);
  put_numbers(to, k_default_stream_id, r.offset.value(), r.offset.value(), r.timestamp_ms,
              r.term.value(), r.index.value());
}

std::vector<old_receipt> receipts_up_to(log_index last, std::vector<old_receipt> receipts) {
  std::erase_if(receipts, [last](const old_receipt& r) { return r.index > last; });
  return receipts;
}

void add_identities(actors::state_rows& rows, const old_sessions& sessions,
                    const storage::log_start& start) {
  const log_index last = start.index;
  std::vector<old_receipt> keys = receipts_up_to(last, sessions.keys);
  // A node that applies the removed entries forgets these on its way.
  std::erase_if(keys, [&start](const old_receipt& r) {
    return r.timestamp_ms + k_key_age_ms <= start.last_timestamp_ms;
  });
  std::string value;
  put_numbers(value, 0, keys.size(), sessions.producers.size());
  rows.add(actors::row_kind::identities, 0, value);
  for (std::size_t first = 0; first < keys.size(); first += k_receipts_per_row) {
    value.clear();
    put_numbers(value, first);
    for (std::size_t i = first; i < std::min(keys.size(), first + k_receipts_per_row); ++i)
      put_receipt(value, keys[i]);
    rows.add(actors::row_kind::keys, first / k_receipts_per_row, value);
  }
  std::uint64_t row = 0;
  for (const auto& producer : sessions.producers) {
    const std::vector<old_receipt> receipts = receipts_up_to(last, producer);
    if (receipts.empty()) continue;
    value.clear();
    put_numbers(value, receipts.back().identity.epoch, receipts.back().identity.seq);
    for (const old_receipt& r : receipts) {
      put_numbers(value, 1);
      put_receipt(value, r);
    }
    rows.add(actors::row_kind::producer, ++row, value);
  }
}

result<shared_bytes> translate_payload(const raft::entry& old) {
  error malformed{errc::corruption, "it is malformed"};
  if (old.kind != raft::entry_kind::data) {
    if (old.record_count != 0 || old.kind == raft::entry_kind::control) return malformed;
    if (old.kind == raft::entry_kind::config) return translate_config(old.payload);
    return shared_bytes();
  }
  const auto appends = parse_appends(old.payload.span(), old.record_count);
  if (!appends) return malformed;
  std::string payload;
  for (const proto::command& append : *appends)
    proto::put_first_release_append(payload, append);
  return shared_bytes::from(std::move(payload));
}

}  // namespace

result<shared_bytes> translate_config(const shared_bytes& payload) {
  auto config = raft::decode_configuration(payload);
  if (!config) return error{errc::corruption, config.error().detail};
  auto context = proto::decode_cluster_context(config->context.span());
  if (!context) return error{errc::corruption, context.error().detail};
  context->version = k_migrated_version;
  config->context = proto::encode(*context);
  return raft::encode(*config);
}

result<raft::entry> translate_entry(const raft::entry& old) {
  auto payload = translate_payload(old);
  if (!payload) {
    return error{errc::corruption, fmt::format("cannot read entry {}: {}", old.index.value(),
                                               payload.error().detail)};
  }
  raft::entry translated = old;
  translated.payload = *std::move(payload);
  return translated;
}

actors::state_rows state_at(const storage::log_start& start, const old_sessions& sessions) {
  const std::uint64_t offset = start.first_offset.value();
  const unix_ms time_ms = start.last_timestamp_ms;
  actors::state_rows rows;
  std::string log;
  put_numbers(log, start.index.value(), start.term.value(), offset, time_ms, offset,
              k_default_stream_id, 0, actors::stream_table::k_streams_max_default);
  put_numbers(log, 0, 0, 0, 0, 0, 0, 0, time_ms);  // no retention and no events so far
  rows.add(actors::row_kind::log, 0, log);
  add_identities(rows, sessions, start);
  std::string stream;
  put_text(stream, k_default_stream);
  put_numbers(stream, offset, 0, 0, time_ms, time_ms);
  rows.add(actors::row_kind::stream, k_default_stream_id, stream);
  return rows;
}

}  // namespace cairn::first_release
