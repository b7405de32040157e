#include "storage/objects/object_reader.hpp"

#include <algorithm>

namespace cairn::storage {
namespace {

constexpr std::uint64_t k_chunk_bytes = object_reader::k_chunk_bytes;
constexpr std::uint64_t k_request_chunks_max = 64;
constexpr std::size_t k_prefetches_max = 4;
constexpr std::uint64_t k_idle_store_ns = 20'000'000'000;

// Chunks are counted so that the last one is full, because most readers start at the end.
std::uint64_t padding_of(const stored_object& object) {
  return (k_chunk_bytes - object.size_bytes % k_chunk_bytes) % k_chunk_bytes;
}

std::uint64_t chunk_at(const stored_object& object, std::uint64_t at) {
  return (at + padding_of(object)) / k_chunk_bytes;
}

std::uint64_t start_of(const stored_object& object, std::uint64_t chunk) {
  return chunk == 0 ? 0 : chunk * k_chunk_bytes - padding_of(object);
}

}  // namespace

object_reader::object_reader(env& env, std::shared_ptr<object_target> target, std::string directory,
                             std::uint64_t cache_bytes)
    : env_(env),
      target_(std::move(target)),
      cache_bytes_(cache_bytes),
      cache_(env, std::move(directory), cache_bytes) {}

object_reader::~object_reader() {
  ending_ = true;
  if (prefetcher_.joinable()) prefetcher_.join();
}

result<shared_bytes> object_reader::read(const stored_object& object, std::uint64_t at,
                                         std::uint64_t size_bytes) {
  CAIRN_CHECK(at <= object.size_bytes && size_bytes <= object.size_bytes - at,
              "{} bytes at {} are not within {}", size_bytes, at, object.name);
  const std::uint64_t end = at + size_bytes;
  const std::uint64_t wanted_end = end > object.tail_at ? object.size_bytes : end;
  std::string joined;
  while (at < end) {
    const std::uint64_t number = chunk_at(object, at);
    const auto bytes = chunk(object, number, chunk_at(object, wanted_end - 1) + 1);
    if (!bytes) return bytes.error();
    const std::uint64_t skipped = at - start_of(object, number);
    const shared_bytes piece = bytes->slice(skipped, std::min(end - at, bytes->size() - skipped));
    if (piece.size() == size_bytes) return piece;
    joined += piece.text();
    at += piece.size();
  }
  return shared_bytes::from(std::move(joined));
}

result<shared_bytes> object_reader::chunk(const stored_object& object, std::uint64_t first,
                                          std::uint64_t end) {
  const auto id = [&object](std::uint64_t number) { return chunk_id{object.id, number}; };
  std::unique_lock lock(mutex_, std::defer_lock);
  for (;; lock.unlock()) {
    if (auto found = cache_.find(id(first))) return *std::move(found);
    lock.lock();
    while (fetching_.contains(id(first))) {
      const auto awaited = fetching_.at(id(first));
      fetched_.wait(lock, [&] { return awaited->has_value(); });
      // Otherwise each of these readers would wait for a silent bucket in turn.
      if ((*awaited)->code() == errc::unavailable) return (*awaited)->error();
    }
    if (!cache_.has(id(first))) break;
  }
  // One chunk before this one proves little, because a block may lie across two.
  std::uint64_t streak = 0;
  while (streak < std::min(first, k_request_chunks_max) && cache_.has(id(first - streak - 1)))
    ++streak;
  end = std::min({std::max(end, first + (streak > 1 ? 4 * streak : 1)),
                  first + k_request_chunks_max, chunk_at(object, object.size_bytes)});
  const auto outcome = std::make_shared<std::optional<status>>();
  std::uint64_t next = first;
  while (next < end && !cache_.has(id(next)) && fetching_.emplace(id(next), outcome).second)
    ++next;
  lock.unlock();
  auto bytes = fetch(object, first, next);
  lock.lock();
  fetching_.erase(fetching_.find(id(first)), fetching_.lower_bound(id(next)));
  *outcome = bytes ? status() : bytes.error();
  fetched_.notify_all();
  return bytes;
}

// Returns the first chunk, because the cache may have dropped it before it can be asked.
result<shared_bytes> object_reader::fetch(const stored_object& object, std::uint64_t first,
                                          std::uint64_t end) {
  CAIRN_CHECK(first < end, "no chunk of {} is wanted", object.name);
  const std::uint64_t at = start_of(object, first);
  const auto bytes = request(object, at, start_of(object, end) - at);
  if (!bytes) return bytes.error();
  const auto piece = [&](std::uint64_t number) {
    const std::uint64_t start = start_of(object, number);
    return bytes->slice(start - at, start_of(object, number + 1) - start);
  };
  for (std::uint64_t number = first; number < end; ++number)
    cache_.put({object.id, number}, shared_bytes::copy_of(piece(number).span()));
  return piece(first);
}

result<shared_bytes> object_reader::request(const stored_object& object, std::uint64_t at,
                                            std::uint64_t size_bytes) {
  std::unique_lock lock(mutex_);
  if (outage_ && env_.monotonic_ns() < try_at_ns_) return *outage_;
  try_at_ns_ = UINT64_MAX;
  result<std::unique_ptr<object_store>> store = std::unique_ptr<object_store>();
  if (!idle_stores_.empty()) {
    store = std::move(idle_stores_.back().first);
    idle_stores_.pop_back();
  }
  lock.unlock();
  if (*store == nullptr) store = target_->open(object_target::patience::client_waits);
  auto bytes = store ? (*store)->get_range(object.name, at, size_bytes) : store.error();
  lock.lock();
  if (store) idle_stores_.emplace_back(*std::move(store), env_.monotonic_ns());
  ++counts_.requests;
  counts_.bytes += bytes ? size_bytes : 0;
  counts_.failures += bytes ? 0 : 1;
  if (bytes.code() != errc::unavailable) {
    failing_.reset();
    outage_.reset();
  } else if (failing_ && (outage_ || *failing_ != object.id)) {
    outage_ = bytes.error();
  } else {
    failing_ = object.id;
  }
  try_at_ns_ = env_.monotonic_ns() + k_outage_ns;
  return bytes;
}

status object_reader::probe(const stored_object& object) {
  const auto byte = request(object, std::max<std::uint64_t>(object.size_bytes, 1) - 1, 1);
  return byte ? status() : byte.error();
}

void object_reader::close_idle() {
  std::vector<std::unique_ptr<object_store>> closed;  // without the lock
  const std::lock_guard lock(mutex_);
  while (!idle_stores_.empty() &&
         env_.monotonic_ns() - idle_stores_.front().second >= k_idle_store_ns) {
    closed.push_back(std::move(idle_stores_.front().first));
    idle_stores_.pop_front();
  }
}

void object_reader::prefetch(const stored_object& object) {
  if (target_->threads_max() == 0 || object.size_bytes == 0 ||
      object.size_bytes > std::max(cache_bytes_, chunk_cache::k_memory_bytes) / 8)
    return;
  const std::lock_guard lock(mutex_);
  if (prefetches_.size() == k_prefetches_max ||
      std::ranges::find(prefetches_, object.id, &stored_object::id) != prefetches_.end())
    return;
  prefetches_.push_back(object);
  if (prefetches_.size() > 1) return;
  if (prefetcher_.joinable()) prefetcher_.join();  // it no longer needs the lock
  prefetcher_ = std::thread([this] { run_prefetches(); });
}

// A failure is left to the reader that needs the bytes.
void object_reader::run_prefetches() {
  for (std::unique_lock lock(mutex_); !prefetches_.empty(); prefetches_.pop_front()) {
    const stored_object object = prefetches_.front();
    lock.unlock();
    const std::uint64_t end = chunk_at(object, object.size_bytes);
    for (std::uint64_t number = 0; number < end && !ending_; ++number) {
      if (!cache_.has({object.id, number}) && !chunk(object, number, end)) break;
    }
    lock.lock();
  }
}

// Starting a thread takes a thousandth of the time of a request, so none is kept.
void object_reader::in_parallel(std::size_t count, const std::function<void(std::size_t)>& work) {
  std::atomic<std::size_t> next = 0;
  const auto take = [&] {
    for (std::size_t i = next++; i < count; i = next++)
      work(i);
  };
  std::unique_lock lock(mutex_);
  const std::size_t helpers =
      std::min(std::max<std::size_t>(count, 1) - 1, target_->threads_max() - threads_);
  threads_ += helpers;
  lock.unlock();
  {
    std::vector<std::jthread> threads;
    while (threads.size() < helpers && next < count)
      threads.emplace_back(take);
    take();
  }
  lock.lock();
  threads_ -= helpers;
}

object_read_counts object_reader::counts() const {
  const std::lock_guard lock(mutex_);
  return counts_;
}

}  // namespace cairn::storage
