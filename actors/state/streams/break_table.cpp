#include "actors/state/streams/break_table.hpp"

#include "actors/state/streams/stream_ids.hpp"
#include "proto/breaks.hpp"
#include "storage/base/planted_bug.hpp"

#include <fmt/format.h>

namespace cairn::actors {

result<record_offset> break_table::stored_position(shown_position position) const {
  if (const auto found = jumps_.stored(position)) return *found;
  const auto resume = jumps_.resume_position(position);
  if (!resume) {
    return error{errc::rolled_back,
                 fmt::format("position {0} is from the cluster that this one has replaced; 'cairn "
                             "restore TARGET --locate {0}' prints where to continue. A reader "
                             "that has read only from this cluster starts again at 0",
                             position.value())};
  }
  return error{
      errc::rolled_back,
      fmt::format("position {0} was lost in a recovery, which may have changed all records "
                  "from position {1} on; revert their effects, and continue at position {1}",
                  position.value(), resume->value())};
}

void break_table::show(append_outcome& outcome) const {
  if (outcome.replayed && outcome.code == errc::none)
    outcome.position = record_offset(jumps_.shown(outcome.position).value());
  if (head_.added() == 0) return;
  outcome.stream_id = shown(outcome.stream_id);
  for (std::uint64_t& id : outcome.other_stream_ids)
    id = shown(id);
  outcome.durable.generation = shown(outcome.durable.generation);
}

std::uint64_t break_table::border(const stream_row& s) const {
  if (previous(s.id) == 0) return 0;
  const border_row* const row = borders_.find(s.id);
  return row != nullptr && row->of_break == head_.count() ? row->offset : s.next_offset;
}

void break_table::store_border(const stream_row& s) {
  const border_row* const row = borders_.find(s.id);
  if (row == nullptr || row->of_break != head_.count())
    borders_.edit_or_add(s.id) = {s.next_offset + (planted(103) ? 1 : 0), head_.count()};
}

void break_table::end_border_at(const stream_row& s, std::uint64_t offset) {
  if (offset < border(s)) borders_.edit_or_add(s.id) = {offset, head_.count()};
}

bool break_table::holds_names() const {
  if (head_.reserved_from() != 1) return false;
  const auto has_appends = [](const stream_row* s) {
    return s->next_offset != 0 && !s->importing && !s->name.starts_with('_');
  };
  const stream_index& all = streams_.index();
  for (auto id = all.first_from(head_.reserved_to() + 1); id; id = all.first_from(*id + 1)) {
    if (has_appends(all.find(*id))) return false;
  }
  return !has_appends(all.find(k_default_stream));
}

bool break_table::is_used() const {
  if (!has_reserved_ids()) return streams_.is_used();
  for (const stream_row* const s : streams_.index().ordered()) {
    if (proto::is_removed_by_replace(s->name)) return true;
  }
  return head_.reserved_from() != 1 || streams_.find(k_default_stream)->next_offset != 0;
}

void break_table::remove(std::uint64_t id) {
  borders_.erase(id);
  // The log has this deletion, so a resumed restore must not use the id again.
  if (has_reserved_ids())
    head_.set_reserved_from(
        std::max(head_.reserved_from(), id <= head_.reserved_to() ? id + 1 : 2));
}

// The lost cluster may have shown later ids, so the lowest new one is far above the highest old.
void break_table::change_ids(std::uint64_t added, std::uint64_t last_id) {
  const std::uint64_t last_shown = std::min(added + last_id, k_setting_max);
  const std::uint64_t beyond = after_id_gap(last_shown, checksum64(as_byte_span(head_.mark())));
  head_.set_added_before(added);
  head_.set_last_id_before(last_id);
  head_.set_added(std::min(beyond, added + (k_setting_max - last_shown) / 2));
}

bool break_table::step(const v1::Break& c, std::uint64_t stable, std::uint64_t from,
                       std::uint64_t to) {
  CAIRN_CHECK(last_end() <= from && from < to, "a jump from {} to {} goes back", from, to);
  const bool begins = c.has_restore() || jumps_.all.empty() || c.mark() != head_.mark();
  if (c.has_restore()) {
    head_.clear_jumps();
    head_.clear_stable();
    head_.clear_from_stable();
  }
  if (begins) {
    if (c.has_topic_ids() && streams_.rules() >= proto::k_cluster_version_proofs)
      *head_.mutable_topic_ids() = c.topic_ids();
    head_.set_mark(c.mark());
    head_.set_count(head_.count() + 1);
    head_.add_jumps(c.has_restore() ? 0 : from);
    head_.add_jumps(to);
    if (c.from_stable() && !c.has_restore() && !planted(106))
      head_.add_from_stable(head_.stable_size());
    head_.add_stable(c.has_restore() ? 0 : stable);
  }
  *head_.mutable_jumps()->rbegin() = to;
  jumps_ = proto::jumps_of(head_);
  if (c.restore().keeps_ids()) {
    head_.set_added(c.restore().added());
    head_.clear_added_before();
    head_.clear_last_id_before();
  } else if (c.has_restore()) {
    change_ids(c.restore().added(), c.restore().last_id());
  } else if (begins) {
    change_ids(head_.added(), streams_.last_id());
  }
  return begins;
}

void break_table::adopt(std::uint64_t added) {
  if (head_.ByteSizeLong() == 0 && added <= k_setting_max) head_.set_added(added);
}

// A cluster without a break has no row at all.
void break_table::put_head(state_rows& to) const {
  if (head_.ByteSizeLong() != 0) to.add(row_subkind::breaks, 0, head_.SerializeAsString());
}

bool break_table::restore(row_type /*type*/, std::uint64_t /*number*/, std::string_view body) {
  if (!parse_row(body, head_)) return false;
  jumps_ = proto::jumps_of(head_);
  return head_.jumps_size() == 2 * head_.stable_size() && std::ranges::is_sorted(head_.jumps()) &&
         head_.added_before() <= head_.added() && head_.added() <= k_setting_max &&
         head_.last_id_before() <= k_setting_max;
}

status break_table::finish_restore() {
  if (last_end() > streams_.applied().next_position.value())
    return error{errc::corruption, "a jump ends after the log"};
  if (head_.reserved_to() > streams_.last_id())
    return error{errc::corruption, "a reserved stream id is above the last one"};
  borders_.adopt_or_drop("borders", [this](std::uint64_t id, const border_row&) {
    return streams_.find(id) != nullptr;
  });
  return {};
}

std::string break_table::format::save(const border_row& row) {
  v1::BorderRow saved;
  saved.set_offset(row.offset);
  saved.set_of_break(row.of_break);
  return saved.SerializeAsString();
}

bool break_table::format::load(std::uint64_t /*number*/, std::string_view body, border_row& row) {
  v1::BorderRow saved;
  if (!parse_row(body, saved)) return false;
  row = {saved.offset(), saved.of_break()};
  return true;
}

}  // namespace cairn::actors
