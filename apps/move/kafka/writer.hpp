// Writes records to Kafka, in transactions that also commit offsets.
#pragma once

#include "apps/move/kafka/link.hpp"

namespace cairn::moving {

/// What the open transaction has written to one partition.
struct written_records {
  std::uint64_t first = 0;  ///< the offsets that Kafka gave them are in [first, end)
  std::uint64_t end = 0;
  std::uint64_t count = 0;
  std::vector<std::uint64_t> sources;  ///< the offset that each has in Cairn
  rd_kafka_resp_err_t refused = RD_KAFKA_RESP_ERR_NO_ERROR;
};

/// After an error, only destroy it. That aborts the open transaction, if Kafka can be reached.
class kafka_writer {
public:
  /// Of one transaction. Kafka stores its offsets as one batch, which must stay below 1 MB.
  static constexpr std::size_t k_partitions_max = 1000;

  /// `name` is the transactional id, and the group of the offsets. `link` outlives it.
  kafka_writer(kafka_link& link, std::string name) : link_(link), name_(std::move(name)) {}
  kafka_writer(const kafka_writer&) = delete;
  kafka_writer& operator=(const kafka_writer&) = delete;
  ~kafka_writer();

  /// Call it first. It fences earlier writers of this name, and ends their transactions. Only a
  /// batch of one record is larger than `batch_bytes`.
  status start(std::uint64_t batch_bytes);
  /// @pre its time is not 0, which librdkafka would replace with the present.
  status add(const partition_id& to, std::uint64_t source, const proto::new_record& record);
  /// True when it is time to commit.
  [[nodiscard]] bool is_full() const;
  /// Waits until Kafka has all records. Then written() is complete.
  status flush();
  [[nodiscard]] const by_partition<written_records>& written() const { return written_; }
  /// After an error, Kafka has both records and offsets, or neither. @pre flush() has succeeded.
  status commit(const by_partition<committed_offset>& offsets);

private:
  status begin();
  status call(std::string_view what, const std::function<rd_kafka_error_t*()>& step);

  kafka_link& link_;
  const std::string name_;
  rd_kafka_t* producer_ = nullptr;
  bool is_open_ = false;
  kafka_link::clock::time_point opened_;
  std::uint64_t weight_max_ = std::uint64_t{1} << 20U;  // grows while transactions are quick
  by_partition<written_records> written_;
  std::uint64_t weight_ = 0;  // of those, as bytes of memory
};

}  // namespace cairn::moving
