#include "proto/record_codec.hpp"

#include "storage/base/varint.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/stubs/common.h>
#include <google/protobuf/wire_format_lite.h>
#include <limits>

namespace cairn::proto {

namespace {

using google::protobuf::internal::WireFormatLite;
using google::protobuf::io::CodedOutputStream;

constexpr std::uint32_t length_tag(std::uint32_t field) {
  return field << 3 | WireFormatLite::WIRETYPE_LENGTH_DELIMITED;
}

// Field numbers of proto/cairn/v1/record.proto. All are below 16, so that every tag is one byte.
constexpr std::uint32_t k_batch_records_tag = length_tag(1);
constexpr std::uint32_t k_batch_skip_tag = 4U << 3 | WireFormatLite::WIRETYPE_VARINT;
constexpr std::uint32_t k_record_value_tag = length_tag(1);
constexpr std::uint32_t k_record_key_tag = length_tag(2);
constexpr std::uint32_t k_record_headers_tag = length_tag(3);
constexpr std::uint32_t k_record_kind_tag = 4U << 3 | WireFormatLite::WIRETYPE_VARINT;
constexpr std::uint32_t k_record_content_type_tag = length_tag(5);
constexpr std::uint32_t k_record_time_tag = 6U << 3 | WireFormatLite::WIRETYPE_VARINT;
constexpr std::uint32_t k_record_tombstone_tag = 7U << 3 | WireFormatLite::WIRETYPE_VARINT;
constexpr std::uint32_t k_header_null_tag = 3U << 3 | WireFormatLite::WIRETYPE_VARINT;
constexpr std::uint32_t k_header_name_tag = length_tag(1);
constexpr std::uint32_t k_header_value_tag = length_tag(2);
constexpr std::size_t k_tag_bytes = 1;

constexpr std::size_t k_message_bytes_max = std::numeric_limits<std::int32_t>::max();

// ---- encoding

std::size_t length_prefixed_bytes(std::size_t size) {
  return k_tag_bytes + CodedOutputStream::VarintSize32(static_cast<std::uint32_t>(size)) + size;
}

// Proto3 leaves out a field that holds its default.
std::size_t optional_field_bytes(std::size_t size) {
  return size == 0 ? 0 : length_prefixed_bytes(size);
}

std::uint8_t* write_tag(std::uint8_t* to, std::uint32_t tag, std::size_t size) {
  to = CodedOutputStream::WriteTagToArray(tag, to);
  return CodedOutputStream::WriteVarint32ToArray(static_cast<std::uint32_t>(size), to);
}

std::uint8_t* write_field(std::uint8_t* to, std::uint32_t tag, byte_span bytes) {
  to = write_tag(to, tag, bytes.size());
  if (!bytes.empty()) std::memcpy(to, bytes.data(), bytes.size());
  return to + bytes.size();
}

std::uint8_t* write_optional_field(std::uint8_t* to, std::uint32_t tag, byte_span bytes) {
  return bytes.empty() ? to : write_field(to, tag, bytes);
}

std::size_t header_bytes(const header_view& header) {
  return optional_field_bytes(header.name.size()) + optional_field_bytes(header.value.size()) +
         (header.is_null ? k_tag_bytes + 1 : 0);
}

std::size_t record_bytes(const new_record& record) {
  std::size_t size = optional_field_bytes(record.value.size());
  if (record.key) size += length_prefixed_bytes(record.key->size());
  for (const auto& header : record.headers)
    size += length_prefixed_bytes(header_bytes(header));
  if (record.kind != value_kind::json) size += k_tag_bytes + 1;
  if (const auto time_ms = record.producer_time_ms)
    size += k_tag_bytes + WireFormatLite::SInt64Size(*time_ms);
  if (record.tombstone) size += k_tag_bytes + 1;
  return size + optional_field_bytes(record.content_type.size());
}

std::uint8_t* write_kind(std::uint8_t* to, value_kind kind) {
  if (kind == value_kind::json) return to;
  to = CodedOutputStream::WriteTagToArray(k_record_kind_tag, to);
  return CodedOutputStream::WriteVarint32ToArray(static_cast<std::uint32_t>(kind), to);
}

std::uint8_t* write_number(std::uint8_t* to, std::uint32_t tag, std::uint64_t number) {
  return CodedOutputStream::WriteVarint64ToArray(number,
                                                 CodedOutputStream::WriteTagToArray(tag, to));
}

// ---- decoding

// Reads the fields of one message. It refuses tags and lengths longer than five bytes, as the
// generated classes do. CodedInputStream accepts them, and costs several calls for each record.
class field_reader {
public:
  // `depth_left`: how deeply groups may nest. They occur only as unknown fields.
  field_reader(byte_span bytes, int depth_left)
      : next_(bytes.data()), end_(next_ + bytes.size()), depth_left_(depth_left) {}

