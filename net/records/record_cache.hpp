#pragma once
// Caches the formatted records that responses are sending, so that responses can share them. The
// size is bounded: a response whose text was evicted reads its records again.

#include "net/backend.hpp"
#include "storage/base/result.hpp"

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace cairn::net {

/// How records are written.
enum class read_format : std::uint8_t {
  json,     ///< an object with a comma before it
  ndjson,   ///< an object and a newline
  events,   ///< a server-sent event
  bytes,    ///< the value alone
  proglog,  ///< the response to GET /
};

/// All records from offset `first` to `searched_to`, in one format.
struct record_text {
  record_offset first;
  std::vector<std::size_t> ends;  ///< where each record ends in `text`
  std::string text;
  std::string content_type;  ///< of the first record, for read_format::bytes

  // The offset of each record; empty if there is no gap before the last. In the whole log, offsets
  // are positions. Last records are in name order, so they can be found only by their number.
  std::vector<record_offset> positions;
  record_offset searched_to;

  /// An offset in a gap stands for the record after it. This is that one's. @pre has(offset)
  [[nodiscard]] record_offset exact(record_offset offset) const;
  /// Where a reader goes on after that record. @pre has(offset)
  [[nodiscard]] record_offset after(record_offset offset) const;
  /// False for all offsets after eviction.
  [[nodiscard]] bool has(record_offset offset) const { return number_of(offset) < ends.size(); }
  /// @pre has(offset)
  [[nodiscard]] std::string_view of(record_offset offset) const;
  /// The record with this number in `ends`.
  [[nodiscard]] std::string_view at(std::size_t number) const;
  /// The name of its stream. @pre this is from a read of the whole log.
  [[nodiscard]] std::string_view stream_at(std::size_t number) const;

private:
  [[nodiscard]] std::size_t number_of(record_offset offset) const;
};

/// Owner: one gateway thread. Must outlive the texts that it returns. A text stays in the cache
/// only while a response refers to it.
class record_cache {
public:
  using text_ptr = std::shared_ptr<const record_text>;

  /// The newest text is kept even if it is larger than `bytes_max`.
  explicit record_cache(std::uint64_t bytes_max) : bytes_max_(bytes_max) {}
  record_cache(const record_cache&) = delete;
  record_cache& operator=(const record_cache&) = delete;

  /// A text that has the record at `offset`, or null. Texts of the whole log (id 0) are not shared.
  /// A text may outlive its records: do not ask below records_reply::compact_to.
  [[nodiscard]] text_ptr find(std::uint64_t stream_id, read_format format, record_offset offset);

  /// A text that has the reply's first record. If there is none, formats between one and
  /// `records_max` records of the reply, and evicts the oldest texts. corruption: a frame is
  /// malformed. @pre the reply has frames.
  [[nodiscard]] result<text_ptr> add(read_format format, const records_reply& reply,
                                     std::uint64_t records_max, steady_time now);

  /// False while adding a text could evict one that was added less than a second ago. A response
  /// whose text was evicted waits for this; otherwise large records would keep evicting each other.
  [[nodiscard]] bool has_room(steady_time now) const;

private:
  struct entry;
  using key = std::tuple<std::uint64_t, read_format, record_offset>;

  void evict(entry& old);

  const std::uint64_t bytes_max_;
  std::uint64_t size_bytes_ = 0;
  std::multimap<key, entry*> by_first_;
  std::list<entry*> by_age_;  // oldest first
};

}  // namespace cairn::net
