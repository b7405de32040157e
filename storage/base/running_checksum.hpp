// The checksum of bytes that are never in memory at once.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

namespace cairn {

class running_checksum {
public:
  running_checksum();
  ~running_checksum();
  void add(std::string_view bytes);
  /// Equals checksum64() of all that was added.
  [[nodiscard]] std::uint64_t value() const;

private:
  struct state;
  std::unique_ptr<state> state_;
};

}  // namespace cairn