  // The next tag; 0 at the end or for an invalid tag.
  [[gnu::always_inline]] std::uint32_t tag() {
    if (next_ == end_) return 0;
    std::uint64_t number = 0;
    const auto tag = varint(number, k_varint32_bytes_max) ? static_cast<std::uint32_t>(number) : 0;
    if (tag == 0) malformed_ = true;
    return tag;
  }

  [[gnu::always_inline]] bool block(byte_span& out) {
    std::uint64_t size = 0;
    return varint(size, k_varint32_bytes_max) && take(size, out);
  }

  bool utf8_block(std::string_view& out) {
    byte_span bytes;
    if (!block(bytes)) return false;
    out = as_text(bytes);
    return google::protobuf::internal::IsStructurallyValidUTF8(out.data(),
                                                               static_cast<int>(out.size()));
  }

  [[gnu::always_inline]] bool varint(std::uint64_t& out, unsigned bytes_max = 10) {
    if (next_ == end_) return false;
    out = std::to_integer<std::uint64_t>(*next_++);
    if (out < 0x80) return true;
    out &= 0x7fU;
    for (unsigned i = 1; i < bytes_max && next_ != end_; ++i) {
      const auto byte = std::to_integer<std::uint64_t>(*next_++);
      out |= (byte & 0x7fU) << (7 * i);
      if (byte < 0x80) return true;
    }
    return false;
  }

  bool flag(bool& out) {
    std::uint64_t number = 0;
    const bool good = varint(number);
    out = number != 0;
    return good;
  }

  // Skips the value of an unknown field.
  bool skip_field(std::uint32_t tag) {
    std::uint64_t ignored = 0;
    byte_span ignored_block;
    if (WireFormatLite::GetTagFieldNumber(tag) == 0) return false;
    switch (WireFormatLite::GetTagWireType(tag)) {
      case WireFormatLite::WIRETYPE_VARINT:
        return varint(ignored);
      case WireFormatLite::WIRETYPE_FIXED64:
        return take(sizeof(std::uint64_t), ignored_block);
      case WireFormatLite::WIRETYPE_FIXED32:
        return take(sizeof(std::uint32_t), ignored_block);
      case WireFormatLite::WIRETYPE_LENGTH_DELIMITED:
        return block(ignored_block);
      case WireFormatLite::WIRETYPE_START_GROUP:
        return skip_group(tag);
      default:
        return false;
    }
  }

  [[nodiscard]] byte_span rest() const { return {next_, end_}; }
  [[nodiscard]] bool at_end() const { return !malformed_ && next_ == end_; }

private:
  static constexpr unsigned k_varint32_bytes_max = 5;

  bool take(std::uint64_t size, byte_span& out) {
    if (size > static_cast<std::uint64_t>(end_ - next_)) return false;
    out = {next_, size};
    next_ += size;
    return true;
  }

  bool skip_group(std::uint32_t start) {
    if (--depth_left_ < 0) return false;
    const auto end =
        start - WireFormatLite::WIRETYPE_START_GROUP + WireFormatLite::WIRETYPE_END_GROUP;
    while (const auto inner = tag()) {
      if (inner == end) {
        ++depth_left_;
        return true;
      }
      if (!skip_field(inner)) return false;
    }
    return false;
  }

