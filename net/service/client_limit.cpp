#include "net/service/client_limit.hpp"

#include <algorithm>

namespace cairn::net {

client_limit::claim& client_limit::claim::operator=(claim&& other) noexcept {
  if (this == &other) return *this;
  release();
  of_ = other.of_;
  who_ = other.who_;
  amount_ = std::exchange(other.amount_, 0);
  return *this;
}

std::optional<failure> client_limit::claim::set(client_limit& of, subject_id who,
                                                std::uint64_t amount, std::uint64_t spare) {
  CAIRN_CHECK(amount_ == 0 || of_ == &of, "a claim moves to another limit");
  if (amount == amount_ && (amount == 0 || who == who_)) return std::nullopt;
  const std::lock_guard lock(of.mutex_);
  const std::uint64_t used = of.used_ - amount_ + amount;
  if (amount >= amount_) {
    const std::uint64_t more = who == who_ ? amount - amount_ : amount;
    if (auto why = of.shares_.refusal(who, more + spare, used - more, of.limit_))
      return failure{errc::overloaded, *std::move(why)};
    if (used + spare > of.limit_) {
      return failure{errc::overloaded,
                     fmt::format("too many {}; the limit is {}", of.shares_.what(), of.limit_)};
    }
  }
  of.shares_.remove(who_, amount_);
  of.shares_.add(who, amount);
  of.used_.store(used, std::memory_order_relaxed);
  of_ = &of;
  who_ = who;
  amount_ = amount;
  return std::nullopt;
}

void client_limit::claim::release() {
  if (amount_ == 0) return;
  const std::lock_guard lock(of_->mutex_);
  of_->shares_.remove(who_, amount_);
  of_->used_ -= std::exchange(amount_, 0);
}

bool request_memory::take(std::uint64_t more, std::uint64_t spare_max) {
  const std::lock_guard lock(mutex_);
  const std::uint64_t all = bytes_ + more;
  if (all > k_accounted_bytes && claim_.set(*of_, who_, all, std::min(all / 2, spare_max)))
    return false;
  bytes_ = all;
  return true;
}

void request_memory::shrink(std::uint64_t less) {
  const std::lock_guard lock(mutex_);
  CAIRN_CHECK(less <= bytes(), "a request gives back {} of {} bytes", less, bytes());
  bytes_ -= less;
  static_cast<void>(claim_.set(*of_, who_, std::min(bytes(), claim_.amount())));
}

}  // namespace cairn::net
