#include "net/service/filter_scan.hpp"

#include "proto/record_filter.hpp"
#include "proto/record_walk.hpp"

namespace cairn::net {

result<filter_ptr> filter_of(std::vector<std::string> conditions) {
  if (conditions.empty()) return filter_ptr();
  auto filter = proto::record_filter::parse(std::move(conditions));
  if (!filter) return filter.error();
  return std::make_shared<const proto::record_filter>(*std::move(filter));
}

void filter_scan::begin(const read_page& wanted, steady_time now) {
  wanted_ = wanted;
  waits_until_ = now + wanted.wait;
  if (spent_by_ == steady_time::max()) spent_by_ = waits_until_ + k_budget_time;
  page_.reset();
  records_ = bytes_ = 0;
}

status filter_scan::add(records_reply step, steady_time now) {
  const bool of_log = step.stream_id == 0;
  const record_offset start = step.start;
  const std::vector<record_frame> frames = std::exchange(step.frames, {});
  step.searched_to = std::max(step.searched_to, start);
  if (page_) {
    CAIRN_CHECK(start >= searched_to(), "a step goes back to {}", start.value());
    step.start = page_->start;
    step.frames = std::move(page_->frames);
  }
  page_ = std::move(step);
  step_was_empty_ = frames.empty();
  status kept;
  for (const record_frame& frame : frames) {
    const record_offset place = std::max(start, of_log ? frame.position : frame.base_offset);
    const bool has_room = !is_full();
    if (has_room) kept = keep_matches(frame, of_log ? frame.base_offset : place);
    if (!has_room || !kept) {
      page_->searched_to = place;
      break;
    }
    if (place >= examined_to_) examined_bytes_ += frame.payload.size();
  }
  examined_to_ = std::max(examined_to_, searched_to());
  const bool is_spent = examined_bytes_ >= k_budget_bytes || now >= spent_by_;
  if (reach_ == scan_reach::page && is_spent) spent_at_ = std::min(spent_at_, examined_to_);
  has_seen_enough_ = is_spent || searched_to() >= page_->stable;
  if (reach_ == scan_reach::endless) waits_until_ = std::min(waits_until_, now + k_progress_time);
  return kept;
}

status filter_scan::keep_matches(const record_frame& frame, record_offset from) {
  record_frame kept;
  if (frame.record_count == 0) {  // a deletion or a trim
    kept = frame;
    ++records_;
  } else {
    // Most frames have no match, and are not copied. The others must start with one.
    proto::record_walk walk(frame, from);
    proto::record_view record;
    do {
      if (!walk.next(record)) return walk.ok() ? status() : walk.failure();
    } while (!survey_.examine(record));
    const std::uint64_t passed = walk.offset().since(frame.base_offset);
    kept = frame;
    kept.base_offset = walk.offset();
    kept.position = walk.position();
    kept.record_count -= static_cast<std::uint32_t>(passed);
    const bool is_cut = proto::drop_front(kept.payload, passed);
    CAIRN_CHECK(is_cut, "a frame lacks the {} offsets that were just passed", passed);
    const auto count =
        proto::remove_records(kept.payload, [&](std::uint64_t at, const proto::record_view& one) {
          return at != 0 && !survey_.examine(one);
        });
    if (!count) return count.error();
    records_ += *count;
  }
  // Otherwise one match could keep the buffer of its whole step until the page is ready.
  if (reach_ == scan_reach::page) kept.payload = shared_bytes::copy_of(kept.payload.span());
  bytes_ += kept.payload.size();
  page_->frames.push_back(std::move(kept));
  return {};
}

bool filter_scan::is_full() const {
  return has_matches() && (records_ >= wanted_.max_records || bytes_ >= wanted_.max_bytes);
}

bool filter_scan::is_ready(steady_time now) const {
  // After an empty step, the node has waited, or has used up a budget of its own.
  if (step_was_empty_ || is_full() || searched_to() >= spent_at_) return true;
  if (reach_ == scan_reach::page && searched_to() < page_->stable) return false;
  // The warning of `limit=all` is a header, so it must be known before the first page.
  if (reach_ == scan_reach::end && !has_matches() && !survey_.has_found_all() && !has_seen_enough_)
    return false;
  return wait_left(now).count() == 0;
}

std::chrono::milliseconds filter_scan::wait_left(steady_time now) const {
  if (has_matches() || now >= waits_until_) return {};
  return std::chrono::ceil<std::chrono::milliseconds>(waits_until_ - now);
}

std::uint64_t filter_scan::held_bytes() const {
  return page_ ? bytes_ + page_->frames.size() * sizeof(record_frame) : 0;
}

records_reply filter_scan::finish() {
  CAIRN_CHECK(page_.has_value(), "a page has no step");
  // Another read of any of these offsets may have other records, so readers must not share them.
  page_->compact_to = record_offset(UINT64_MAX);
  return *std::exchange(page_, std::nullopt);
}

}  // namespace cairn::net
