// Gives the records of a page their offsets and positions. Frames store only those of their first
// record, so every reader takes them from here, and none counts by itself.
#pragma once

#include "proto/record_codec.hpp"
#include "storage/base/read.hpp"

namespace cairn::proto {

/// The offset after a frame.
[[nodiscard]] inline record_offset end_of(const record_frame& frame) {
  return frame.base_offset.plus(frame.record_count);
}

/// Whether `count` offsets, from `first` on, are all in the frame.
[[nodiscard]] inline bool covers(const record_frame& frame, record_offset first,
                                 std::uint64_t count) {
  return frame.base_offset <= first && first.plus(count) <= end_of(frame);
}

/// One pass over frames, without copying. They must outlive it and its records. Not thread-safe.
///
///   record_walk walk(page.frames, page.start);
///   for (record_view record; walk.next(record);) use(walk.offset(), record);
///   if (!walk.ok()) return walk.failure();
///
/// Invariant: each offset of a frame is a record or a skip. Anything else ends the walk. Offsets
/// between frames are gaps, which the read has proved: see records_reply.
class record_walk {
public:
  /// A place between two records of a frame.
  struct border {
    record_offset offset;
    std::size_t byte = 0;  ///< in the payload
  };

  /// All of each frame. They may be of different streams, and may be events.
  explicit record_walk(std::span<const record_frame> frames) : frames_(frames) {}
  /// The records of one stream, starting at `from`. Frames are whole, so they may start before it.
  record_walk(std::span<const record_frame> frames, record_offset from)
      : frames_(frames), next_(from), end_(from), of_one_stream_(true) {
    enter_frame();
  }
  record_walk(const record_frame& only, record_offset from)
      : record_walk(std::span(&only, 1), from) {}

  /// Reads into a record_view, or into a byte_span, which gets the cairn.v1.Record undecoded. An
  /// event leaves `record` unchanged. False at the end, and from the first failure on.
  template <class Record>
  [[nodiscard]] bool next(Record& record) {
    for (;;) {
      while (next_ == end_) {
        if (!enter_frame()) return false;
        if (is_event()) return true;
      }
      offset_ = next_;
      const bool found = reader_.next(record);
      const record_offset passed = frame_->base_offset.plus(reader_.position());
      if (found ? passed > end_ : !reader_.ok() || passed != end_) return fail();
      next_ = passed;
      if (!found) continue;
      offset_ = record_offset(passed.value() - 1);
      return true;
    }
  }

  // Of the record that next() has just read, or has found malformed.
  [[nodiscard]] const record_frame& frame() const { return *frame_; }
  [[nodiscard]] record_offset offset() const { return offset_; }
  [[nodiscard]] record_offset position() const { return position_of(offset_); }
  /// It is no record: the frame's payload is a command that deleted or trimmed.
  [[nodiscard]] bool is_event() const { return frame_->record_count == 0; }

  /// Where a reader of the stream continues, if it has used all records so far.
  [[nodiscard]] record_offset next_offset() const { return next_; }
  /// No offset is left. If it is false, next() may still find only a gap.
  [[nodiscard]] bool at_end() const { return next_ == end_ && frames_.empty(); }
  [[nodiscard]] bool ok() const { return ok_; }
  /// corruption. @pre `!ok()`
  [[nodiscard]] error failure() const {
    CAIRN_CHECK(!ok_, "the walk has not failed at offset {}", next_.value());
    if (!reader_.ok()) return reader_.failure();
    return {errc::corruption, fmt::format("record {} is missing from its frame", next_.value())};
  }

  /// The border before next_offset(). @pre ok(), and the walk has started inside a frame.
  [[nodiscard]] border here() const {
    CAIRN_CHECK(frame_ != nullptr, "the walk has no frame");
    return {next_, frame_->payload.size() - reader_.rest().size()};
  }
  /// The part of frame() between two of its borders. It shares the payload.
  [[nodiscard]] record_frame slice(border from, border to) const {
    CAIRN_CHECK(from.offset <= to.offset && from.offset >= frame_->base_offset &&
                    to.offset <= end_of(*frame_),
                "offsets {} to {} are not in the frame", from.offset.value(), to.offset.value());
    return {from.offset,
            static_cast<std::uint32_t>(to.offset.since(from.offset)),
            frame_->timestamp_ms,
            frame_->term,
            frame_->index,
            frame_->payload.slice(from.byte, to.byte - from.byte),
            position_of(from.offset),
            frame_->stream};
  }
  /// Likewise, up to its end.
  [[nodiscard]] record_frame slice(border from) const {
    return slice(from, {end_of(*frame_), frame_->payload.size()});
  }

private:
  [[nodiscard]] record_offset position_of(record_offset at) const {
    return frame_->position.plus(at.since(frame_->base_offset));
  }

  bool enter_frame() {
    while (!frames_.empty()) {
      frame_ = frames_.data();
      frames_ = frames_.subspan(1);
      if (of_one_stream_ && end_of(*frame_) <= next_) continue;
      const record_offset first = frame_->base_offset;
      if (!of_one_stream_ || next_ < first) offset_ = next_ = first;
      end_ = end_of(*frame_);
      reader_ = batch_reader(frame_->payload.span());
      if (next_ == first) return true;
      if (!reader_.skip(next_.since(first)) || reader_.position() > frame_->record_count)
        return fail();
      next_ = first.plus(reader_.position());
      return true;
    }
    return false;
  }

  bool fail() {
    frames_ = {};
    end_ = next_;
    ok_ = false;
    return false;
  }

  std::span<const record_frame> frames_;  // not entered yet
  const record_frame* frame_ = nullptr;
  batch_reader reader_{byte_span()};  // has the offsets [next_, end_)
  record_offset offset_;
  record_offset next_;
  record_offset end_;
  bool of_one_stream_ = false;
  bool ok_ = true;
};

/// Where a reader of a stream's page continues, if it has used all records that the walk has given.
[[nodiscard]] inline record_offset place_after(const record_walk& walk, const records_reply& page) {
  return walk.ok() && walk.at_end() ? std::max(walk.next_offset(), page.searched_to)
                                    : walk.next_offset();
}

}  // namespace cairn::proto
