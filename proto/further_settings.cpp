#include "proto/further_settings.hpp"

#include "proto/cairn/v1/state.pb.h"

namespace cairn::proto {

// So the last setting that is used says which cluster version all of them need.
static_assert(std::ranges::is_sorted(k_stream_settings, {}, &stream_setting::version));

std::string encode_further(const settings_change& change) {
  v1::FurtherSettings all;
  for (std::size_t i = k_frozen_settings; i < change.size(); ++i) {
    const std::optional<std::uint64_t> value = change[i];
    if (!value) continue;
    v1::FurtherSettings::Setting& one = *all.add_settings();
    one.set_number(static_cast<std::uint32_t>(i));
    one.set_value(*value);
  }
  return all.SerializeAsString();
}

std::string encode_further(const stream_settings& settings) {
  settings_change change;
  for (std::size_t i = k_frozen_settings; i < change.size(); ++i) {
    const auto value = k_stream_settings[i].value;
    if (settings.*value != k_usual_settings.*value) change[i] = settings.*value;
  }
  return encode_further(change);
}

bool decode_further(std::string_view bytes, settings_change& to) {
  v1::FurtherSettings all;
  if (!all.ParseFromString(std::string(bytes))) return false;
  for (const v1::FurtherSettings::Setting& one : all.settings()) {
    if (one.number() < to.size() && one.value() <= k_setting_max) to.at(one.number()) = one.value();
  }
  // Whatever was left out, repeated or frozen makes a difference.
  return encode_further(to) == bytes;
}

}  // namespace cairn::proto
