#include "actors/state/streams/settings_table.hpp"

#include "proto/settings_codec.hpp"

namespace cairn::actors {
namespace {

status patch_values(std::string_view body, set_values& values) {
  const auto patch = proto::decode_patch(body);
  if (!patch) return patch.error();
  for (const auto& [number, value] : *patch)
    values.at(number) = value;
  return {};
}

}  // namespace

const set_values& settings_table::values() const {
  static const set_values k_none{};
  const set_values* const row = rows_.find(0);
  return row == nullptr ? k_none : *row;
}

append_outcome settings_table::apply(std::string_view body) {
  set_values after = values();
  if (const status done = patch_values(body, after); !done)
    return {.code = done.code(), .detail = done.error().detail};
  if (after == set_values{}) {
    rows_.erase(0);
  } else {
    rows_.put(0, std::move(after));
  }
  return {};
}

// Every change is urgent on a full disk: it frees space, or saves records that would be deleted.
room_use settings_table::use_of(std::string_view body) const {
  set_values after = values();
  return patch_values(body, after) && after != values() ? room_use::frees : room_use::minor;
}

std::string settings_table::format::save(const set_values& values) {
  settings_patch all;
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (values[i]) all[i] = values[i];
  }
  return proto::encode_patch(all);
}

bool settings_table::format::load(std::uint64_t number, std::string_view body, set_values& values) {
  return number == 0 && patch_values(body, values).ok();
}

}  // namespace cairn::actors
