#include "proto/backup_page.hpp"

#include "proto/command.hpp"

namespace cairn::proto {
namespace {

constexpr std::uint64_t k_page_version = 1;
static_assert(k_stream_settings.size() == 5, "another setting needs a new version of the page");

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
  for (const stream_setting& setting : k_stream_settings)
    put_numbers(to, settings.*setting.value);
}

void take_named(varint_reader& from, std::string& name, stream_settings& settings) {
  name = from.text();
  for (const stream_setting& setting : k_stream_settings)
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

}  // namespace

std::uint64_t backup_page::positions() const {
  std::uint64_t count = 0;
  for (const saved_run& r : runs)
    count += r.count;
  return std::max<std::uint64_t>(count, 1);
}

std::size_t saved_bytes(const saved_stream& s) {
  std::size_t size = 200 + s.name.size() + s.durable.content_type.size() + s.last_seq.size();
  for (const cursor_info& cursor : s.cursors)
    size += 12 + cursor.name.size();
  return size;
}

std::string encode_page(const backup_page& page) {
  std::string to;
  put_numbers(to, k_page_version, page.step, page.begin, page.end, page.cleaned_to, page.time_ms,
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
  return to;
}

result<backup_page> decode_page(const shared_bytes& bytes) {
  varint_reader from(bytes.text());
  if (from.number() > k_page_version)
    return error{errc::unsupported, "the page has a newer format; use a newer version of Cairn"};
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
    if (r.count > size) from.fail();
  }
  if (!from.ok() || !from.empty()) return error{errc::corruption, "malformed page of a backup"};
  return page;
}

}  // namespace cairn::proto
