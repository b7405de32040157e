// A small question can have a large answer. Whoever builds such an answer asks for its memory
// first.
#pragma once

#include <cstdint>
#include <memory>

namespace cairn {

/// Thread-safe. What it has granted is given back when it is destroyed.
class answer_memory {
public:
  virtual ~answer_memory() = default;
  /// False: there is not enough now, and nothing was taken.
  [[nodiscard]] virtual bool grow(std::uint64_t bytes) = 0;
  /// @pre so much was granted.
  virtual void shrink(std::uint64_t bytes) = 0;
};

/// Points to the same as `what`, and keeps `memory` until its last copy is gone.
template <class T>
[[nodiscard]] std::shared_ptr<T> counted_in(const std::shared_ptr<answer_memory>& memory,
                                            const std::shared_ptr<T>& what) {
  return {
      std::make_shared<std::pair<std::shared_ptr<answer_memory>, std::shared_ptr<T>>>(memory, what),
      what.get()};
}

}  // namespace cairn
