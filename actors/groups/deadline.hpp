// One queue for all timeouts of the coordinator.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace cairn::groups {

class group;

/// A place in the queue, which must outlive it. Equal times keep the order in which they were set.
class deadline {
public:
  using queue = std::multimap<std::uint64_t, deadline*>;

  /// `member` is empty for the deadline of the group itself.
  deadline(queue& all, group& of, std::string member)
      : all_(all), of_(of), member_(std::move(member)) {}
  ~deadline() { clear(); }
  deadline(const deadline&) = delete;
  deadline& operator=(const deadline&) = delete;

  void set(std::uint64_t at_ms) {
    clear();
    place_ = all_.emplace(at_ms, this);
  }
  void clear() {
    if (place_) all_.erase(*place_);
    place_.reset();
  }
  [[nodiscard]] bool is_set() const { return place_.has_value(); }
  [[nodiscard]] group& of() const { return of_; }
  [[nodiscard]] const std::string& member() const { return member_; }

private:
  queue& all_;
  group& of_;
  std::string member_;
  std::optional<queue::iterator> place_;
};

}  // namespace cairn::groups
