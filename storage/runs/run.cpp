#include "storage/runs/run.hpp"

#include <array>
#include <tuple>

namespace cairn::storage {
namespace {

constexpr std::array k_run_fields{&run::stream,   &run::offset,       &run::count,   &run::position,
                                  &run::previous, &run::bytes_before, &run::time_ms, &run::term,
                                  &run::index,    &run::at,           &run::size,    &run::cut};

// Small negative differences become small numbers.
std::uint64_t zigzag(std::uint64_t difference) {
  return (difference << 1) ^ (0 - (difference >> 63));
}

}  // namespace

void encode_runs(std::string& to, std::span<const run> runs) {
  run before;
  for (const run& r : runs) {
    std::apply([&](auto... field) { put_numbers(to, zigzag(r.*field - before.*field)...); },
               k_run_fields);
    put_fixed(to, r.checksum);
    before = r;
  }
}

bool decode_runs(std::string_view bytes, std::vector<run>& to) {
  varint_reader from(bytes);
  for (run r; !from.empty(); to.push_back(r)) {
    for (const auto field : k_run_fields) {
      const std::uint64_t coded = from.number();
      r.*field += (coded >> 1) ^ (0 - (coded & 1));
    }
    r.checksum = from.fixed<std::uint32_t>();
  }
  return from.ok();
}

}  // namespace cairn::storage
