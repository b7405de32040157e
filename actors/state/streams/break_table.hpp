// What the log's breaks have changed for clients: the positions that it has skipped, and the ids
// that they see. See docs/internals/adr/0107-breaks.md.
#pragma once

#include "actors/state/streams/stream_table.hpp"
#include "proto/cairn/v1/break.pb.h"
#include "storage/base/jumps.hpp"

namespace cairn::actors {

/// Rows, runs and backups have *stored* ids. Clients get and send *shown* ids, which are higher by
/// one number. A stream that existed at the last break also has a *previous* id, which is valid up
/// to its *border*: its next offset at that time, or its first one that is open or in doubt.
///
/// Invariant: each shown id is above all that were shown before the last break. Pure. Owner: one
/// thread at a time.
class break_table final : public state_table {
public:
  /// Both outlive it.
  break_table(table_list& tables, const stream_table& streams)
      : state_table(tables, {row_subkind::breaks}),
        streams_(streams),
        borders_(tables, row_subkind::border, state_part::streams) {}

  [[nodiscard]] const v1::BreaksRow& head() const { return head_; }
  [[nodiscard]] const log_jumps& jumps() const { return jumps_; }
  /// The first position after the last break. 0: there was none.
  [[nodiscard]] std::uint64_t last_end() const {
    return jumps_.all.empty() ? 0 : jumps_.all.back().end.value();
  }
  /// Translates a client's position. rolled_back: it is in a gap.
  [[nodiscard]] result<record_offset> stored_position(shown_position position) const;

  // In these, the id 0 stands for none.
  [[nodiscard]] std::uint64_t shown(std::uint64_t id) const {
    return id == 0 ? 0 : id + head_.added();
  }
  [[nodiscard]] std::uint64_t stored(std::uint64_t shown_id) const {
    return shown_id - std::min(shown_id, head_.added());
  }
  [[nodiscard]] std::uint64_t previous(std::uint64_t id) const {
    return id == 0 || id > head_.last_id_before() ? 0 : id + head_.added_before();
  }
  [[nodiscard]] std::uint64_t stored_of_previous(std::uint64_t previous_id) const {
    const std::uint64_t id = previous_id - std::min(previous_id, head_.added_before());
    return id <= head_.last_id_before() ? id : 0;
  }
  /// Replaces the stored ids in an outcome, and the position of a repeated receipt.
  void show(append_outcome& outcome) const;

  /// 0 without a previous id. It still rises while the stream is being restored.
  [[nodiscard]] std::uint64_t border(const stream_row& s) const;
  /// The id under which a worker gets the record: the one that it may have got it with before.
  [[nodiscard]] std::uint64_t shown_at(const stream_row& s, std::uint64_t offset) const {
    return offset < border(s) ? previous(s.id) : shown(s.id);
  }
  /// The restore of the last break has not created all its streams yet.
  [[nodiscard]] bool awaits_streams() const {
    return has_reserved_ids() || streams_.last_id() <= head_.last_id_before();
  }

  /// From cluster version 19, the ids of the backup are reserved for that time.
  [[nodiscard]] bool has_reserved_ids() const { return head_.reserved_from() != 0; }
  /// True if the restore may still create a stream with this stored id.
  [[nodiscard]] bool is_reserved(std::uint64_t id) const {
    return id != 0 && head_.reserved_from() <= id && id <= head_.reserved_to() &&
           streams_.find(id) == nullptr;
  }
  /// True if ids are reserved, and no client has stored a record or deleted a stream since.
  [[nodiscard]] bool holds_names() const;
  /// Like stream_table::is_used(), but reserved ids do not count as deleted streams.
  [[nodiscard]] bool is_used() const;
  /// @pre the stream_table has skipped them, and no row or run has the id of a missing stream.
  void reserve_ids(std::uint64_t last_id) {
    head_.set_reserved_from(1);
    head_.set_reserved_to(last_id);
  }
  void release_ids() {
    head_.clear_reserved_from();
    head_.clear_reserved_to();
  }

  /// Call it before the stream gets records that are not those of the last break's restore.
  void note_border(const stream_row& s) {
    if (s.id <= head_.last_id_before()) store_border(s);
  }
  /// From `offset` on, the lost cluster may have shown other records than this one does.
  void end_border_at(const stream_row& s, std::uint64_t offset);
  void remove(std::uint64_t id);
  /// Skips the positions [from, to). Returns false if that only continues the last break. No record
  /// before the position `stable` is open.
  bool step(const v1::Break& c, std::uint64_t stable, std::uint64_t from, std::uint64_t to);
  /// For a restore without a break: shows the ids that the backup's cluster has shown. Does nothing
  /// if this cluster has a number of its own.
  void adopt(std::uint64_t added);

  void put_head(state_rows& to) const override;
  bool restore(row_type type, std::uint64_t number, std::string_view body) override;
  status finish_restore() override;

private:
  struct border_row {
    std::uint64_t offset = 0;
    std::uint64_t of_break = 0;
  };
  struct format {
    using rows = id_table<border_row>;
    static std::string save(const border_row& row);
    static bool load(std::uint64_t number, std::string_view body, border_row& row);
  };

  void store_border(const stream_row& s);
  void change_ids(std::uint64_t added, std::uint64_t last_id);

  const stream_table& streams_;
  v1::BreaksRow head_;
  row_table<format> borders_;  // a stream without one has had no append since the break
  log_jumps jumps_;            // those of head_
};

}  // namespace cairn::actors
