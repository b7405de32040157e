#pragma once
// Appends single records to one stream in batches, each record once and in order.

#include "net/client/log_client.hpp"

#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>

namespace cairn::net {

struct producer_options {
  std::string stream = "default";
  std::size_t batch_records = 10'000;               ///< at most 100,000
  std::size_t batch_bytes = std::size_t{1} << 20U;  ///< at most 16,000,000
  /// How long a batch that is not full waits for more records. A batch also fills while the
  /// previous one is in flight, so zero suits most programs.
  std::chrono::milliseconds linger{0};
  /// Memory for records that are not acknowledged yet. A single larger record is accepted.
  std::size_t queue_bytes = std::size_t{16} << 20U;
};

/// Thread-safe. Owns a thread, which sends the batches and runs the callbacks.
///
/// If a batch fails permanently, the producer stops, to prevent gaps. Records that may be stored
/// get outcome_unknown. With any other error they are not stored.
class producer {
public:
  /// Receives the record's offset. Must not throw, and may call only try_send() and cancel().
  using callback = std::function<void(const result<std::uint64_t>&)>;

  /// invalid_argument: as for log_client, or a limit is out of range. cancel() takes the place of
  /// `client.interrupted`.
  static result<std::unique_ptr<producer>> open(client_options client,
                                                producer_options options = {});
  /// Sends what is queued first. Call cancel() to skip that.
  ~producer();

  /// Queues a record. Waits while the queue is full, which happens when the cluster is overloaded.
  /// On success, `done` is called exactly once. invalid_argument, too_large: the record is invalid;
  /// unavailable: the producer has ended.
  status send(const client_record& record, callback done = {});
  /// As send(), but fails with `overloaded` instead of waiting.
  status try_send(const client_record& record, callback done = {});
  /// As send(), and waits for the offset.
  result<std::uint64_t> append(const client_record& record);

  /// Waits for the callbacks of all records queued so far. Returns the first failure of a batch.
  status flush();
  /// Ends the producer: all waiting calls and queued records fail within 100 ms.
  void cancel();

private:
  struct batch {
    std::string body;
    std::vector<callback> callbacks;
    std::size_t queue_bytes = 0;
    std::chrono::steady_clock::time_point due;
  };

  explicit producer(producer_options options) : options_(std::move(options)) {}
  status enqueue(const client_record& record, callback done, bool waits);
  [[nodiscard]] bool is_urgent() const;
  result<receipt> store(batch& next);
  void run();

  const producer_options options_;
  std::atomic<bool> ended_{false};
  std::unique_ptr<log_client> client_;
  std::mutex mutex_;
  std::condition_variable has_work_;
  std::condition_variable has_settled_;
  // Guarded by mutex_.
  std::deque<batch> queue_;
  std::size_t queue_bytes_ = 0;  // including the batch in flight
  std::uint64_t queued_count_ = 0;
  std::uint64_t settled_count_ = 0;
  std::uint64_t awaited_count_ = 0;  // records below this must not linger
  status failure_;
  bool closing_ = false;
  std::thread sender_;
};

}  // namespace cairn::net
