#include "storage/runs/run.hpp"

#include <array>
#include <bit>
#include <tuple>

namespace cairn::storage {
namespace {

constexpr std::array k_run_fields{&run::stream,   &run::offset,       &run::count,   &run::position,
                                  &run::previous, &run::bytes_before, &run::time_ms, &run::term,
                                  &run::index,    &run::at,           &run::size,    &run::cut};

// A plain list has these only after a mark. Each is a zero in too many bytes, which no number is.
constexpr std::array k_wide_fields{&run::removed_bytes, &run::gap_span,   &run::producer_ms,
                                   &run::rest_bytes,    &run::rest_count, &run::previous_rest};
struct list_width {
  std::string_view mark;
  std::size_t wide_fields = 0;  // the first ones
};
constexpr list_width k_with_gaps{{"\x80\x00", 2}, 3};
constexpr list_width k_with_pieces{{"\x80\x80\x00", 3}, k_wide_fields.size()};

// The narrowest, so that older programs read what they could have written.
list_width width_for(std::span<const run> runs) {
  list_width width;
  for (const run& r : runs) {
    if ((r.rest_bytes | r.rest_count | r.previous_rest) != 0) return k_with_pieces;
    if ((r.removed_bytes | r.gap_span | r.producer_ms) != 0) width = k_with_gaps;
  }
  return width;
}

// Small negative differences become small numbers.
std::uint64_t zigzag(std::uint64_t difference) {
  return (difference << 1) ^ (0 - (difference >> 63));
}

// Most take one byte. Searches spend much of their time here.
std::uint64_t take_difference(varint_reader& from) {
  const bool is_short = !from.empty() && static_cast<unsigned char>(from.rest()[0]) < 0x80;
  const std::uint64_t coded =
      is_short ? static_cast<unsigned char>(from.bytes(1)[0]) : from.number();
  return (coded >> 1) ^ (0 - (coded & 1));
}

// Those that are most often wrongly predicted come first, so that their bits fit in one byte.
constexpr std::array k_compact_fields{&run::stream,      &run::size,          &run::offset,
                                      &run::previous,    &run::bytes_before,  &run::time_ms,
                                      &run::index,       &run::position,      &run::at,
                                      &run::count,       &run::term,          &run::cut,
                                      &run::producer_ms, &run::removed_bytes, &run::gap_span,
                                      &run::rest_bytes,  &run::rest_count,    &run::previous_rest};

run predict(const run& before, std::uint64_t stream) {
  run r = before;
  r.position = before.end_position();
  r.at += before.size;
  r.cut = r.removed_bytes = r.gap_span = r.rest_bytes = r.rest_count = r.previous_rest = 0;
  r.checksum = 0;
  if (stream != before.stream) return r;
  r.offset += before.count;
  r.previous = before.position;
  r.bytes_before = before.end_bytes();
  r.previous_rest = before.rest_bytes;
  return r;
}

void encode_compact(std::string& to, std::span<const run> runs) {
  run before;
  std::string differences;
  for (const run& r : runs) {
    const run guess = predict(before, r.stream);
    std::uint64_t differing = 0;
    for (std::size_t i = 0; i < k_compact_fields.size(); ++i) {
      const auto field = k_compact_fields[i];
      if (r.*field == guess.*field) continue;
      differing |= std::uint64_t{1} << i;
      put_numbers(differences, zigzag(r.*field - guess.*field));
    }
    put_numbers(to, differing);
    to += differences;
    differences.clear();
    before = r;
  }
}

bool decode_compact(std::string_view bytes, std::vector<run>& to, std::uint64_t last_stream) {
  varint_reader from(bytes);
  for (run r; !from.empty() && r.stream <= last_stream; to.push_back(r)) {
    const std::uint64_t differing = from.number();
    if (differing >> k_compact_fields.size() != 0) return false;
    const std::uint64_t stream = r.stream + ((differing & 1) != 0 ? take_difference(from) : 0);
    r = predict(r, stream);
    r.stream = stream;
    for (std::uint64_t left = differing & ~std::uint64_t{1}; left != 0; left &= left - 1)
      r.*k_compact_fields[static_cast<std::size_t>(std::countr_zero(left))] +=
          take_difference(from);
  }
  return from.ok();
}

}  // namespace

void encode_runs(std::string& to, std::span<const run> runs, run_coding coding) {
  if (coding == run_coding::compact) return encode_compact(to, runs);
  const list_width width = width_for(runs);
  to += width.mark;
  run before;
  for (const run& r : runs) {
    std::apply([&](auto... field) { put_numbers(to, zigzag(r.*field - before.*field)...); },
               k_run_fields);
    for (const auto field : std::span(k_wide_fields).first(width.wide_fields))
      put_numbers(to, zigzag(r.*field - before.*field));
    if (!r.is_gap()) put_fixed(to, r.checksum);
    before = r;
  }
}

[[gnu::flatten]] bool decode_runs(std::string_view bytes, std::vector<run>& to, run_coding coding,
                                  std::uint64_t last_stream) {
  if (coding == run_coding::compact) return decode_compact(bytes, to, last_stream);
  list_width width;
  for (const list_width& known : {k_with_gaps, k_with_pieces}) {
    if (bytes.starts_with(known.mark)) width = known;
  }
  varint_reader from(bytes.substr(width.mark.size()));
  for (run r; !from.empty() && r.stream <= last_stream; to.push_back(r)) {
    std::apply([&](auto... field) { ((r.*field += take_difference(from)), ...); }, k_run_fields);
    for (const auto field : std::span(k_wide_fields).first(width.wide_fields))
      r.*field += take_difference(from);
    r.checksum = r.is_gap() ? 0 : from.fixed<std::uint32_t>();
  }
  return from.ok();
}

}  // namespace cairn::storage
