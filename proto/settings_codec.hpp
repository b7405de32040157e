// A change of cluster settings as bytes: cairn.v1.SettingsPatch.
#pragma once

#include "storage/base/cluster_settings.hpp"

namespace cairn::proto {

/// The body of an op::patch_settings.
[[nodiscard]] std::string encode_patch(const settings_patch& patch);
/// invalid_argument: malformed, an unknown setting, or a value that its flag refuses.
[[nodiscard]] result<settings_patch> decode_patch(std::string_view body);

}  // namespace cairn::proto
