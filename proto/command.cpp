#include "proto/command.hpp"

#include "proto/record_codec.hpp"
#include "storage/base/varint.hpp"

#include <algorithm>

namespace cairn::proto {
namespace {

constexpr std::uint64_t k_command_tag = 0x1a;  // field 3, length-delimited

constexpr unsigned k_has_more = 1;
constexpr unsigned k_may_create = 2;
constexpr unsigned k_has_expected = 4;
constexpr unsigned k_has_identity = 8;
constexpr unsigned k_has_producer = 16;
constexpr unsigned k_has_durable = 32;
constexpr unsigned k_flags_end = 64;

bool has_body(const command& c) {
  return c.kind == command_kind::append || c.kind == command_kind::restore;
}

std::uint64_t body_hash_of(std::span<const command> parts) {
  if (std::ranges::any_of(parts, &command::stripped)) return parts.front().body_hash;
  std::uint64_t hash = 0;
  for (const command& part : parts)
    hash = checksum64(part.records, checksum64(as_byte_span(part.stream), hash));
  return hash;
}

void put_command(std::string& to, const command& c, bool more, std::uint64_t body_hash) {
  const bool producer = c.identity && c.identity->producer;
  put_numbers(to, c.kind,
              (more ? k_has_more : 0) | (c.may_create ? k_may_create : 0) |
                  (c.expected ? k_has_expected : 0) | (c.identity ? k_has_identity : 0) |
                  (producer ? k_has_producer : 0) | (c.durable ? k_has_durable : 0));
  put_text(to, c.stream);
  if (c.expected) put_numbers(to, c.expected->value());
  if (c.identity) {
    put_fixed(to, c.identity->hash);
    put_fixed(to, body_hash);
    if (producer) put_numbers(to, c.identity->epoch, c.identity->seq);
  }
  if (c.durable) put_durable_write(to, *c.durable);
  if (has_body(c)) return put_numbers(to, c.record_count, c.records.size());
  put_text(to, c.cursor);
  put_numbers(to, c.number);
  for (const auto& value : c.settings)
    put_numbers(to, value ? *value + 1 : 0);
}

bool take_command(varint_reader& from, command& c, bool& more) {
  if (from.number() != k_command_tag) return false;
  varint_reader header(from.text());
  const std::uint64_t kind = header.number();
  const std::uint64_t flags = header.number();
  if (kind > static_cast<unsigned>(command_kind::restore) || flags >= k_flags_end) return false;
  c.kind = static_cast<command_kind>(kind);
  more = (flags & k_has_more) != 0;
  c.may_create = (flags & k_may_create) != 0;
  c.stream = header.text();
  if ((flags & k_has_expected) != 0) c.expected = record_offset(header.number());
  if ((flags & k_has_identity) != 0) {
    c.identity = append_identity{header.fixed<hash128>(), (flags & k_has_producer) != 0};
    c.body_hash = header.fixed<std::uint64_t>();
    if (c.identity->producer) header.numbers(c.identity->epoch, c.identity->seq);
    if (std::max(c.identity->epoch, c.identity->seq) >= k_sequence_limit) return false;
  }
  if ((flags & k_has_durable) != 0) c.durable = take_durable_write(header);
  if (has_body(c)) {
    header.numbers(c.record_count);
    c.records = as_byte_span(from.bytes(header.number()));
    if (!c.records.empty() && (c.record_count == 0 || c.record_count > c.records.size()))
      return false;
  } else {
    c.cursor = header.text();
    c.number = header.number();
    for (auto& value : c.settings) {
      if (const std::uint64_t number = header.number(); number != 0) value = number - 1;
      if (value > k_setting_max) return false;
    }
  }
  return from.ok() && header.ok() && header.empty();
}

}  // namespace

void put_durable_write(std::string& to, const durable_write& write) {
  put_numbers(to, write.creates, write.closes, write.forks_at_end);
  put_text(to, write.content_type);
  put_text(to, write.seq);
  put_numbers(to, write.expiry.ttl_s ? *write.expiry.ttl_s + 1 : 0, write.expiry.at_ms,
              write.first_offset, write.fork.source_id);
  if (write.fork.source_id != 0)
    put_numbers(to, write.fork.offset, write.fork.sub_offset, write.fork.generation);
}

durable_write take_durable_write(varint_reader& from) {
  durable_write write;
  from.numbers(write.creates, write.closes, write.forks_at_end);
  write.content_type = from.text();
  write.seq = from.text();
  if (const std::uint64_t ttl = from.number(); ttl != 0) write.expiry.ttl_s = ttl - 1;
  from.numbers(write.expiry.at_ms, write.first_offset, write.fork.source_id);
  if (write.fork.source_id != 0)
    from.numbers(write.fork.offset, write.fork.sub_offset, write.fork.generation);
  if (write.expiry.ttl_s <= k_ttl_s_max && write.expiry.at_ms >= 0 &&
      write.first_offset <= k_setting_max)
    return write;
  from.fail();
  return {};
}

append_identity identity_of_key(std::string_view key) {
  return {checksum128(as_byte_span(key))};
}

append_identity identity_of_producer(std::string_view id, std::uint64_t epoch, std::uint64_t seq) {
  return {checksum128(as_byte_span(id)), true, epoch, seq};
}

append_item encode_write(std::span<const command> parts) {
  constexpr std::size_t k_header_bytes = 80;  // enough for an append, without its stream's name
  std::size_t size = 0;
  for (const command& part : parts)
    size += k_header_bytes + part.stream.size() + part.records.size();
  std::string bytes;
  bytes.reserve(size);
  append_item item;
  thread_local std::string header;
  for (const command& part : parts) {
    header.clear();
    put_command(header, part, &part != &parts.back(), part.identity ? body_hash_of(parts) : 0);
    put_numbers(bytes, k_command_tag);
    put_text(bytes, header);
    bytes += as_text(part.records);
    item.record_count += part.positions();
  }
  item.payload = shared_bytes::from(std::move(bytes));
  return item;
}

bool next_write(byte_span& rest, std::vector<command>& parts) {
  parts.clear();
  varint_reader from(as_text(rest));
  for (bool more = true; more;) {
    if (parts.size() == k_parts_max || !take_command(from, parts.emplace_back(), more))
      return false;
    if ((more || parts.size() > 1) &&
        (parts.back().kind != command_kind::append || parts.back().durable))
      return false;
  }
  rest = as_byte_span(from.rest());
  return true;
}

std::uint64_t largest_record_bytes(byte_span records) {
  std::uint64_t largest = 0;
  batch_reader reader(records);
  for (record_view record; reader.next(record);) {
    std::uint64_t size = record.value.size() + (record.key ? record.key->size() : 0);
    for (const header_view& header : record.headers)
      size += header.name.size() + header.value.size();
    largest = std::max(largest, size);
  }
  return largest;
}

}  // namespace cairn::proto
