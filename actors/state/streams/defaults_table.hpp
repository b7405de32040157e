// The settings that new streams get, by the prefix of their names.
#pragma once

#include "actors/state/rows/row_owners.hpp"

namespace cairn::actors {

/// head_rows saves the prefixes. Pure. Owner: one thread at a time.
class defaults_table {
public:
  static constexpr std::size_t k_defaults_max = 1000;

  explicit defaults_table(table_list& tables)
      : owners_(tables, row_subkind::defaults_owner, state_part::other, "prefixes with defaults") {}

  [[nodiscard]] const auto& all() const { return defaults_; }
  /// The settings that a new stream with this name would get.
  [[nodiscard]] stream_settings of(std::string_view name) const;
  /// False: no prefix has a `max_record_bytes`.
  [[nodiscard]] bool may_limit_records() const { return may_limit_records_; }

  /// An empty change removes the prefix. limit_reached, overloaded. @pre the settings are valid.
  [[nodiscard]] append_outcome set(std::string_view prefix, const settings_change& change,
                                   subject_id who);
  /// Adds or replaces a prefix without asking the limits. Its owner stays.
  void put(std::string_view prefix, const stream_settings& settings);

private:
  std::map<std::string, stream_settings, std::less<>> defaults_;
  row_owners owners_;  // by a hash of the prefix
  bool may_limit_records_ = false;
};

}  // namespace cairn::actors
