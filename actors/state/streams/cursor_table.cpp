#include "actors/state/streams/cursor_table.hpp"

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

const cursor_table::cursor* cursor_table::find(std::uint64_t stream_id,
                                               std::string_view name) const {
  static constexpr cursor k_mark;
  return is_mark(stream_id, name) ? &k_mark : rows_.find({stream_id, std::string(name)});
}

std::vector<cursor_info> cursor_table::list(const stream_row& of, const std::string& name) const {
  std::vector<cursor_info> found;
  for (auto it = all().lower_bound({of.id, name}); it != all().end(); ++it) {
    if (it->first.first != of.id || (!name.empty() && it->first.second != name)) break;
    found.push_back({it->first.second, it->second.offset});
  }
  if (const std::string_view mark = marks_.of(of.id);
      !mark.empty() && (name.empty() || name == mark))
    found.insert(std::ranges::lower_bound(found, mark, std::less(), &cursor_info::name),
                 {std::string(mark), {}});
  return found;
}

std::optional<append_outcome> cursor_table::refuse(const stream_row& s, subject_id who,
                                                   const reserved& more) const {
  const std::uint64_t here = s.cursor_count + more.here;
  const std::uint64_t total = rows_.size() + marks_.size() + more.total;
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
  if (is_mark(s.id, name)) return 0;  // no client can name it, and it never moves
  const cursor_map::key_type key(s.id, name);
  if (rows_.contains(key)) {
    cursor& known = rows_.edit(key);
    known.offset = offset;
    return known.row;
  }
  rows_.put(key, {++last_row_, offset});
  set_owner(s.id, last_row_, owner);
  ++s.cursor_count;
  return last_row_;
}

void cursor_table::put_mark(const stream_row& s, std::string_view name) {
  if (!marks_.of(s.id).empty()) return void(put(s, name, {}));
  marks_.add(s.id, name, ++last_row_);
  ++s.cursor_count;
}

std::uint64_t cursor_table::erase(const stream_row& s, std::string_view name) {
  CAIRN_CHECK(s.cursor_count > 0, "stream {} has no cursor to lose", s.id);
  --s.cursor_count;
  if (is_mark(s.id, name)) return marks_.erase(s.id);
  const auto gone = rows_.erase({s.id, std::string(name)});
  CAIRN_CHECK(gone.has_value(), "stream {} loses a cursor that it lacks", s.id);
  set_owner(s.id, gone->row, k_no_subject);
  return gone->row;
}

std::string cursor_table::format::save(const rows::key_type& key, const cursor& one) {
  return cursor_body(key.first, key.second, one.offset);
}

bool cursor_table::format::load(std::uint64_t number, std::string_view body, rows::key_type& key,
                                cursor& one) {
  varint_reader from(body);
  one.row = number;
  from.numbers(key.first, one.offset);
  key.second = from.text();
  return from.ok() && from.empty();
}

void cursor_table::count_memory(state_bytes& to) const {
  to[state_part::cursors] += stream_shares_.memory_bytes();
}

// Applying takes any cursor with the prefix for a mark, although no gateway sends a second one, or
// one with an offset. Those stay among the other cursors.
bool cursor_table::restore(row_type type, std::uint64_t number, std::string_view body) {
  cursor_map::key_type key;
  cursor one;
  // The search only spares the other cursors a second parse.
  if (!body.contains(proto::k_restore_mark) || !format::load(number, body, key, one) ||
      !key.second.starts_with(proto::k_restore_mark) || one.offset != record_offset{} ||
      key.first == UINT64_MAX || !marks_.of(key.first).empty())
    return rows_.restore(type, number, body);
  marks_.load(key.first, key.second, number);
  return true;
}

status cursor_table::finish_restore() {
  for (auto id = marks_.first_from(0); id; id = marks_.first_from(*id + 1)) {
    if (const stream_row* const s = streams_.find(*id)) {
      ++s->cursor_count;
      s->importing = true;
    } else {
      marks_.erase(*id);
      tables_.note_broken("cursors");
    }
  }
  rows_.adopt_or_drop("cursors", [this](const cursor_map::key_type& key, const cursor& one) {
    const stream_row* const s = streams_.find(key.first);
    if (s == nullptr) return false;
    ++s->cursor_count;
    stream_shares_.add(subject_in(s->id, owners_.of(one.row)));
    s->importing |= key.second.starts_with(proto::k_restore_mark);
    return true;
  });
  return {};
}

}  // namespace cairn::actors
