#include "proto/settings_codec.hpp"

#include "proto/cluster_wire.hpp"
#include "storage/base/invalid.hpp"

namespace cairn::proto {

std::string encode_patch(const settings_patch& patch) {
  v1::SettingsPatch message;
  for (const auto& one : patch) {
    auto* const change = message.add_changes();
    change->set_setting(one.first);
    if (const auto value = one.second) change->set_value(*value);
  }
  return message.SerializeAsString();
}

result<settings_patch> decode_patch(std::string_view body) {
  v1::SettingsPatch message;
  if (!wire::parse(as_byte_span(body), message)) return invalid("not a SettingsPatch");
  settings_patch patch;
  for (const auto& change : message.changes()) {
    if (change.setting() >= k_cluster_settings.size())
      return invalid("no setting has the number {}", change.setting());
    patch[change.setting()] = change.has_value() ? std::optional(change.value()) : std::nullopt;
  }
  if (auto valid = check_patch(patch, {}); !valid) return valid.error();
  return patch;
}

}  // namespace cairn::proto
