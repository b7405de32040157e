#include "apps/first_release_data/old_formats.hpp"

#include "proto/first_release_append.hpp"

#include <set>

namespace cairn::first_release {
namespace {

constexpr char k_stamp_tag = 0x12;
constexpr std::size_t k_producer_receipts_max = 5;

std::uint64_t take_u64(varint_reader& from) {
  return from.fixed<std::uint64_t>();
}

std::uint32_t take_u32(varint_reader& from) {
  return from.fixed<std::uint32_t>();
}

/// The content between a magic word and a checksum of everything before it. Fails the reader if
/// either is wrong.
varint_reader open_checked(byte_span bytes, std::string_view magic) {
  const byte_span content = bytes.first(bytes.size() - std::min<std::size_t>(bytes.size(), 8));
  varint_reader from(as_text(content));
  if (from.bytes(magic.size()) != magic ||
      load_le<std::uint64_t>(bytes.data() + content.size()) != checksum64(content))
    from.fail();
  return from;
}

/// Slots come in pairs, and begin with a checksum and a sequence number. Returns the rest of the
/// newest intact one, or a failed reader.
varint_reader newest_slot(byte_span file, std::size_t first, std::size_t second, std::size_t size) {
  varint_reader newest({});
  newest.fail();
  std::uint64_t highest = 0;
  for (const std::size_t at : {first, second}) {
    if (file.size() < at + size) continue;
    varint_reader slot(as_text(file.subspan(at, size)));
    if (take_u64(slot) != checksum64(file.subspan(at + 8, size - 8))) continue;
    const std::uint64_t sequence = take_u64(slot);
    if (sequence <= highest) continue;
    highest = sequence;
    newest = slot;
  }
  return newest;
}

old_receipt take_receipt(varint_reader& from, const proto::append_identity& identity) {
  old_receipt receipt{identity, take_u64(from), record_offset(take_u64(from))};
  take_u32(from);  // the count of records
  receipt.timestamp_ms = from.fixed<unix_ms>();
  receipt.term = term_id(take_u64(from));
  receipt.index = log_index(take_u64(from));
  if (receipt.term == term_id{} || receipt.timestamp_ms < 0 ||
      receipt.timestamp_ms > unix_ms{k_setting_max})
    from.fail();
  return receipt;
}

std::vector<old_receipt> take_producer(varint_reader& from) {
  proto::append_identity identity{from.fixed<hash128>(), true, take_u64(from)};
  const std::uint64_t last_seq = take_u64(from);
  const std::uint32_t count = take_u32(from);
  if (count == 0 || count > k_producer_receipts_max || count - 1 > last_seq ||
      std::max(identity.epoch, last_seq) >= proto::k_sequence_limit)
    from.fail();
  std::vector<old_receipt> receipts;
  for (std::uint32_t left = count; left > 0 && from.ok(); --left) {
    identity.seq = take_u64(from);
    if (identity.seq != last_seq + 1 - left) from.fail();
    receipts.push_back(take_receipt(from, identity));
  }
  return receipts;
}

/// Takes a stamp and the records after it. The first release wrote the fields of this Protobuf
/// message in order, and left out those that were 0.
proto::command take_stamped(varint_reader& from) {
  if (from.number() != k_stamp_tag) from.fail();
  varint_reader stamp(from.text());
  const auto has = [&stamp](char tag) {
    return stamp.rest().starts_with(tag) && stamp.number() != 0;
  };
  const auto number = [&](char tag) { return has(tag) ? stamp.number() : 0; };
  const std::uint64_t size = number(0x08);
  const std::uint64_t count = number(0x10);
  const std::uint64_t body_hash = has(0x19) ? take_u64(stamp) : 0;
  if (number(0x22) != sizeof(hash128)) stamp.fail();
  const proto::append_identity who{stamp.fixed<hash128>(), number(0x28) != 0, number(0x30),
                                   number(0x38)};
  const byte_span records = as_byte_span(from.bytes(size));
  if (!stamp.ok() || !stamp.empty() || count == 0 || count > size ||
      body_hash != checksum64(records) ||
      std::max(who.epoch, who.seq) >= (who.producer ? proto::k_sequence_limit : 1))
    from.fail();
  return {.stream = k_default_stream,
          .what = proto::op::append{records, static_cast<std::uint32_t>(count)},
          .identity = who};
}

}  // namespace

std::optional<std::uint32_t> parse_store_version(byte_span header) {
  if (header.size() != storage::k_store_header_bytes) return std::nullopt;
  varint_reader from = open_checked(header, "CAIRNSTO");
  const std::uint32_t version = take_u32(from);
  return from.ok() ? std::optional(version) : std::nullopt;
}

std::optional<storage::store_header> parse_store_header(byte_span header) {
  if (parse_store_version(header) != 1U) return std::nullopt;
  storage::store_header found;
  found.identity = load_le<std::uint64_t>(header.data() + 16);
  found.base_offset = record_offset(load_le<std::uint64_t>(header.data() + 24));
  found.base_index = log_index(load_le<std::uint64_t>(header.data() + 32));
  found.recycled = (load_le<std::uint16_t>(header.data() + 14) & 1) != 0;
  return found;
}

std::optional<byte_span> parse_slots(byte_span file) {
  varint_reader slot = newest_slot(file, 0, 4096, 512);
  const std::uint32_t size = take_u32(slot);
  if (slot.bytes(4) != "SLT1") return std::nullopt;
  take_u64(slot);
  const byte_span value = as_byte_span(slot.bytes(size));
  return slot.ok() ? std::optional(value) : std::nullopt;
}

old_mark parse_mark(byte_span file) {
  varint_reader durable = newest_slot(file, 0, 2048, 48);
  varint_reader shown = newest_slot(file, 1024, 3072, 24);
  return {take_u64(durable), record_offset(take_u64(durable)), take_u64(durable),
          log_index(take_u64(shown))};
}

std::optional<std::vector<old_config>> parse_configs(const shared_bytes& file) {
  varint_reader from = open_checked(file.span(), "CAIRNCFG");
  if (take_u32(from) != 1) return std::nullopt;
  const auto take_part = [&](std::uint32_t size) {
    return shared_bytes::copy_of(as_byte_span(from.bytes(size)));
  };
  std::vector<old_config> configs;
  for (std::uint32_t left = take_u32(from); left > 0 && from.ok(); --left) {
    const log_index index(take_u64(from));
    const term_id term(take_u64(from));
    const std::uint32_t payload_bytes = take_u32(from);
    const std::uint32_t sessions_bytes = take_u32(from);
    configs.push_back({{index, term, take_part(payload_bytes)}, take_part(sessions_bytes)});
  }
  if (!from.ok() || !from.empty()) return std::nullopt;
  return configs;
}

std::optional<old_sessions> parse_sessions(byte_span file) {
  varint_reader from = open_checked(file, "CAIRNSES");
  if (take_u64(from) != 1) return std::nullopt;  // the version, and no flags
  old_sessions found{log_index(take_u64(from)), {}, {}};
  const std::uint32_t keys = take_u32(from);
  const std::uint32_t producers = take_u32(from);
  if (keys > proto::k_first_release_keys_max || producers > proto::k_first_release_producers_max)
    return std::nullopt;
  while (from.ok() && found.keys.size() < keys)
    found.keys.push_back(take_receipt(from, {from.fixed<hash128>()}));
  std::set<hash128> seen;
  while (from.ok() && found.producers.size() < producers) {
    const auto& receipts = found.producers.emplace_back(take_producer(from));
    if (from.ok() && !seen.insert(receipts.front().identity.hash).second) from.fail();
  }
  if (!from.ok() || !from.empty()) return std::nullopt;
  return found;
}

std::optional<std::vector<proto::command>> parse_appends(byte_span payload,
                                                         std::uint32_t record_count) {
  if (record_count == 0 || record_count > payload.size()) return std::nullopt;
  std::vector<proto::command> appends;
  if (!as_text(payload).starts_with(k_stamp_tag)) {
    appends.push_back(
        {.stream = k_default_stream, .what = proto::op::append{payload, record_count}});
    return appends;
  }
  std::uint64_t records = 0;
  varint_reader from(as_text(payload));
  while (!from.empty())
    records += appends.emplace_back(take_stamped(from)).body().count;
  if (!from.ok() || records != record_count) return std::nullopt;
  return appends;
}

}  // namespace cairn::first_release
