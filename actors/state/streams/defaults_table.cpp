#include "actors/state/streams/defaults_table.hpp"

#include <fmt/format.h>

namespace cairn::actors {

stream_settings defaults_table::of(std::string_view name) const {
  // The longest prefix wins. It is also a prefix of every text that sorts between it and the name.
  for (auto after = defaults_.upper_bound(name); after != defaults_.begin();
       after = defaults_.upper_bound(name)) {
    const auto& [prefix, settings] = *std::prev(after);
    if (name.starts_with(prefix)) return settings;
    name = {name.begin(), std::ranges::mismatch(name, prefix).in1};
  }
  return {};
}

append_outcome defaults_table::set(std::string_view prefix, const settings_change& change,
                                   subject_id who) {
  const std::uint64_t row =
      checksum64(as_byte_span(prefix)) >> (k_row_kind_bits + k_row_subkind_bits);
  const bool existed = defaults_.erase(std::string(prefix)) > 0;
  if (change == settings_change{}) {
    owners_.set(row, k_no_subject);
    return {};
  }
  if (defaults_.size() >= k_defaults_max)
    return {
        .code = errc::limit_reached,
        .detail = fmt::format("{} prefixes already have defaults; remove some", k_defaults_max)};
  if (!existed) {
    if (auto refused = over_share(owners_.shares(), who, 1, defaults_.size(), k_defaults_max))
      return *std::move(refused);
    owners_.set(row, who);
  }
  put(prefix, changed_by(change, {}));
  return {};
}

void defaults_table::put(std::string_view prefix, const stream_settings& settings) {
  defaults_[std::string(prefix)] = settings;
  may_limit_records_ |= settings.max_record_bytes != 0;
}

}  // namespace cairn::actors