  const std::byte* next_;
  const std::byte* end_;
  int depth_left_;
  bool malformed_ = false;
};

// As in the generated classes: 100 levels, one per nested message.
constexpr int k_batch_depth = 100;
constexpr int k_record_depth = k_batch_depth - 1;
constexpr int k_header_depth = k_record_depth - 1;

bool decode_header(byte_span encoded, header_view& header) {
  header = {};
  field_reader in(encoded, k_header_depth);
  while (const auto tag = in.tag()) {
    bool good = false;
    switch (tag) {
      case k_header_name_tag:
        good = in.utf8_block(header.name);
        break;
      case k_header_value_tag:
        good = in.block(header.value);
        break;
      case k_header_null_tag:
        good = in.flag(header.is_null);
        break;
      default:
        good = in.skip_field(tag);
    }
    if (!good) return false;
  }
  return in.at_end();
}

value_kind kind_of(std::uint64_t number) {
  // As in the generated classes, an enum field keeps the low 32 bits.
  switch (static_cast<std::uint32_t>(number)) {
    case 0:
      return value_kind::json;
    case 1:
      return value_kind::text;
    default:
      return value_kind::bytes;
  }
}

}  // namespace

std::string_view usual_content_type(value_kind kind) {
  switch (kind) {
    case value_kind::json:
      return "application/json";
    case value_kind::text:
      return "text/plain";
    case value_kind::bytes:
      break;
  }
  return "application/octet-stream";
}

void header_range::iterator::advance() {
  at_end_ = true;
  field_reader in(rest_, k_record_depth);
  while (const auto tag = in.tag()) {
    byte_span encoded;
    if (tag != k_record_headers_tag) {
      CAIRN_CHECK(in.skip_field(tag), "header range over a record that was not validated");
      continue;
    }
    CAIRN_CHECK(in.block(encoded) && decode_header(encoded, current_),
                "header range over a record that was not validated");
    rest_ = in.rest();
    at_end_ = false;
    return;
  }
}

// ---- batch_encoder

void batch_encoder::reserve(std::size_t size_bytes) {
  if (size_bytes <= capacity_) return;
  auto larger = std::make_shared_for_overwrite<std::byte[]>(size_bytes);
  if (size_ != 0) std::memcpy(larger.get(), buffer_.get(), size_);
  buffer_ = std::move(larger);
  capacity_ = size_bytes;
}

std::byte* batch_encoder::grow(std::size_t more_bytes) {
  CAIRN_CHECK(more_bytes <= k_message_bytes_max - size_, "batch of {} + {} bytes", size_,
              more_bytes);
  constexpr std::size_t k_first_bytes = 256;
  if (size_ + more_bytes > capacity_) {
    reserve(std::max({size_ + more_bytes, 2 * capacity_, k_first_bytes}));
  }
  std::byte* to = buffer_.get() + size_;
  size_ += more_bytes;
  return to;
}

void batch_encoder::append(const new_record& record) {
  const auto size = record_bytes(record);
  std::byte* const begin = grow(length_prefixed_bytes(size));
  auto* to = reinterpret_cast<std::uint8_t*>(begin);
  to = write_tag(to, k_batch_records_tag, size);
  to = write_optional_field(to, k_record_value_tag, record.value);
  if (record.key) to = write_field(to, k_record_key_tag, *record.key);
  for (const auto& header : record.headers) {
    to = write_tag(to, k_record_headers_tag, header_bytes(header));
    to = write_optional_field(to, k_header_name_tag, as_byte_span(header.name));
    to = write_optional_field(to, k_header_value_tag, header.value);
    if (header.is_null) to = write_number(to, k_header_null_tag, 1);
  }
  to = write_kind(to, record.kind);
  to = write_optional_field(to, k_record_content_type_tag, as_byte_span(record.content_type));
  if (const auto time_ms = record.producer_time_ms)
    to = write_number(to, k_record_time_tag, WireFormatLite::ZigZagEncode64(*time_ms));
  if (record.tombstone) to = write_number(to, k_record_tombstone_tag, 1);
  CAIRN_CHECK(reinterpret_cast<std::byte*>(to) == buffer_.get() + size_,
              "record size mispredicted");
  ++record_count_;
}

void batch_encoder::append(byte_span value, value_kind kind) {
  const auto size = optional_field_bytes(value.size()) +
                    (kind == value_kind::json ? std::size_t{0} : k_tag_bytes + 1);
  auto* to = reinterpret_cast<std::uint8_t*>(grow(length_prefixed_bytes(size)));
  to = write_tag(to, k_batch_records_tag, size);
  to = write_optional_field(to, k_record_value_tag, value);
  to = write_kind(to, kind);
  ++record_count_;
}

encoded_records batch_encoder::finish() {
  const byte_span bytes(buffer_.get(), size_);
  encoded_records done{shared_bytes(std::move(buffer_), bytes), record_count_};
  *this = batch_encoder();
  return done;
}

// ---- batch_reader

batch_reader::batch_reader(byte_span payload) : begin_(payload.data()), rest_(payload) {
  if (payload.size() > k_message_bytes_max) fail("the batch is over 2 GiB");
}

bool batch_reader::fail(std::string_view what) {
  failed_ = error{errc::corruption, fmt::format("record {} of a batch, at byte {}: {}", position_,
                                                rest_.data() - begin_, what)};
  rest_ = {};
  return false;
}

bool batch_reader::next_encoded(byte_span& encoded, std::uint64_t stop) {
  if (!failed_.ok()) return false;
  field_reader in(rest_, k_batch_depth);
  while (const auto tag = in.tag()) {
    if (tag == k_batch_records_tag) [[likely]] {
      if (!in.block(encoded)) return fail("the record ends after the batch");
      rest_ = in.rest();
      return true;
    }
    if (tag != k_batch_skip_tag) {
      if (!in.skip_field(tag)) return fail("unknown field is cut off");
      continue;
    }
    std::uint64_t count = 0;
    if (!in.varint(count) || count > UINT32_MAX || position_ + count > UINT32_MAX)
      return fail("invalid skip");
    position_ += count;
    if (position_ < stop) continue;
    rest_ = in.rest();
    return false;
  }
  if (!in.at_end()) return fail("no valid field tag");
  rest_ = {};
  return false;
}

bool batch_reader::next(record_view& record) {
  const auto before = rest_;
  byte_span encoded;
  if (!next_encoded(encoded)) return false;
  if (!decode_record(encoded, record)) {
    rest_ = before;
    return fail("malformed record");
  }
  ++position_;
  return true;
}

bool batch_reader::skip(std::uint64_t count) {
  byte_span encoded;
  const std::uint64_t stop = position_ + std::min(count, UINT64_MAX - position_);
  // Nearly every field is a record. This loop passes those without a call.
  for (field_reader in(rest_, k_batch_depth);
       position_ < stop && in.tag() == k_batch_records_tag && in.block(encoded); ++position_)
    rest_ = in.rest();
  for (; position_ < stop; ++position_) {
    if (!next_encoded(encoded, stop)) return position_ >= stop;
  }
  return true;
}

bool decode_record(byte_span encoded, record_view& record) {
  record = {};
  std::uint32_t header_count = 0;
  field_reader in(encoded, k_record_depth);
  while (const auto tag = in.tag()) {
    bool good = false;
    byte_span bytes;
    switch (tag) {
      case k_record_value_tag:
        good = in.block(record.value);
        break;
      case k_record_key_tag:
        good = in.block(bytes);
        record.key = bytes;
        break;
      case k_record_headers_tag: {
        header_view header;
        good = in.block(bytes) && decode_header(bytes, header);
        ++header_count;
        break;
      }
      case k_record_kind_tag: {
        std::uint64_t number = 0;
        good = in.varint(number);
        record.kind = kind_of(number);
        break;
      }
      case k_record_content_type_tag:
        good = in.utf8_block(record.content_type);
        break;
      case k_record_time_tag: {
        std::uint64_t number = 0;
        good = in.varint(number);
        record.producer_time_ms = WireFormatLite::ZigZagDecode64(number);
        break;
      }
      case k_record_tombstone_tag:
        good = in.flag(record.tombstone);
        break;
      default:
        good = in.skip_field(tag);
    }
    if (!good) return false;
  }
  record.headers = header_range(encoded, header_count);
  return in.at_end();
}

result<std::uint32_t> count_records(byte_span payload) {
  batch_reader reader(payload);
  record_view record;
  while (reader.next(record)) {
  }
  if (!reader.ok()) return reader.failure();
  if (reader.position() > UINT32_MAX)
    return error{errc::corruption, "a batch has too many offsets"};
  return static_cast<std::uint32_t>(reader.position());
}

void put_skip(std::string& batch, std::uint64_t count) {
  if (count != 0) put_numbers(batch, k_batch_skip_tag, count);
}

result<std::uint32_t> remove_records(
    shared_bytes& payload,
    const std::function<bool(std::uint64_t, const record_view&)>& is_removed) {
  batch_reader reader(payload.span());
  std::optional<std::string> rest;  // from the first removal on
  std::size_t same_bytes = 0;       // up to the last record before that
  std::uint64_t kept_to = 0;
  std::uint32_t kept = 0;
  record_view record;
  for (byte_span encoded; reader.next(encoded);) {
    const std::uint64_t place = reader.position() - 1;
    if (!decode_record(encoded, record))
      return error{errc::corruption, fmt::format("record {} of a batch is malformed", place)};
    if (is_removed(place, record)) {
      if (!rest) rest.emplace(payload.text().substr(0, same_bytes));
      continue;
    }
    if (rest) {
      put_skip(*rest, place - kept_to);
      put_numbers(*rest, k_batch_records_tag);
      put_text(*rest, as_text(encoded));
    } else {
      same_bytes = payload.size() - reader.rest().size();
    }
    kept_to = place + 1;
    ++kept;
  }
  if (!reader.ok()) return reader.failure();
  if (!rest) return kept;
  put_skip(*rest, reader.position() - kept_to);
  CAIRN_CHECK(rest->size() <= payload.size(), "a skip is larger than its records");
  payload = shared_bytes::from(*std::move(rest));
  return kept;
}

bool drop_front(shared_bytes& payload, std::uint64_t count) {
  batch_reader reader(payload.span());
  if (!reader.skip(count)) return false;
  const byte_span rest = reader.rest();
  std::string front;
  put_skip(front, reader.position() - count);
  payload = front.empty() ? payload.slice(payload.size() - rest.size(), rest.size())
                          : shared_bytes::from(std::move(front += as_text(rest)));
  return true;
}

}  // namespace cairn::proto
