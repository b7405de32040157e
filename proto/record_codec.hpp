#pragma once
// Encodes and decodes the wire format of cairn.v1.RecordBatch, without a message object per record.
// Every append and read goes through here. The generated classes (proto/cairn/v1/record.pb.h) are
// the reference that the tests compare with, in both directions.
//
// Wire format: https://protobuf.dev/programming-guides/encoding. Unknown fields are skipped. If a
// field occurs twice, the last one wins, as in the generated classes.
//
// A stored batch may have *skips* between its records: field 4, a count of removed offsets.

#include "storage/base/bytes.hpp"
#include "storage/base/result.hpp"

#include <cstdint>
#include <functional>
#include <iterator>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace cairn::proto {

/// The kind of a value: cairn.v1.ValueKind. A number that this version does not know is read as
/// `bytes`.
enum class value_kind : std::uint8_t { json = 0, text = 1, bytes = 2 };

/// One header of a record: a UTF-8 name as the client spelt it, and any bytes.
struct header_view {
  std::string_view name;
  byte_span value;
  bool is_null = false;  ///< from a Kafka client; the value is empty
};

/// The headers of an encoded record, read on the fly in their order. Valid as long as the batch is.
class header_range {
public:
  class iterator {
  public:
    using value_type = header_view;
    using difference_type = std::ptrdiff_t;
    iterator() = default;
    explicit iterator(byte_span rest) : rest_(rest) { advance(); }
    [[nodiscard]] const header_view& operator*() const { return current_; }
    [[nodiscard]] const header_view* operator->() const { return &current_; }
    iterator& operator++() {
      advance();
      return *this;
    }
    void operator++(int) { advance(); }
    [[nodiscard]] bool operator==(std::default_sentinel_t) const { return at_end_; }

  private:
    void advance();
    byte_span rest_;
    header_view current_;
    bool at_end_ = true;
  };

  header_range() = default;
  /// @pre `encoded_record` is a Record that batch_reader has accepted. `count` is the number of its
  /// headers.
  header_range(byte_span encoded_record, std::uint32_t count)
      : encoded_record_(encoded_record), count_(count) {}

  [[nodiscard]] iterator begin() const {
    return count_ == 0 ? iterator{} : iterator{encoded_record_};
  }
  [[nodiscard]] static std::default_sentinel_t end() { return {}; }
  [[nodiscard]] std::uint32_t size() const { return count_; }
  [[nodiscard]] bool empty() const { return count_ == 0; }

private:
  byte_span encoded_record_;
  std::uint32_t count_ = 0;
};

/// One record inside a batch. Everything in it points into the batch.
struct record_view {
  byte_span value;
  std::optional<byte_span> key;
  header_range headers;
  value_kind kind = value_kind::json;
  std::string_view content_type;  ///< empty: the usual one of `kind`, see usual_content_type()
  std::optional<std::int64_t> producer_time_ms{};  ///< from a Kafka client; any number
  bool tombstone = false;                          ///< its value was null, and is empty
};

/// One record to be encoded.
struct new_record {
  byte_span value;
  std::optional<byte_span> key;
  std::span<const header_view> headers;
  value_kind kind = value_kind::json;
  std::string_view content_type;                   ///< empty: the usual one of `kind`
  std::optional<std::int64_t> producer_time_ms{};  ///< from a Kafka client; any number
  bool tombstone = false;                          ///< its value was null, and is empty
};

/// application/json, text/plain or application/octet-stream.
[[nodiscard]] std::string_view usual_content_type(value_kind kind);

/// The content type to answer with: the one that was sent, or the usual one.
[[nodiscard]] inline std::string_view content_type_of(const record_view& record) {
  return record.content_type.empty() ? usual_content_type(record.kind) : record.content_type;
}

/// A finished batch: a serialized cairn.v1.RecordBatch and how many records it holds.
struct encoded_records {
  shared_bytes payload;
  std::uint32_t record_count = 0;
};

