#include "net/client/producer.hpp"

#include "net/client/record_json.hpp"

#include <fmt/format.h>

namespace cairn::net {

namespace {

// Limits of a node for one append.
constexpr std::size_t k_batch_records_max = 100'000;
constexpr std::size_t k_batch_bytes_max = 16'000'000;

error has_ended(const status& failure) {
  return {errc::unavailable,
          "the producer has ended: " + (failure ? "cancelled" : failure.error().detail)};
}

}  // namespace

result<std::unique_ptr<producer>> producer::open(client_options client, producer_options options) {
  if (options.batch_records > k_batch_records_max || options.batch_bytes > k_batch_bytes_max) {
    return error{errc::invalid_argument,
                 fmt::format("batch_records must be at most {}, and batch_bytes at most {}",
                             k_batch_records_max, k_batch_bytes_max)};
  }
  std::unique_ptr<producer> made(new producer(std::move(options)));
  client.interrupted = &made->ended_;
  auto opened = log_client::open(std::move(client));
  if (!opened) return opened.error();
  made->client_ = *std::move(opened);
  made->sender_ = std::thread(&producer::run, made.get());
  return made;
}

producer::~producer() {
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
  }
  has_work_.notify_one();
  if (sender_.joinable()) sender_.join();
}

status producer::enqueue(const client_record& record, callback done, bool waits) {
  if (record.value.size() > k_batch_bytes_max) {
    return error{errc::too_large,
                 fmt::format("the value is larger than {} bytes", k_batch_bytes_max)};
  }
  const auto object = to_record_object(record);
  if (!object) return object.error();
  const auto bytes = object->size() + sizeof(callback);
  std::unique_lock lock(mutex_);
  while (!ended_ && queue_bytes_ > 0 && queue_bytes_ + bytes > options_.queue_bytes) {
    awaited_count_ = queued_count_;
    has_work_.notify_one();
    if (!waits) return error{errc::overloaded, "the producer's queue is full"};
    has_settled_.wait(lock);
  }
  if (ended_) return has_ended(failure_);
  const bool starts_batch = queue_.empty() ||
                            queue_.back().callbacks.size() >= options_.batch_records ||
                            queue_.back().body.size() + object->size() > options_.batch_bytes;
  if (starts_batch) queue_.emplace_back().due = std::chrono::steady_clock::now() + options_.linger;
  auto& last = queue_.back();
  last.body.append(starts_batch ? R"({"records":[)" : ",").append(*object);
  last.callbacks.push_back(std::move(done));
  last.queue_bytes += bytes;
  queue_bytes_ += bytes;
  ++queued_count_;
  if (starts_batch || is_urgent()) has_work_.notify_one();
  return {};
}

status producer::send(const client_record& record, callback done) {
  return enqueue(record, std::move(done), true);
}

status producer::try_send(const client_record& record, callback done) {
  return enqueue(record, std::move(done), false);
}

result<std::uint64_t> producer::append(const client_record& record) {
  std::optional<result<std::uint64_t>> offset;
  const auto queued = send(record, [&](const auto& stored) {
    const std::lock_guard lock(mutex_);
    offset = stored;
  });
  if (!queued) return queued.error();
  std::unique_lock lock(mutex_);
  has_settled_.wait(lock, [&] { return offset.has_value(); });
  return *offset;
}

status producer::flush() {
  std::unique_lock lock(mutex_);
  const auto goal = awaited_count_ = queued_count_;
  has_work_.notify_one();
  has_settled_.wait(lock, [&] { return settled_count_ >= goal; });
  return failure_;
}

void producer::cancel() {
  const std::lock_guard lock(mutex_);
  ended_ = true;
  has_work_.notify_one();
}

// True if the oldest batch must not wait for more records.
bool producer::is_urgent() const {
  return closing_ || ended_ || awaited_count_ > settled_count_ || queue_.size() > 1 ||
         queue_.front().callbacks.size() >= options_.batch_records ||
         queue_.front().body.size() >= options_.batch_bytes;
}

result<receipt> producer::store(batch& next) {
  if (ended_) return has_ended(failure_);  // only this thread writes `failure_`
  auto stored =
      client_->append({options_.stream, "application/vnd.cairn.records+json", next.body += "]}"});
  if (stored || !client_->failure().outcome_unknown) return stored;
  return error{errc::outcome_unknown, stored.error().detail};
}

// Only one batch is in flight at a time, so a failure cannot change the order.
void producer::run() {
  std::unique_lock lock(mutex_);
  while (true) {
    has_work_.wait(lock, [&] { return closing_ || !queue_.empty(); });
    if (queue_.empty()) return;
    has_work_.wait_until(lock, queue_.front().due, [&] { return is_urgent(); });
    auto next = std::move(queue_.front());
    queue_.pop_front();
    lock.unlock();
    const auto stored = store(next);
    const auto count = next.callbacks.size();
    for (std::size_t i = 0; i < count; ++i) {
      if (const auto done = std::move(next.callbacks[i])) {
        done(stored ? result<std::uint64_t>(stored->offset + i) : stored.error());
      }
    }
    lock.lock();
    if (!stored && failure_) {
      failure_ = stored.error();
      ended_ = true;
    }
    queue_bytes_ -= next.queue_bytes;
    settled_count_ += count;
    has_settled_.notify_all();
  }
}

}  // namespace cairn::net
