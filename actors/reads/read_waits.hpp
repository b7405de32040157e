#pragma once
// What waiting means for each kind of read. Private to this folder.

#include "proto/subscriptions.hpp"
#include "storage/base/read.hpp"

namespace cairn::actors {

/// Used instead of a stream's hash: any change wakes the read.
inline constexpr std::size_t k_any_stream = 0;

/// A linearizable list of last records waits this long for open transactions. It is well below the
/// timeouts of clients, so that they get the reason.
inline constexpr std::chrono::milliseconds k_held_back_wait{3000};

/// How long the read may wait.
inline std::chrono::milliseconds wait_of(const read_request& request) {
  if (const auto* const query = request.as<records_query>()) return query->page.wait;
  if (const auto* const query = request.as<log_query>()) return query->page.wait;
  if (const auto* const query = request.as<work_query>()) return query->wait;
  if (const auto* const query = request.as<last_query>();
      query != nullptr && query->must_be_current)
    return k_held_back_wait;
  const auto* const set = request.as<set_query>();
  return set == nullptr ? std::chrono::milliseconds(0) : set->wait;
}

/// The streams whose changes wake the read, as applied_streams::changed_since() names them.
inline std::vector<std::size_t> awaited_by(const read_request& request) {
  const std::hash<std::string_view> hash;
  if (const auto* const query = request.as<records_query>()) return {hash(query->stream)};
  if (const auto* const query = request.as<work_query>())
    return {proto::change_hash_of(query->of.name)};
  const auto* const set = request.as<set_query>();
  if (set == nullptr) return {k_any_stream};
  std::vector<std::size_t> streams;
  streams.reserve(set->places.size());
  for (const stream_place& place : set->places)
    streams.push_back(hash(place.stream));
  return streams;
}

/// The page has no record, but there is more to search.
inline bool ends_early(const read_request& request, const records_reply& page) {
  const auto* const query = request.as<records_query>();
  const bool uncommitted = query != nullptr && query->uncommitted;
  return page.frames.empty() && page.searched_to < (uncommitted ? page.bounds.next : page.stable);
}

/// The reply has nothing that ends a wait. @pre the read has succeeded, and may wait.
inline bool is_at_end(const read_request& request, const read_reply& reply) {
  if (std::holds_alternative<last_reply>(reply)) return false;
  if (const auto* const set = std::get_if<set_reply>(&reply)) return set->ready.empty();
  if (const auto* const found = std::get_if<consumers_reply>(&reply))
    return found->consumers->work().ready() == 0 && !found->consumers->work().has_advance();
  const auto& page = reply_as<records_reply>(reply);
  if (!page.frames.empty() || ends_early(request, page)) return false;
  const auto* const query = request.as<records_query>();
  if (query == nullptr) {
    // Waiting would move the start, and so hide that retention has passed it.
    const auto* const at = std::get_if<record_offset>(&request.as<log_query>()->page.start);
    return at == nullptr || *at >= std::min(page.first_position, page.searched_to);
  }
  return !(query->durable && page.closed) && !(query->waits_for_stream && page.stream_id != 0);
}

/// Fixes the start and the stream of a read that waits, so that it misses no record.
inline void resume_after(read_request& request, const read_reply& reply) {
  read_page* const page = request.page();
  if (page == nullptr) return;
  const auto& seen = reply_as<records_reply>(reply);
  auto* const of_stream = std::get_if<records_query>(&request.what);
  if (!std::holds_alternative<start_at_time>(page->start) &&
      (!std::holds_alternative<start_earliest>(page->start) || of_stream == nullptr))
    page->start = std::max(seen.start, seen.searched_to);
  if (of_stream != nullptr) of_stream->stream_id = seen.stream_id;
}

/// The frames or streams that an attempt has handled.
inline std::size_t rows_of(const read_reply& reply) {
  if (const auto* const page = std::get_if<records_reply>(&reply)) return page->frames.size();
  const auto* const set = std::get_if<set_reply>(&reply);
  return set == nullptr ? 0 : set->ends.size();
}

/// About the size of what a protocol encodes at once, because it is no page of records. Only for
/// replies that can come without the disk.
inline std::uint64_t list_bytes_of(const read_reply& reply) {
  if (const auto* const list = std::get_if<list_reply>(&reply))
    return k_kib_bytes * list->streams.size();
  if (const auto* const list = std::get_if<cursors_reply>(&reply))
    return k_kib_bytes * list->cursors.size();
  if (const auto* const list = std::get_if<quotas_reply>(&reply))
    return k_kib_bytes * list->quotas.size();
  if (const auto* const list = std::get_if<usage_reply>(&reply))
    return k_kib_bytes * list->parts.size();
  if (const auto* const list = std::get_if<consumers_reply>(&reply))
    return list->consumers->ByteSizeLong();
  return std::holds_alternative<stream_reply>(reply) ? k_kib_bytes : 0;
}

}  // namespace cairn::actors
