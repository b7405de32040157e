// A stream's settings after the frozen ones as bytes: cairn.v1.FurtherSettings.
#pragma once

#include "storage/base/stream.hpp"

namespace cairn::proto {

/// Empty if it names no further setting.
[[nodiscard]] std::string encode_further(const settings_change& change);
/// Only those that differ from their defaults.
[[nodiscard]] std::string encode_further(const stream_settings& settings);
/// Adds them to `to`. False: malformed, or this program does not know one of them.
[[nodiscard]] bool decode_further(std::string_view bytes, settings_change& to);

}  // namespace cairn::proto
