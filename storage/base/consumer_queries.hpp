// Reads about subscriptions and cursors. A query that names a subscription fails with
// subscription_not_found.
#pragma once

#include "storage/base/ids.hpp"

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace cairn {

namespace v1 {
class ConsumerReply;
class SeekOptions;
}  // namespace v1

struct consumers_reply {
  std::shared_ptr<const v1::ConsumerReply> consumers{};  ///< not null; has a part for each query
};

/// A page has no more entries, because each may need a search for its lag.
inline constexpr std::uint64_t k_consumers_page_max = 1000;

/// Names one subscription.
struct subscription_key {
  std::string name{};
  std::uint64_t id = 0;  ///< 0: any with this name
  auto operator<=>(const subscription_key&) const = default;
};

/// One page of a list.
struct consumer_page {
  /// True if the reader may see this stream, or with `is_prefix` all streams that start so.
  using filter = std::function<bool(std::string_view name, bool is_prefix)>;
  std::string after{};  ///< `next` of the previous page
  std::uint32_t limit = 100;
  std::shared_ptr<const filter> shown{};  ///< called on any thread; null: all
  bool operator==(const consumer_page&) const = default;
};

/// Descriptions of subscriptions, by name.
struct subscriptions_query {
  using reply = consumers_reply;
  std::string name{};  ///< empty: all
  consumer_page page{};
  bool with_lag = true;  ///< false: cheap, and never needs the disk
  bool operator==(const subscriptions_query&) const = default;
};

/// The rows of a subscription that are parked, delayed or leased, in this order.
struct pending_query {
  using reply = consumers_reply;
  subscription_key of{};
  int state = 0;  ///< a cairn.v1.PendingRow.State; 0: all three
  consumer_page page{};
  bool operator==(const pending_query&) const = default;
};

/// What a lease command would find. Fails with subscription_pushes unless `pushes` is right.
struct work_query {
  using reply = consumers_reply;
  subscription_key of{};
  bool pushes = false;
  std::uint64_t leases = 1;             ///< wanted by all waiting pulls
  std::chrono::milliseconds wait{0};    ///< for work, if there is none
  bool on_disk = false;                 ///< only work that needs no bucket on this node
  std::optional<std::string> worker{};  ///< only work that this worker can get now
  bool operator==(const work_query&) const = default;
};

/// Counts some of the records that a subscription has not reached.
struct backlog_query {
  using reply = consumers_reply;
  subscription_key of{};
  std::uint64_t from = 0;  ///< `next` of the previous page
  std::uint64_t end = 0;   ///< its `end`; 0: this is the first page
  bool operator==(const backlog_query&) const = default;
};

/// Reads the next dead letters, and finds their records. The reply has the command to write. It has
/// fewer letters if they are very large, or if a later one cannot be read.
struct redrive_query {
  using reply = consumers_reply;
  subscription_key of{};
  std::string dead_letter{};
  std::uint32_t limit = 1;
  bool operator==(const redrive_query&) const = default;
};

/// Finds out what a seek would keep and skip. The reply has the command to write.
struct seek_query {
  using reply = consumers_reply;
  subscription_key of{};
  std::shared_ptr<const v1::SeekOptions> to{};  ///< not null
  bool operator==(const seek_query&) const = default;
};

/// Cursors on the whole log, by name. Fails with not_found if `name` does not exist.
struct log_cursors_query {
  using reply = consumers_reply;
  std::string name{};  ///< empty: all
  consumer_page page{};
  bool with_lag = true;
  bool operator==(const log_cursors_query&) const = default;
};

/// The cursors of all streams, oldest stream first.
struct stream_cursors_query {
  using reply = consumers_reply;
  consumer_page page{};
  bool operator==(const stream_cursors_query&) const = default;
};

}  // namespace cairn
