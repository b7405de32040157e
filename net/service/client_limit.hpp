#pragma once
// The limits of one node that its clients share: see storage/base/shared_limit.hpp for the rule.

#include "net/limits.hpp"
#include "net/service/failure.hpp"
#include "storage/base/answer_memory.hpp"
#include "storage/base/shared_limit.hpp"

#include <atomic>
#include <memory>
#include <mutex>
#include <utility>

namespace cairn::net {

/// Thread-safe. Outlives its claims.
class client_limit {
public:
  /// `what`: a literal that names it for clients, in the plural.
  client_limit(std::string_view what, std::uint64_t limit) : limit_(limit), shares_(what) {}

  [[nodiscard]] std::uint64_t limit() const { return limit_; }
  [[nodiscard]] std::uint64_t used() const { return used_.load(std::memory_order_relaxed); }
  /// True if nothing should be taken or kept just for speed.
  [[nodiscard]] bool is_tight() const { return used() > limit_ / 4; }

  /// What one request or connection holds, until it is destroyed. Owner: one thread at a time.
  class claim {
  public:
    claim() = default;
    ~claim() { release(); }
    claim(claim&& other) noexcept { *this = std::move(other); }
    claim& operator=(claim&& other) noexcept;

    /// Holds `amount` of `of` for `who`, instead of what it held. Getting smaller always succeeds.
    /// overloaded: the limit, or the subject's share of it, is used up; the claim is unchanged.
    /// It grows only if `spare` more would be granted too. @pre it holds nothing of another limit.
    [[nodiscard]] std::optional<failure> set(client_limit& of, subject_id who,
                                             std::uint64_t amount = 1, std::uint64_t spare = 0);
    void release();
    [[nodiscard]] std::uint64_t amount() const { return amount_; }

  private:
    client_limit* of_ = nullptr;
    subject_id who_ = k_no_subject;
    std::uint64_t amount_ = 0;
  };

private:
  const std::uint64_t limit_;
  std::mutex mutex_;                     // guards the rest
  std::atomic<std::uint64_t> used_ = 0;  // may be read without it
  shared_limit shares_;
};

/// What the clients of all threads and protocols use together.
struct client_usage {
  explicit client_usage(const gateway_limits& limits)
      : subject_connections("connections", limits.max_connections),
        waiting_readers("waiting readers", limits.waiting_readers),
        memory_(std::make_shared<client_limit>("bytes of request memory", limits.max_held_bytes)) {}

  /// Decoding a request briefly takes several times its size. So while memory is tight, the threads
  /// decode large ones in turn. Hold the result only while computing.
  [[nodiscard]] std::unique_lock<std::mutex> turn_to_decode(std::size_t bytes) {
    if (bytes < 2 * k_mib_bytes || !request_bytes.is_tight()) return {};
    return std::unique_lock(decoding_);
  }

  std::atomic<std::size_t> connections{0};  ///< with or without a subject
  client_limit subject_connections;
  client_limit waiting_readers;  ///< only those with a subject; the node limits all of them

private:
  friend class request_memory;
  const std::shared_ptr<client_limit> memory_;  // an actor may hold some after the gateway stops
  std::mutex decoding_;

public:
  client_limit& request_bytes = *memory_;
};

/// What one request and its answer hold of client_usage::request_bytes. The first k_accounted_bytes
/// are always granted. Thread-safe.
class request_memory final : public answer_memory {
public:
  request_memory(const client_usage& usage, subject_id who) : of_(usage.memory_), who_(who) {}

  /// For what the client has sent. False: there is not enough, and nothing was taken.
  [[nodiscard]] bool hold(std::uint64_t more) { return take(more, 0); }
  /// Leaves some free, so that answers that nobody reads do not keep out the same subject's
  /// appends.
  [[nodiscard]] bool grow(std::uint64_t more) override { return take(more, 20 * k_mib_bytes); }
  void shrink(std::uint64_t less) override;
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

private:
  [[nodiscard]] bool take(std::uint64_t more, std::uint64_t spare_max);

  const std::shared_ptr<client_limit> of_;
  const subject_id who_;
  std::mutex mutex_;  // guards changes of the rest
  std::atomic<std::uint64_t> bytes_ = 0;
  client_limit::claim claim_;
};

}  // namespace cairn::net
