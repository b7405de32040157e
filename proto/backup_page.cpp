#include "proto/backup_page.hpp"

#include "proto/command.hpp"
#include "proto/further_settings.hpp"
#include "proto/lost_records.hpp"
#include "proto/record_codec.hpp"

#include <map>

namespace cairn::proto {
namespace {

constexpr std::uint64_t k_page_version = 1;
constexpr std::uint64_t k_later_page_version = 2;
constexpr std::uint64_t k_further_page_version = 3;

/// Reads numbers that are safe to add to each other.
template <class... Numbers>
void take_bounded(varint_reader& from, Numbers&... to) {
  const auto take = [&from] {
    const std::uint64_t number = from.number();
    if (number > k_setting_max) from.fail();
    return number;
  };
  ((to = static_cast<Numbers>(take())), ...);
}

void put_named(std::string& to, std::string_view name, const stream_settings& settings) {
  put_text(to, name);
  for (const stream_setting& setting : k_first_settings)
    put_numbers(to, settings.*setting.value);
}

void take_named(varint_reader& from, std::string& name, stream_settings& settings) {
  name = from.text();
  for (const stream_setting& setting : k_first_settings)
    take_bounded(from, settings.*setting.value);
}

void put_saved(std::string& to, const saved_stream& s) {
  put_named(to, s.name, s.settings);
  put_numbers(to, s.id, s.bounds.lowest.value(), s.bounds.next.value(), s.bytes, s.created_ms,
              s.last_append_ms);
  put_durable_write(to, {.closes = s.durable.closed,
                         .content_type = s.durable.content_type,
                         .seq = s.last_seq,
                         .expiry = s.durable.expiry,
                         .fork = s.durable.fork});
  put_numbers(to, s.cursors.size());
  for (const cursor_info& cursor : s.cursors) {
    put_text(to, cursor.name);
    put_numbers(to, cursor.offset.value());
  }
}

void take_saved(varint_reader& from, saved_stream& s) {
  take_named(from, s.name, s.settings);
  take_bounded(from, s.id, s.bounds.lowest, s.bounds.next, s.bytes, s.created_ms, s.last_append_ms);
  if (s.bounds.lowest > s.bounds.next) from.fail();
  const durable_write d = take_durable_write(from);
  s.durable = {std::string(d.content_type), d.expiry, d.fork, d.closes};
  s.last_seq = d.seq;
  for (std::uint64_t left = from.number(); left > 0 && from.ok(); --left) {
    s.cursors.push_back({std::string(from.text()), record_offset(from.number())});
    if (s.cursors.back().offset > s.bounds.next) from.fail();
  }
}

void for_each_settings(auto& page, const auto& visit) {
  for (auto& one : page.defaults)
    visit(one.second);
  for (auto& s : page.streams)
    visit(s.settings);
}

std::size_t end_of_unusual_in(const backup_page& page) {
  std::size_t end = 0;
  for_each_settings(page, [&end](const auto& one) { end = std::max(end, end_of_unusual(one)); });
  return end;
}

/// The lowest that can hold the page.
std::uint64_t page_version_of(const backup_page& page) {
  if (!page.is_later()) return k_page_version;
  return end_of_unusual_in(page) > k_frozen_settings ? k_further_page_version
                                                     : k_later_page_version;
}

/// False unless the page has further settings, and this program knows them all.
bool take_further(varint_reader& from, backup_page& page) {
  bool known = true;
  for_each_settings(page, [&](stream_settings& one) {
    settings_change change;
    known = known && decode_further(from.text(), change);
    one = changed_by(change, one);
  });
  return known && page_version_of(page) == k_further_page_version;
}

/// Passes on the numbers that version 2 adds at the end, in their order.
template <class Page, class Pass>
void pass_later(Page& page, Pass pass) {
  for (const stream_setting& setting : k_later_settings)
    for_each_settings(page, [&](auto& one) { pass(one.*setting.value); });
  for (auto& r : page.runs)
    pass(r.sparse);
  pass(page.has_transactions);
}

void put_later(std::string& to, const backup_page& page) {
  pass_later(page, [&to](auto number) { put_numbers(to, number); });
  put_numbers(to, page.marks.size());
  for (const compaction_mark& one : page.marks)
    put_numbers(to, one.stream, one.compact_to, one.compacted_offset, one.purged_offset);
  for (const auto* const ranges : {&page.open, &page.aborted}) {
    put_numbers(to, ranges->size());
    for (const saved_range& one : *ranges)
      put_numbers(to, one.stream, one.first, one.end, one.position);
  }
}

void take_later(varint_reader& from, backup_page& page) {
  pass_later(page, [&from](auto& number) { take_bounded(from, number); });
  for (std::uint64_t left = from.number(); left > 0 && from.ok(); --left) {
    compaction_mark& one = page.marks.emplace_back();
    take_bounded(from, one.stream, one.compact_to, one.compacted_offset, one.purged_offset);
  }
  for (auto* const ranges : {&page.open, &page.aborted}) {
    for (std::uint64_t left = from.number(); left > 0 && from.ok(); --left) {
      saved_range& one = ranges->emplace_back();
      take_bounded(from, one.stream, one.first, one.end, one.position);
      if (one.first >= one.end) from.fail();
    }
  }
}

}  // namespace

std::uint64_t backup_page::positions() const {
  std::uint64_t count = 0;
  for (const saved_run& r : runs)
    count += r.positions();
  return std::max<std::uint64_t>(count, 1);
}

bool backup_page::is_later() const {
  return has_transactions || !marks.empty() || !open.empty() || !aborted.empty() ||
         std::ranges::any_of(runs, &saved_run::sparse) ||
         end_of_unusual_in(*this) > k_first_settings.size();
}

bool is_later_page(byte_span bytes) {
  return varint_reader(as_text(bytes)).number() >= k_later_page_version;
}

const stream_setting* newest_further_setting(byte_span bytes) {
  if (varint_reader(as_text(bytes)).number() != k_further_page_version) return nullptr;
  const auto page = decode_page({nullptr, bytes});
  return page ? &k_stream_settings.at(end_of_unusual_in(*page) - 1) : nullptr;
}

record_spread spread_of(const saved_run& r) {
  record_spread spread;
  batch_reader reader(r.bytes.span());
  for (byte_span record; reader.next(record) && reader.position() <= r.count;) {
    spread.end = reader.position();
    if (spread.count++ == 0) spread.first = spread.end - 1;
  }
  return spread;
}

void join_pieces(std::vector<saved_run>& runs) {
  std::map<std::uint64_t, std::size_t> open;               // places in `runs`, by stream
  std::map<std::size_t, std::vector<shared_bytes>> tails;  // by place
  for (saved_run& r : std::exchange(runs, {})) {
    if (const auto found = open.find(r.stream); found != open.end()) {
      saved_run& whole = runs[found->second];
      const std::uint64_t end = whole.offset + whole.count;
      const std::uint64_t more =
          std::min(std::max(r.offset + r.count, end) - end, whole.rest_count);
      const bool follows = r.is_gap() ? r.offset <= end
                                      : r.offset == end && more == r.count &&
                                            is_lost(r.bytes.text()) == is_lost(whole.bytes.text());
      if (follows && more > 0) {
        std::string skip;
        put_skip(skip, more);
        tails[found->second].push_back(r.is_gap() ? shared_bytes::from(std::move(skip)) : r.bytes);
        whole.count += more;
        whole.rest_count -= more;
        whole.sparse |= r.sparse;
        if (!r.is_gap()) continue;
      }
    }
    if (r.rest_count != 0 && !r.is_gap()) open[r.stream] = runs.size();
    runs.push_back(std::move(r));
  }
  for (const auto& [place, parts] : tails) {
    std::string all(runs[place].bytes.text());
    std::size_t size = all.size();
    for (const shared_bytes& part : parts)
      size += part.size();
    all.reserve(size);
    for (const shared_bytes& part : parts)
      all += part.text();
    runs[place].bytes = shared_bytes::from(std::move(all));
  }
}

std::size_t saved_bytes(const saved_stream& s) {
  std::size_t size = 232 + s.name.size() + s.durable.content_type.size() + s.last_seq.size();
  size += 16 * (listed_settings(s.settings).size() - k_frozen_settings);
  for (const cursor_info& cursor : s.cursors)
    size += 12 + cursor.name.size();
  return size;
}

std::string encode_page(const backup_page& page) {
  std::string to;
  const std::uint64_t version = page_version_of(page);
  put_numbers(to, version, page.step, page.begin, page.end, page.cleaned_to, page.time_ms,
              page.next_id, page.last_stream_id, page.streams_max, page.defaults.size(),
              page.streams.size(), page.runs.size());
  for (const auto& [prefix, settings] : page.defaults)
    put_named(to, prefix, settings);
  for (const saved_stream& s : page.streams)
    put_saved(to, s);
  std::size_t size = to.size();
  for (const saved_run& r : page.runs)
    size += 48 + r.bytes.size();
  to.reserve(size);
  for (const saved_run& r : page.runs) {
    put_numbers(to, r.stream, r.offset, r.count, r.position, r.time_ms);
    put_text(to, r.bytes.text());
  }
  if (version >= k_later_page_version) put_later(to, page);
  if (version == k_further_page_version)
    for_each_settings(page, [&to](const auto& one) { put_text(to, encode_further(one)); });
  return to;
}

result<backup_page> decode_page(const shared_bytes& bytes) {
  varint_reader from(bytes.text());
  const std::uint64_t version = from.number();
  const auto newer = [] {
    return error{errc::unsupported, "the page has a newer format; use a newer version of Cairn"};
  };
  if (version > k_further_page_version) return newer();
  backup_page page;
  std::uint64_t defaults = 0;
  std::uint64_t streams = 0;
  std::uint64_t runs = 0;
  take_bounded(from, page.step, page.begin, page.end, page.cleaned_to, page.time_ms, page.next_id,
               page.last_stream_id);
  from.numbers(page.streams_max, defaults, streams, runs);
  if (page.step > restore_step::finish || std::max({defaults, streams, runs / 16}) > k_page_rows)
    from.fail();
  for (; defaults > 0 && from.ok(); --defaults) {
    auto& [prefix, settings] = page.defaults.emplace_back();
    take_named(from, prefix, settings);
  }
  for (; streams > 0 && from.ok(); --streams)
    take_saved(from, page.streams.emplace_back());
  for (; runs > 0 && from.ok(); --runs) {
    saved_run& r = page.runs.emplace_back();
    take_bounded(from, r.stream, r.offset, r.count, r.position, r.time_ms);
    const std::size_t size = from.text().size();
    r.bytes = bytes.slice(bytes.size() - from.rest().size() - size, size);
  }
  if (version >= k_later_page_version) take_later(from, page);
  if (version == k_further_page_version && !take_further(from, page)) return newer();
  for (const saved_run& r : page.runs) {
    if (r.count > r.bytes.size() && !r.sparse) from.fail();
  }
  if (!from.ok() || !from.empty()) return error{errc::corruption, "malformed page of a backup"};
  return page;
}

}  // namespace cairn::proto
