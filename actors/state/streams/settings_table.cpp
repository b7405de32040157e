#include "actors/state/streams/settings_table.hpp"

#include "proto/settings_codec.hpp"

#include <utility>

namespace cairn::actors {

append_outcome settings_table::apply(std::string_view body) {
  const auto patch = proto::decode_patch(body);
  if (!patch) return {.code = patch.code(), .detail = patch.error().detail};
  for (const auto& [number, value] : *patch)
    changed_ |= std::exchange(values_.at(number), value) != value;
  return {};
}

// Every change is urgent on a full disk: it frees space, or saves records that would be deleted.
room_use settings_table::use_of(std::string_view body) const {
  settings_table after = *this;
  static_cast<void>(after.apply(body));
  return after.values_ == values_ ? room_use::minor : room_use::frees;
}

void settings_table::take_slice(state_rows& to) {
  if (to.is_full() || !std::exchange(changed_, false)) return;
  settings_patch all;
  for (std::size_t i = 0; i < values_.size(); ++i) {
    if (values_[i]) all[i] = values_[i];
  }
  if (all.empty()) return to.add(row_subkind::settings, 0, std::nullopt);
  to.add(row_subkind::settings, 0, proto::encode_patch(all));
}

bool settings_table::restore(row_subkind subkind, std::uint64_t number, const std::string& body,
                             varint_reader& from) {
  if (subkind != row_subkind::settings) return false;
  if (number != 0 || apply(body).code != errc::none) from.fail();
  changed_ = false;
  return true;
}

}  // namespace cairn::actors
