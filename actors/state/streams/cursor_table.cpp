#include "actors/state/streams/cursor_table.hpp"

#include "actors/state/rows/heap_bytes.hpp"
#include "proto/backup_page.hpp"

#include <fmt/format.h>

namespace cairn::actors {
namespace {

/// Stands for `who` in the shares of one stream.
subject_id subject_in(std::uint64_t stream_id, subject_id who) {
  // Subjects are hashes, so the sums do not collide.
  return who == k_no_subject ? who : who + stream_id;
}

}  // namespace

std::vector<cursor_info> cursor_table::list(const stream_row& of, const std::string& name) const {
  std::vector<cursor_info> found;
  for (auto it = all().lower_bound({of.id, name}); it != all().end(); ++it) {
    if (it->first.first != of.id || (!name.empty() && it->first.second != name)) break;
    found.push_back({it->first.second, it->second.offset});
  }
  return found;
}

std::optional<append_outcome> cursor_table::refuse(const stream_row& s, subject_id who,
                                                   const reserved& more) const {
  const std::uint64_t here = s.cursor_count + more.here;
  const std::uint64_t total = rows_.size() + more.total;
  if (here >= k_stream_cursors_max || total >= k_cursors_max) {
    return append_outcome{
        .code = errc::limit_reached,
        .detail = fmt::format("too many cursors: the limit is {} per stream and {} in total",
                              k_stream_cursors_max, k_cursors_max)};
  }
  if (auto refused =
          over_share(owners_.shares(), who, 1 + more.own, total - more.own, k_cursors_max))
    return refused;
  return over_share(stream_shares_, subject_in(s.id, who), 1 + more.own_here, here - more.own_here,
                    k_stream_cursors_max);
}

void cursor_table::set_owner(std::uint64_t stream_id, std::uint64_t row, subject_id who) {
  stream_shares_.remove(subject_in(stream_id, owners_.of(row)));
  owners_.set(row, who);
  stream_shares_.add(subject_in(stream_id, owners_.of(row)));
}

std::uint64_t cursor_table::put(const stream_row& s, std::string_view name, record_offset offset,
                                subject_id owner) {
  const cursor_map::key_type key(s.id, name);
  if (rows_.contains(key)) {
    cursor& known = rows_.edit(key);
    known.offset = offset;
    return known.row;
  }
  rows_.put(key, {++last_row_, offset});
  set_owner(s.id, last_row_, owner);
  ++s.cursor_count;
  name_bytes_ += heap_bytes(name);
  return last_row_;
}

std::uint64_t cursor_table::erase(const stream_row& s, std::string_view name) {
  name_bytes_ -= heap_bytes(name);
  const auto gone = rows_.erase({s.id, std::string(name)});
  CAIRN_CHECK(gone && s.cursor_count > 0, "stream {} loses a cursor that it lacks", s.id);
  set_owner(s.id, gone->row, k_no_subject);
  --s.cursor_count;
  return gone->row;
}

std::string cursor_table::format::save(const rows::key_type& key, const cursor& one) {
  std::string body;
  put_numbers(body, key.first, one.offset.value());
  put_text(body, key.second);
  return body;
}

bool cursor_table::format::load(std::uint64_t number, std::string_view body, rows::key_type& key,
                                cursor& one) {
  varint_reader from(body);
  one.row = number;
  from.numbers(key.first, one.offset);
  key.second = from.text();
  return from.ok() && from.empty();
}

status cursor_table::finish_restore() {
  rows_.adopt_or_drop("cursors", [this](const cursor_map::key_type& key, const cursor& one) {
    const stream_row* const s = streams_.find(key.first);
    if (s == nullptr) return false;
    ++s->cursor_count;
    name_bytes_ += heap_bytes(key.second);
    stream_shares_.add(subject_in(s->id, owners_.of(one.row)));
    s->importing |= key.second.starts_with(proto::k_restore_mark);
    return true;
  });
  return {};
}

}  // namespace cairn::actors
