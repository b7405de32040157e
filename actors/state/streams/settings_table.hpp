// The cluster settings that an admin has set.
#pragma once

#include "actors/state/rows/room_use.hpp"
#include "actors/state/rows/row_table.hpp"
#include "storage/base/cluster_settings.hpp"

namespace cairn::actors {

/// Invariant: check_setting() accepts every value. Pure. Owner: one thread at a time.
class settings_table {
public:
  explicit settings_table(table_list& tables)
      : rows_(tables, row_subkind::settings, state_part::other) {}

  [[nodiscard]] const set_values& values() const;

  /// `body` is a v1::SettingsPatch. Changes nothing if it fails.
  [[nodiscard]] append_outcome apply(std::string_view body);
  [[nodiscard]] room_use use_of(std::string_view body) const;

private:
  struct format {
    using rows = std::map<std::uint64_t, set_values>;
    static std::string save(const set_values& values);
    static bool load(std::uint64_t number, std::string_view body, set_values& values);
  };

  row_table<format> rows_;  // number 0, unless nothing is set
};

}  // namespace cairn::actors
