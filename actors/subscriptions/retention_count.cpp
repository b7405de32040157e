#include "actors/subscriptions/retention_count.hpp"

#include "proto/record_walk.hpp"
#include "storage/base/checksum.hpp"

#include <ranges>

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_count_page_records = 4096;
constexpr std::uint64_t k_count_page_bytes = 256 * k_kib_bytes;
constexpr std::size_t k_count_window_records = 65'536;
/// A slice has up to this fraction of a limit, so a row has at most about four times as many.
constexpr std::uint64_t k_slices_per_limit = 16;
/// The least that a batch adds to each record.
constexpr std::uint64_t k_record_frame_bytes = 2;

std::uint64_t limit_or_none(std::uint64_t setting) {
  return setting == 0 ? UINT64_MAX : setting;
}

}  // namespace

retention_count::retention_count(retention_task task, std::size_t keys_max)
    : task_(std::move(task)),
      keys_max_(keys_max),
      limit_{limit_or_none(task_.settings.retention_records),
             limit_or_none(task_.settings.retention_bytes)} {
  found_.set_stream_id(task_.stream_id);
  found_.set_revision(task_.row.revision());
  found_.set_next_offset(task_.next);
  found_.set_total_bytes(task_.total_bytes);
  start(task_.stable);
}

void retention_count::start(std::uint64_t end) {
  windows_.clear();
  keys_.clear();
  kept_ = {};
  found_.clear_slices();
  found_.set_end_offset(end_ = end);
  std::uint64_t from = task_.floor;
  // Without compaction, only the floor takes committed records. A slice that it has reached is too
  // large, but nothing older is left that this could push out.
  if (task_.settings.compact == 0 && task_.keys_from >= task_.keys_to &&
      task_.row.count().end_offset() <= end) {
    for (const auto& slice : std::views::reverse(task_.row.count().slices()))
      windows_.push_back({slice.first_offset(), amount{slice.records(), slice.bytes()}});
    from = std::max(from, task_.row.count().end_offset());
  }
  // Windows double with their age, so that it reads little of what is far over the limit.
  for (std::uint64_t left = end - std::min(end, from); left > 0; left = left > 64 ? left / 2 : 0)
    windows_.push_back({end - left});
  pass_known();
}

// That part is a state that the stream has had. It proves nothing if the limit came later.
void retention_count::start_at_compacted() {
  start(task_.keys_from >= task_.row.since_offset() ? task_.keys_from : 0);
}

void retention_count::pass_known() {
  seen_.clear();
  for (; !windows_.empty(); windows_.pop_back()) {
    const window& last = windows_.back();
    next_ = last.first;
    if (!last.known || kept_.records + last.known->records > limit_.records ||
        kept_.bytes + last.known->bytes >= limit_.bytes)
      return;
    keep(last.first, *last.known);
    end_ = last.first;
  }
}

records_query retention_count::query() const {
  CAIRN_CHECK(!is_done(), "stream {} is counted", task_.stream_id);
  const auto records = std::clamp<std::uint64_t>(end_ - next_, 1, k_count_page_records);
  return {.stream = task_.stream,
          .page = {record_offset(next_), static_cast<std::uint32_t>(records), k_count_page_bytes},
          .stored_id = task_.stream_id};
}

bool retention_count::take(const read_outcome& got) {
  if (got.code == errc::offset_trimmed) {
    next_ = std::max(next_ + 1, got.bounds.lowest.value());
    windows_.assign(1, window{next_});
    seen_.clear();
  } else if (got.lost) {
    ++next_;  // other damage may be repaired, and may hide a record that replaces another
  } else if (got.code == errc::none && got.as<records_reply>().searched_to.value() > next_) {
    const auto& page = got.as<records_reply>();
    // A later round may have removed a record, and not yet the older one that it replaces.
    if (end_ > task_.keys_from && page.compact_to.value() > found_.end_offset()) {
      start_at_compacted();
      return true;
    }
    collect(page);
  } else {
    return false;
  }
  if (next_ >= end_) {
    judge_window();
  } else if (seen_.size() >= k_count_window_records) {
    windows_.back().known.reset();
    windows_.push_back({next_});
    seen_.clear();
  }
  return true;
}

void retention_count::collect(const records_reply& page) {
  proto::record_walk walk(page.frames, record_offset(next_));
  proto::record_walk undecoded = walk;
  byte_span bytes;
  for (proto::record_view record; walk.next(record) && undecoded.next(bytes);) {
    const std::uint64_t offset = walk.offset().value();
    if (offset >= end_) break;
    seen_record one{offset, proto::end_of(walk.frame()).value() + walk.frame().rest_count,
                    bytes.size() + k_record_frame_bytes};
    if (record.key && offset < task_.keys_to) {
      one.key = checksum64(*record.key, task_.row.revision());
      one.deletes = record.tombstone && task_.settings.compact != 0;
    }
    read_bytes_ += one.bytes;
    seen_.push_back(one);
  }
  next_ = page.searched_to.value();
  if (task_.settings.compact != 0) found_.set_cost_bytes(read_bytes_);
}

void retention_count::judge_window() {
  for (const seen_record& one : std::views::reverse(seen_)) {
    if (one.key && keys_.contains(*one.key)) continue;
    if (one.key && one.offset >= task_.keys_from) keys_.insert(*one.key);
    if (keys_.size() > keys_max_) {
      found_.set_wants_round(true);
      return start_at_compacted();
    }
    if (one.deletes) continue;  // or deleting some keys would push out others
    // By bytes, records that were stored together expire together.
    if (kept_.records >= limit_.records ||
        (kept_.bytes >= limit_.bytes && one.append_end != append_end_)) {
      found_.set_before_offset(one.offset + 1);
      return windows_.clear();
    }
    append_end_ = one.append_end;
    keep(one.offset, {1, one.bytes});
  }
  end_ = windows_.back().first;
  windows_.pop_back();
  pass_known();
}

void retention_count::keep(std::uint64_t first, amount more) {
  const auto has_room = [&](const v1::RetentionCount::Slice& slice) {
    return task_.settings.compact != 0 || kept_.bytes >= limit_.bytes ||
           slice.bytes() + more.bytes <= k_count_page_bytes ||
           (slice.records() + more.records <= limit_.records / k_slices_per_limit &&
            slice.bytes() + more.bytes <= limit_.bytes / k_slices_per_limit);
  };
  auto& slices = *found_.mutable_slices();
  if (slices.empty() || !has_room(*slices.rbegin())) slices.Add();
  v1::RetentionCount::Slice& oldest = *slices.rbegin();
  oldest.set_first_offset(first);
  oldest.set_records(oldest.records() + more.records);
  oldest.set_bytes(oldest.bytes() + more.bytes);
  kept_ = {kept_.records + more.records, kept_.bytes + more.bytes};
  if (task_.settings.compact == 0) found_.set_cost_bytes(oldest.bytes());
}

}  // namespace cairn::actors
