#include "apps/backup/take/gap_book.hpp"

#include "proto/record_codec.hpp"
#include "storage/base/varint.hpp"

#include <utility>

namespace cairn::backup {
namespace {

std::pair<std::uint64_t, std::uint64_t> start_of_range(const proto::saved_range& range) {
  return {range.stream, range.first};
}

proto::compaction_mark unpack_mark(std::uint64_t stream, std::string_view row) {
  const packed_numbers numbers = unpack_numbers(row);
  return {stream, numbers[0], numbers[1], numbers[2]};
}

std::uint64_t offset_in(const packed_map& offsets, std::uint64_t stream) {
  return unpack_numbers(offsets.find(stream))[0];
}

}  // namespace

void gap_book::inherit(const proto::backup_page& page) {
  was_open_.insert(was_open_.end(), page.open.begin(), page.open.end());
  aborted_.add(page.aborted);
}

void gap_book::begin_list() {
  marks_.clear();
  listed_compacted_ = {};
}

void gap_book::listed(const proto::backup_page& page) {
  for (const proto::compaction_mark& mark : page.marks)
    listed_compacted_.set(mark.stream, pack_numbers({mark.compacted_offset}));
  add_marks(page);
}

void gap_book::end_list(std::vector<proto::saved_range> open) {
  was_open_ = std::exchange(open_, std::move(open));
  std::ranges::sort(open_, {}, start_of_range);
}

void gap_book::add_marks(const proto::backup_page& page) {
  for (const proto::compaction_mark& mark : page.marks)
    put_numbers(marks_, mark.stream, mark.compact_to, mark.compacted_offset, mark.purged_offset);
}

std::generator<proto::compaction_mark> gap_book::listed_marks() const {
  for (varint_reader from(marks_); !from.empty();) {
    proto::compaction_mark mark;
    from.numbers(mark.stream, mark.compact_to, mark.compacted_offset, mark.purged_offset);
    co_yield mark;
  }
}

std::optional<std::uint64_t> gap_book::take_ended() {
  std::optional<std::uint64_t> from;
  ended_ = {};
  for (const proto::saved_range& range : std::exchange(was_open_, {})) {
    if (std::ranges::binary_search(open_, start_of_range(range), {}, start_of_range)) continue;
    ended_.add(range);
    hide_known_aborts({range.stream, range.first, range.end - range.first, 0, 0, {}});
    from = std::min(from.value_or(range.position), range.position);
  }
  return from;
}

// The cluster may have forgotten the abort, but not the gap. A replaced record is as good.
void gap_book::decided(const proto::backup_page& page) {
  copied(page);
  add_marks(page);
  for (proto::saved_run r : page.runs) {
    if (!r.is_gap()) continue;
    while (const auto range = ended_.first_in(r)) {
      aborted_.add(*range);
      std::uint64_t& from = hidden_from_.try_emplace(r.stream, range->first).first->second;
      from = std::min(from, range->first);
      r.count -= range->end - r.offset;
      r.offset = range->end;
    }
  }
}

void gap_book::hide_known_aborts(proto::saved_run r) {
  while (const auto range = known_aborts_.first_in(r)) {
    aborted_.add(*range);
    r.count -= range->end - r.offset;
    r.offset = range->end;
  }
}

void gap_book::copied(const proto::backup_page& page) {
  for (const proto::saved_run& r : page.runs) {
    if (!r.is_gap() && known_aborts_.size() != 0) hide_known_aborts(r);
  }
  for (const proto::compaction_mark& mark : page.marks) {
    const proto::compaction_mark most = unpack_mark(mark.stream, highest_.find(mark.stream));
    highest_.set(mark.stream, pack_numbers({std::max(most.compact_to, mark.compact_to),
                                            std::max(most.compacted_offset, mark.compacted_offset),
                                            std::max(most.purged_offset, mark.purged_offset)}));
  }
}

bool gap_book::lacks_deletions(const proto::compaction_mark& mark, std::uint64_t copied_to) {
  if (copied_to == 0) {
    is_clean(mark.stream, mark.compacted_offset);
  } else if (const auto hidden = hidden_from_.find(mark.stream); hidden != hidden_from_.end()) {
    copied_to = std::min(copied_to, hidden->second);
  }
  return mark.purged_offset > std::max(copied_to, offset_in(clean_to_, mark.stream));
}

status gap_book::hide_removed(const proto::saved_run& r, std::uint64_t end) {
  constexpr std::size_t k_ranges_max = 1'000'000;
  end = std::min(end, r.offset + r.count);
  proto::batch_reader reader(r.bytes.span());
  for (std::uint64_t first = r.offset; r.sparse && first < end;) {
    byte_span record;
    const std::uint64_t kept = reader.next(record) ? r.offset + reader.position() - 1 : end;
    if (!reader.ok()) return reader.failure();
    if (first < kept) aborted_.add({r.stream, first, std::min(kept, end)});
    first = kept + 1;
  }
  if (aborted_.size() <= k_ranges_max) return {};
  return error{errc::limit_reached, "the backup would have to note more than a million gaps"};
}

void gap_book::is_clean(std::uint64_t stream, std::uint64_t compacted_offset) {
  clean_to_.set(stream, pack_numbers({compacted_offset}));
  hidden_from_.erase(stream);
}

bool gap_book::lacks_keys(std::uint64_t stream, log_range listed) const {
  const std::uint64_t compact_to = unpack_mark(stream, highest_.find(stream)).compact_to;
  if (compact_to <= listed.lowest.value()) return false;
  const auto open = std::ranges::lower_bound(open_, stream, {}, &proto::saved_range::stream);
  return compact_to >
         (open != open_.end() && open->stream == stream ? open->first : listed.next.value());
}

bool gap_book::is_purged_since_list(std::uint64_t stream) const {
  const std::uint64_t purged = unpack_mark(stream, highest_.find(stream)).purged_offset;
  // lacks_deletions() handles a purge above `clean_to_`.
  return std::min(purged, offset_in(clean_to_, stream)) > offset_in(listed_compacted_, stream);
}

bool gap_book::has_open_below(std::uint64_t position) const {
  return std::ranges::any_of(open_,
                             [position](const auto& one) { return one.position < position; });
}

void gap_book::complete(proto::backup_page& page) const {
  page.open = open_;
  page.aborted = aborted_.all();
  std::size_t count = page.marks.size();  // a vector that grows needs up to three times as much
  for (auto row = highest_.first(); row; row = highest_.after(row->id))
    ++count;
  page.marks.reserve(count);
  for (auto row = highest_.first(); row; row = highest_.after(row->id))
    page.marks.push_back(unpack_mark(row->id, row->text));
}

}  // namespace cairn::backup
