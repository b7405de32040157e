// Turns Kafka's record batches (format 2) into Cairn's records, and back.
#pragma once

#include "net/kafka/codecs.hpp"
#include "net/kafka/errors.hpp"
#include "proto/record_codec.hpp"
#include "storage/base/units.hpp"

namespace cairn::net::kafka {

/// Of the records of one batch, after decompression.
inline constexpr std::size_t k_batch_bytes_max = 16 * k_mib_bytes;
inline constexpr std::size_t k_headers_max = 65'536;  ///< of one record

/// What the topic asks of its records.
struct batch_rules {
  std::uint64_t max_record_bytes = k_mib_bytes;
  bool needs_keys = false;
  bool keeps_times = true;  ///< false: the log's time replaces the producer's
};

/// An idempotent producer's place. The numbers are not negative.
struct batch_producer {
  std::int64_t id = 0;
  std::int16_t epoch = 0;
  std::int32_t sequence = 0;
};

/// One batch of a Produce request.
struct produced_batch {
  refusal refused{};  ///< if set, it has no records
  proto::encoded_records records{};
  std::optional<batch_producer> producer{};  ///< set as soon as the header could be read
  std::size_t work_bytes = 0;                ///< how much was decompressed or copied
  bool is_transactional = false;             ///< then it has a producer
};

/// Checks everything. Thread-safe. Memory is bounded by k_batch_bytes_max, whatever the input says.
[[nodiscard]] produced_batch decode_batch(std::string_view bytes, const batch_rules& rules);

/// JSON, text or bytes. `readable_end` is the end of the memory that `value` lies in. Thread-safe.
[[nodiscard]] proto::value_kind kind_of_value(std::string_view value, const char* readable_end);

/// Reads only its producer.
[[nodiscard]] produced_batch skip_batch(std::string_view bytes);

/// What moves a consumer past a gap that no record follows.
enum class gap_form : std::uint8_t {
  control_batch,  ///< a commit marker at its last offset, of a producer that does not exist
  empty_batch,    ///< for clients that would show a marker as a record; it stalls others
};

/// Appends uncompressed batches to a string. The offsets of its records must rise.
class batch_writer {
public:
  /// `to` outlives it. `shows_log_time`: the topic's timestamps are LogAppendTime.
  batch_writer(std::string& to, bool shows_log_time) : to_(to), shows_log_time_(shows_log_time) {}

  /// False: the string would grow beyond `bytes_max`, and is unchanged.
  [[nodiscard]] bool add(const proto::record_view& record, record_offset offset, unix_ms log_ms,
                         std::size_t bytes_max);
  /// Likewise, for the offsets [first, end). @pre there is one.
  [[nodiscard]] bool add_gap(record_offset first, record_offset end, gap_form form,
                             std::size_t bytes_max);
  /// Completes the last batch. The string is not valid before.
  void finish();

private:
  std::string& to_;
  bool shows_log_time_;
  // The open batch, if it has records.
  std::uint32_t count_ = 0;
  std::size_t start_ = 0;
  record_offset base_offset_;
  std::uint32_t last_delta_ = 0;
  std::int64_t base_ms_ = 0;
  std::int64_t max_ms_ = 0;
};

/// Compresses each batch of a batch_writer that gets smaller by that. Thread-safe.
/// @pre format != codec::none
[[nodiscard]] std::string compress_batches(codec format, std::string_view batches);

/// The timestamp that a Kafka client sees.
[[nodiscard]] inline std::int64_t time_of(const proto::record_view& record, unix_ms log_ms,
                                          bool shows_log_time) {
  return shows_log_time ? log_ms : record.producer_time_ms.value_or(log_ms);
}

}  // namespace cairn::net::kafka
