#pragma once
// Spreads a batch over the partitions of a topic. It stays one append: all of it is stored or
// nothing, and one producer numbers the batches of all partitions. Pure.

#include "apps/cairn/append/line_batch.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::cli {

struct topic_layout {
  std::uint32_t partitions = 1;
  std::uint64_t stream_id = 0;  ///< of partition 0
};

/// The partition that Java's producer chooses for this key. @pre `partitions` > 0
[[nodiscard]] std::uint32_t partition_of_key(std::string_view key, std::uint32_t partitions);

/// The same for an object of line_batch::for_each_object(). Nothing: it has no key.
[[nodiscard]] std::optional<std::uint32_t> partition_of_object(std::string_view object,
                                                               std::uint32_t partitions);

/// The body of POST /v1/append. Its first part is always `stream`, partition 0, to which the
/// append's identity belongs. Records without a key go to one partition after another, in runs.
/// `identity` chooses the first, so that a repeated command sends the same body.
[[nodiscard]] std::string topic_body(const line_batch& batch, std::string_view stream,
                                     const topic_layout& topic, std::string_view identity);

}  // namespace cairn::cli
