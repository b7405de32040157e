// The answer to a pull, until its protocol has sent it. Unlike the answer to a read, it cannot be
// produced again, so it stays in memory. It counts towards client_usage::request_bytes from before
// its records are taken, and is never evicted to make room.
#pragma once

#include "net/service/client_limit.hpp"
#include "storage/base/lease.hpp"

namespace cairn::net {

/// If it is destroyed before sent(), its leases are given back and use no attempt. Owner: the
/// thread of its request.
class pull_answer final : public answer_memory {
public:
  /// `usage` outlives it.
  pull_answer(client_usage& usage, subject_id who) : memory_(usage.request_bytes), who_(who) {}
  ~pull_answer() override {
    if (*fate_ == answer_fate::sending) *fate_ = answer_fate::broken;
  }

  /// While memory is tight, an answer is small or has one record, so that all workers get some.
  [[nodiscard]] bool grow(std::uint64_t bytes) override {
    const bool is_small = bytes_ == 0 || bytes_ + bytes <= k_read_step_bytes;
    return (is_small || !memory_.is_tight()) && resize(bytes_ + bytes);
  }
  void shrink(std::uint64_t bytes) override { resize(bytes_ - bytes); }
  /// Counts the encoded answer, which may be much larger than its records. overloaded: drop it.
  [[nodiscard]] std::optional<failure> hold(std::uint64_t encoded_bytes) {
    if (encoded_bytes <= bytes_ || resize(encoded_bytes)) return std::nullopt;
    return failure{errc::overloaded, std::string(k_no_memory_for_pull)};
  }
  /// Call it before the last bytes leave, because the worker may act on them at once.
  void sent() { *fate_ = answer_fate::sent; }
  [[nodiscard]] std::shared_ptr<const answer_fate> fate() const { return fate_; }

private:
  /// Leaves room for a large append, so that workers that do not read keep out no writer.
  bool resize(std::uint64_t bytes) {
    const auto spare = std::min<std::uint64_t>(memory_.limit() / 6, 20 * k_mib_bytes);
    if (claim_.set(memory_, who_, bytes > k_accounted_bytes ? bytes : 0, spare)) return false;
    bytes_ = bytes;
    return true;
  }

  client_limit& memory_;
  const subject_id who_;
  client_limit::claim claim_;
  std::uint64_t bytes_ = 0;
  const std::shared_ptr<answer_fate> fate_ = std::make_shared<answer_fate>(answer_fate::sending);
};

}  // namespace cairn::net