/// Encodes records one after the other into one buffer. Not thread-safe. The caller bounds what it
/// appends: a batch of 2 GiB or more aborts.
class batch_encoder {
public:
  batch_encoder() = default;
  /// Reserves `size_bytes` for encoded records, so that the buffer is never reallocated. A value
  /// needs at most its own size plus k_record_overhead_bytes.
  explicit batch_encoder(std::size_t size_bytes) { reserve(size_bytes); }

  /// Largest overhead of a record without key, headers and content type.
  static constexpr std::size_t k_record_overhead_bytes = 14;

  void reserve(std::size_t size_bytes);

  /// Copies `record` after the ones before it. @pre header names and content type are UTF-8.
  void append(const new_record& record);

  /// The frequent case: a value without key, headers and content type.
  void append(byte_span value, value_kind kind);

  [[nodiscard]] std::size_t size_bytes() const { return size_; }
  [[nodiscard]] std::uint32_t record_count() const { return record_count_; }

  /// Returns the batch; the encoder is empty afterwards and can be used again.
  [[nodiscard]] encoded_records finish();

private:
  std::byte* grow(std::size_t more_bytes);

  std::shared_ptr<std::byte[]> buffer_;
  std::size_t capacity_ = 0;
  std::size_t size_ = 0;
  std::uint32_t record_count_ = 0;
};

/// Iterates over the records of a batch without copying.
///
///   batch_reader reader(payload);
///   record_view record;
///   while (reader.next(record)) use(record);
///   if (!reader.ok()) return reader.failure();
///
/// Every byte is bounds-checked: a malformed batch ends the walk with errc::corruption that names
/// the record and the position, and nothing outside the batch is ever read.
class batch_reader {
public:
  /// `payload` must outlive the reader and the views it gives.
  explicit batch_reader(byte_span payload);

  /// Reads the next record into `record`. False at the end, or when the batch is malformed.
  [[nodiscard]] bool next(record_view& record);
  /// Likewise, but leaves the cairn.v1.Record undecoded.
  [[nodiscard]] bool next(byte_span& encoded) {
    if (!next_encoded(encoded)) return false;
    ++position_;
    return true;
  }

  /// Passes `count` offsets, looking only at lengths. If they end inside a skip, it passes all of
  /// that: see position(). False when there are fewer, or when the batch is malformed.
  [[nodiscard]] bool skip(std::uint64_t count);

  /// Offsets passed so far, with removed ones. The record from next() is at position() - 1.
  [[nodiscard]] std::uint64_t position() const { return position_; }

  /// The remaining records, as a batch that starts at position().
  [[nodiscard]] byte_span rest() const { return rest_; }
  [[nodiscard]] bool ok() const { return failed_.ok(); }
  /// corruption. @pre `!ok()`.
  [[nodiscard]] const error& failure() const { return failed_.error(); }

private:
  /// Also false if a skip reaches position `stop`.
  [[nodiscard]] bool next_encoded(byte_span& encoded, std::uint64_t stop = UINT64_MAX);
  bool fail(std::string_view what);

  const std::byte* begin_ = nullptr;
  byte_span rest_;
  std::uint64_t position_ = 0;
  status failed_;
};

/// Decodes one serialized cairn.v1.Record. False when it is malformed.
[[nodiscard]] bool decode_record(byte_span encoded, record_view& record);

/// Checks every record of `payload`. Returns the number of offsets. corruption.
[[nodiscard]] result<std::uint32_t> count_records(byte_span payload);

/// Appends a skip to a batch, unless `count` is 0. A batch has fewer than 2^32 offsets.
void put_skip(std::string& batch, std::uint64_t count);

/// Replaces the records for which `is_removed(place, record)` is true with skips. `place` counts
/// offsets from 0. The payload never grows, and is not copied if all stay. Returns how many records
/// are left. corruption: it is malformed, and unchanged.
[[nodiscard]] result<std::uint32_t> remove_records(
    shared_bytes& payload,
    const std::function<bool(std::uint64_t, const record_view&)>& is_removed);

/// Cuts off exactly `count` offsets. False: it has fewer or is malformed, and is unchanged.
[[nodiscard]] bool drop_front(shared_bytes& payload, std::uint64_t count);

}  // namespace cairn::proto
