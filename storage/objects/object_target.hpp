// A place with objects, for a program with several threads: each opens a store of its own.
#pragma once

#include "storage/objects/object_store.hpp"

#include <memory>

namespace cairn::storage {

/// Thread-safe. Must outlive its stores.
class object_target {
public:
  enum class patience : std::uint8_t {
    client_waits,  ///< a request gives up within seconds
    background,
  };

  virtual ~object_target() = default;

  /// Uses no network. invalid_argument: the settings or credentials are unusable.
  [[nodiscard]] virtual result<std::unique_ptr<object_store>> open(patience how) = 0;
  /// Makes the requests of all its stores fail soon, now and later.
  virtual void interrupt() {}
  /// The longest time for which a request that is still being tried has made no progress.
  [[nodiscard]] virtual std::uint64_t silence_ms() const { return 0; }
  /// How many threads a reader may start for requests. 0: all run on the caller's.
  [[nodiscard]] virtual std::size_t threads_max() const { return 0; }
  /// Its path or URL, for messages.
  [[nodiscard]] virtual std::string name() const = 0;
};

}  // namespace cairn::storage
