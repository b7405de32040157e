#include "net/explain/settings_text.hpp"

#include "net/explain/human.hpp"

#include <fmt/format.h>

namespace cairn::console {

std::string setting_text(const cluster_setting& setting, std::uint64_t value) {
  if (value == 0) return setting.least == 0 ? "0 (none)" : "0 (no limit)";
  if (setting.name.ends_with("_ms")) return fmt::format("{} ({})", value, duration_text(value));
  if (setting.name.ends_with("_bytes")) return fmt::format("{} ({})", value, bytes_text(value));
  return std::to_string(value);
}

settings_forecast forecast_settings(const cluster_settings& from, const cluster_settings& to) {
  settings_forecast made;
  for (const cluster_setting& setting : k_cluster_settings) {
    const std::uint64_t before = from.*setting.value;
    const std::uint64_t after = to.*setting.value;
    if (before == after) continue;
    made.lines.push_back(fmt::format("{} will change from {} to {}.", setting.name,
                                     setting_text(setting, before), setting_text(setting, after)));
    if (!keeps_less(setting, before, after)) continue;
    made.deletes = true;
    made.lines.back() += setting.value == &cluster_settings::undo_ms
                             ? " Older removals will become FINAL."
                         : setting.name.starts_with("backup_")
                             ? " Older backups will be DELETED."
                             : " Older records of all streams will be DELETED, except in topics "
                               "with cleanup.policy=compact.";
  }
  return made;
}

}  // namespace cairn::console
