#include "net/kafka/batch.hpp"

#include "net/kafka/wire.hpp"
#include "net/records/append_body.hpp"
#include "net/records/json_text.hpp"
#include "net/text/scan.hpp"
#include "storage/base/varint.hpp"

#include <fmt/format.h>

namespace cairn::net::kafka {
namespace {

constexpr std::size_t k_length_end = 12;  // the length counts what follows it
constexpr std::size_t k_magic_at = 16;
constexpr std::size_t k_checked_from = 21;
constexpr std::size_t k_batch_header_bytes = 61;
constexpr std::size_t k_record_bytes_min = 7;
constexpr std::int8_t k_magic = 2;
constexpr std::uint64_t k_batch_offsets_max = std::numeric_limits<std::int32_t>::max();

constexpr unsigned k_codec_bits = 7;
constexpr unsigned k_log_time_bit = 8;
constexpr unsigned k_transactional_bit = 16;
constexpr unsigned k_control_bit = 32;

struct batch_header {
  std::int64_t base_offset = 0;
  std::int32_t length = 0;
  std::int32_t leader_epoch = -1;
  std::int8_t magic = k_magic;
  std::uint32_t checksum = 0;
  std::uint16_t attributes = 0;
  std::int32_t last_offset_delta = 0;
  std::int64_t base_ms = 0;
  std::int64_t max_ms = 0;
  batch_producer producer{-1, -1, -1};
  std::int32_t count = 0;

  void fields(auto& f) {
    f(base_offset)(length)(leader_epoch)(magic)(checksum)(attributes)(last_offset_delta);
    f(base_ms)(max_ms)(producer.id)(producer.epoch)(producer.sequence)(count);
  }
};

// Times are any 64-bit numbers, so their sums and differences wrap.
std::int64_t wrapped(std::uint64_t number) {
  return static_cast<std::int64_t>(number);
}
std::uint64_t bits_of(std::int64_t number) {
  return static_cast<std::uint64_t>(number);
}

// --- decoding ------------------------------------------------------------------------------------

std::int64_t take_zigzag(varint_reader& from) {
  const std::uint64_t number = from.number();
  return wrapped(number >> 1U ^ (0 - (number & 1U)));
}

/// Nothing: null, or the reader has failed.
std::optional<byte_span> take_nullable(varint_reader& from) {
  const std::int64_t size = take_zigzag(from);
  if (size == -1) return std::nullopt;
  return as_byte_span(from.bytes(bits_of(size)));
}

refusal check_header(const batch_header& header, std::string_view bytes) {
  const auto bad = [](std::string_view why) {
    return refusal{error_code::invalid_record, std::string(why)};
  };
  const std::int64_t size = std::int64_t{header.length} + std::int64_t{k_length_end};
  if (size > std::ssize(bytes) || size < std::int64_t{k_batch_header_bytes})
    return {error_code::corrupt_message, "the length of the batch is wrong"};
  if (size < std::ssize(bytes)) return bad("a request may have only one batch for a partition");
  if (header.checksum != crc32c(bytes.substr(k_checked_from)))
    return {error_code::corrupt_message, "the checksum of the batch is wrong"};
  if ((header.attributes & k_control_bit) != 0) return bad("clients cannot write control batches");
  if ((header.attributes & k_transactional_bit) != 0 && header.producer.id < 0)
    return bad("a transactional batch needs a producer id");
  if ((header.attributes & k_codec_bits) > static_cast<unsigned>(codec::zstd))
    return {error_code::unsupported_compression, "expected gzip, snappy, lz4 or zstd"};
  if (header.count < 1 || header.last_offset_delta != header.count - 1)
    return bad("the batch is empty, or its count does not match its last offset");
  if (static_cast<std::size_t>(header.count) > k_batch_bytes_max / k_record_bytes_min)
    return bad("the batch's record count is impossibly large");
  if (header.producer.id >= 0 && (header.producer.epoch < 0 || header.producer.sequence < 0))
    return bad("a batch with a producer id needs an epoch and a sequence number");
  if (static_cast<std::uint32_t>(header.count) <= k_batch_records_max) return {};
  return {error_code::message_too_large,
          fmt::format("a batch can have at most {} records", k_batch_records_max)};
}

/// Decodes the records of one batch.
class record_decoder {
public:
  record_decoder(const batch_header& header, const batch_rules& rules, std::string_view records)
      : header_(header), rules_(rules), end_(records.data() + records.size()), from_(records) {
    const auto count =
        std::min(static_cast<std::size_t>(header.count), records.size() / k_record_bytes_min);
    to_.reserve(records.size() + 16 * count);
  }

