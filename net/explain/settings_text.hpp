// Cluster settings for people. Pure.
#pragma once

#include "storage/base/cluster_settings.hpp"

namespace cairn::console {

/// "60000 (1 min)", "0 (no limit)".
[[nodiscard]] std::string setting_text(const cluster_setting& setting, std::uint64_t value);

struct settings_forecast {
  std::vector<std::string> lines{};  ///< one for each value that changes
  bool deletes = false;              ///< records or backups may go
};

[[nodiscard]] settings_forecast forecast_settings(const cluster_settings& from,
                                                  const cluster_settings& to);

}  // namespace cairn::console
