// Lets streams with equal settings share them. A million streams usually have a few different ones.
#pragma once

#include "storage/base/checksum.hpp"
#include "storage/base/stream.hpp"

#include <memory>

namespace cairn::actors {

/// A small cache: a miss only costs memory. Pure. Owner: one thread at a time.
class settings_pool {
public:
  [[nodiscard]] std::shared_ptr<const stream_settings> share(const stream_settings& settings) {
    const byte_span bytes(std::as_bytes(std::span(&settings, 1)));
    auto& known = recent_.at(checksum64(bytes) % recent_.size());
    if (!known || *known != settings) known = std::make_shared<const stream_settings>(settings);
    return known;
  }

private:
  std::array<std::shared_ptr<const stream_settings>, 256> recent_;
};

}  // namespace cairn::actors