  refusal decode(proto::encoded_records& all) {
    for (std::int32_t i = 0; i < header_.count; ++i) {
      if (refusal refused = decode_one(i)) {
        refused.message = fmt::format("record {} of the batch {}", i, refused.message.value_or(""));
        return refused;
      }
    }
    if (!from_.empty()) return {error_code::invalid_record, "data follows the last record"};
    all = to_.finish();
    return {};
  }

private:
  refusal decode_one(std::int32_t number) {
    varint_reader in(from_.bytes(bits_of(take_zigzag(from_))));
    in.bytes(1);  // attributes, all unused
    const std::int64_t time_ms = wrapped(bits_of(header_.base_ms) + bits_of(take_zigzag(in)));
    const std::int64_t offset_delta = take_zigzag(in);
    const auto key = take_nullable(in);
    const auto value = take_nullable(in);
    std::uint64_t size = key.value_or(byte_span()).size() + value.value_or(byte_span()).size();
    if (refusal refused = take_headers(in, size)) return refused;
    if (!from_.ok() || !in.ok() || !in.empty()) return {error_code::invalid_record, "is malformed"};
    if (offset_delta != number) return {error_code::invalid_record, "has the wrong offset"};
    if (!key && rules_.needs_keys)
      return {error_code::invalid_record, "has no key, which cleanup.policy=compact requires"};
    if (size > rules_.max_record_bytes) {
      return {error_code::message_too_large,
              fmt::format("has {} bytes; max.message.bytes is {}", size, rules_.max_record_bytes)};
    }
    to_.append({.value = value.value_or(byte_span()),
                .key = key,
                .headers = headers_,
                .kind = value ? kind_of_value(as_text(*value), end_) : proto::value_kind::bytes,
                .content_type = {},
                .producer_time_ms = rules_.keeps_times ? std::optional(time_ms) : std::nullopt,
                .tombstone = !value});
    if (to_.size_bytes() <= k_batch_bytes_max + k_mib_bytes) return {};
    return {error_code::message_too_large, "makes the batch too large"};
  }

  refusal take_headers(varint_reader& in, std::uint64_t& size) {
    headers_.clear();
    const std::int64_t count = take_zigzag(in);
    if (count < 0) in.fail();
    for (std::int64_t i = 0; i < count && in.ok(); ++i) {
      if (headers_.size() == k_headers_max)
        return {error_code::invalid_record, fmt::format("has over {} headers", k_headers_max)};
      const auto name = take_nullable(in);
      const auto value = take_nullable(in);
      if (!name || !is_utf8(as_text(*name)))
        return {error_code::invalid_record, "has a header whose name is not UTF-8"};
      headers_.push_back({as_text(*name), value.value_or(byte_span()), !value});
      size += name->size() + headers_.back().value.size();
    }
    return {};
  }

  const batch_header& header_;
  const batch_rules& rules_;
  const char* end_;
  varint_reader from_;
  proto::batch_encoder to_;
  std::vector<proto::header_view> headers_;
};

// --- encoding ------------------------------------------------------------------------------------

std::uint64_t zigzag(std::int64_t number) {
  return bits_of(number) << 1U ^ (number < 0 ? ~std::uint64_t{0} : 0);
}

/// Calls `number(n)` and `bytes(b)` for the parts of a record after its length.
template <class Number, class Bytes>
void for_each_part(const proto::record_view& record, std::int64_t delta_ms,
                   std::uint32_t offset_delta, Number number, Bytes bytes) {
  const auto nullable = [&](byte_span part, bool is_null) {
    number(zigzag(is_null ? -1 : std::ssize(part)));
    if (!is_null) bytes(part);
  };
  number(0);
  number(zigzag(delta_ms));
  number(zigzag(offset_delta));
  nullable(record.key.value_or(byte_span()), !record.key);
  nullable(record.value, record.tombstone);
  number(zigzag(record.headers.size()));
  for (const proto::header_view& header : record.headers) {
    nullable(as_byte_span(header.name), false);
    nullable(header.value, header.is_null);
  }
}

std::size_t varint_bytes(std::uint64_t number) {
  return (static_cast<std::size_t>(std::bit_width(number | 1U)) + 6) / 7;
}

/// Fills in the header of the batch that is the rest of `to`.
void seal_batch(batch_header header, std::string& to, std::size_t start) {
  header.length = static_cast<std::int32_t>(to.size() - start - k_length_end);
  std::string bytes;
  message_writer(bytes, 0, false)(header);
  std::ranges::copy(bytes, to.data() + start);
  store_be(to.data() + start + k_checked_from - sizeof header.checksum,
           crc32c(std::string_view(to).substr(start + k_checked_from)));
}

}  // namespace

proto::value_kind kind_of_value(std::string_view value, const char* readable_end) {
  const bool may_be = (value.starts_with('{') || value.starts_with('[')) && may_be_json(value);
  if (may_be &&
      thread_json_checker().check(value, static_cast<std::size_t>(readable_end - value.data())))
    return proto::value_kind::json;
  return is_utf8(value) ? proto::value_kind::text : proto::value_kind::bytes;
}

produced_batch skip_batch(std::string_view bytes) {
  batch_header header;
  const bool is_whole = message_reader(bytes, 0, false, 0)(header).ok();
  const batch_producer& from = header.producer;
  if (!is_whole || from.id < 0 || from.epoch < 0 || from.sequence < 0) return {};
  return {.producer = from};
}

produced_batch decode_batch(std::string_view bytes, const batch_rules& rules) {
  if (bytes.size() > k_magic_at && bytes[k_magic_at] != k_magic)
    return {
        {error_code::invalid_record, "only record format 2 is supported (Kafka 0.11 and later)"}};
  batch_header header;
  message_reader from(bytes, 0, false, 0);
  if (!from(header).ok()) {
    return {{bytes.empty() ? error_code::invalid_record : error_code::corrupt_message,
             "the batch is missing or truncated"}};
  }
  produced_batch batch = skip_batch(bytes);
  batch.refused = check_header(header, bytes);
  if (batch.refused) return batch;
  batch.is_transactional = (header.attributes & k_transactional_bit) != 0;

  std::string_view records = from.rest();
  std::string plain;
  status opened;
  if (const auto format = static_cast<codec>(header.attributes & k_codec_bits);
      format != codec::none) {
    opened = decompress(format, records, k_batch_bytes_max, plain);
    records = plain;
  } else if (records.size() > k_batch_bytes_max) {
    opened =
        error{errc::too_large, fmt::format("a batch can have at most {} bytes", k_batch_bytes_max)};
  }
  batch.work_bytes = records.size();
  batch.refused = opened ? record_decoder(header, rules, records).decode(batch.records)
                         : of_produce({opened.code(), opened.error().detail});
  return batch;
}

std::string compress_batches(codec format, std::string_view batches) {
  std::string to;
  while (!batches.empty()) {
    batch_header header;
    CAIRN_CHECK(message_reader(batches, 0, false, 0)(header).ok(), "a batch is truncated");
    const std::string_view plain =
        batches.substr(0, k_length_end + static_cast<std::size_t>(header.length));
    batches.remove_prefix(plain.size());
    const std::size_t start = to.size();
    to.resize(start + k_batch_header_bytes);
    const bool is_gap = header.count == 0 || (header.attributes & k_control_bit) != 0;
    if (!is_gap && compress(format, plain.substr(k_batch_header_bytes), to) &&
        to.size() - start < plain.size()) {
      header.attributes |= static_cast<std::uint16_t>(format);
      seal_batch(header, to, start);
    } else {
      to.resize(start);
      to += plain;
    }
  }
  return to;
}

bool batch_writer::add(const proto::record_view& record, record_offset offset, unix_ms log_ms,
                       std::size_t bytes_max) {
  const std::int64_t time_ms = time_of(record, log_ms, shows_log_time_);
  CAIRN_CHECK(count_ == 0 || offset > base_offset_.plus(last_delta_), "offset {} does not rise",
              offset.value());
  if (count_ > 0 && offset.since(base_offset_) >= k_batch_offsets_max) finish();
  // With LogAppendTime, clients give all records of a batch its time.
  if (shows_log_time_ && time_ms != base_ms_) finish();
  if (count_ == 0) {
    start_ = to_.size();
    base_offset_ = offset;
    base_ms_ = max_ms_ = time_ms;
  }
  const auto delta = static_cast<std::uint32_t>(offset.since(base_offset_));
  const std::int64_t delta_ms = wrapped(bits_of(time_ms) - bits_of(base_ms_));
  std::size_t size = 0;
  for_each_part(
      record, delta_ms, delta, [&](std::uint64_t number) { size += varint_bytes(number); },
      [&](byte_span part) { size += part.size(); });
  const std::size_t at = to_.size() + (count_ == 0 ? k_batch_header_bytes : 0);
  const std::size_t end = at + varint_bytes(2 * size) + size;
  if (end > bytes_max) return false;

  to_.resize(end);
  char* next = to_.data() + at;
  const auto put = [&next](std::uint64_t number) {
    for (; number >= 0x80; number >>= 7U)
      *next++ = static_cast<char>(number | 0x80U);
    *next++ = static_cast<char>(number);
  };
  put(2 * size);
  for_each_part(record, delta_ms, delta, put, [&next](byte_span part) {
    next = std::copy_n(as_text(part).data(), part.size(), next);
  });
  max_ms_ = std::max(max_ms_, time_ms);
  last_delta_ = delta;
  ++count_;
  return true;
}

bool batch_writer::add_gap(record_offset first, record_offset end, gap_form form,
                           std::size_t bytes_max) {
  // One record, with the key 00 00 00 01 (version 0, commit) and a value of six zeros.
  constexpr std::array<char, 17> k_marker{32, 0, 0, 0, 8, 0, 0, 0, 1, 12};
  CAIRN_CHECK(first < end, "the gap at offset {} is empty", first.value());
  const bool is_marked = form == gap_form::control_batch;
  const std::size_t start = to_.size();
  if (start + k_batch_header_bytes + (is_marked ? k_marker.size() : 0) > bytes_max) return false;
  finish();
  const std::uint64_t offsets = is_marked ? 1 : std::min(end.since(first), k_batch_offsets_max);
  batch_header header{.base_offset = wrapped(end.value() - offsets),
                      .last_offset_delta = static_cast<std::int32_t>(offsets - 1),
                      .base_ms = -1,
                      .max_ms = -1};
  to_.resize(start + k_batch_header_bytes);
  if (is_marked) {
    header.attributes = k_transactional_bit | k_control_bit;
    header.producer = {0, 0, -1};
    header.count = 1;
    to_.append(k_marker.data(), k_marker.size());
  }
  seal_batch(header, to_, start);
  return true;
}

void batch_writer::finish() {
  if (count_ == 0) return;
  seal_batch({.base_offset = wrapped(base_offset_.value()),
              .attributes = static_cast<std::uint16_t>(shows_log_time_ ? k_log_time_bit : 0),
              .last_offset_delta = static_cast<std::int32_t>(last_delta_),
              .base_ms = base_ms_,
              .max_ms = max_ms_,
              .count = static_cast<std::int32_t>(std::exchange(count_, 0))},
             to_, start_);
}

}  // namespace cairn::net::kafka
