#include "storage/base/cluster_settings.hpp"

#include "storage/base/invalid.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn {
namespace {

using careful_rule = cluster_setting::rule;

std::uint64_t careful_value(const cluster_setting& setting, const flags_by_member& members) {
  std::uint64_t found = 0;
  for (const auto& [node, flags] : members) {
    const std::uint64_t value = flags.value_or(member_flags{}).values.*setting.value;
    if (value == 0 && setting.careful == careful_rule::zero_or_largest) return 0;
    const bool lowers = setting.careful == careful_rule::smallest_above_zero && found != 0;
    if (value != 0) found = lowers ? std::min(found, value) : std::max(found, value);
  }
  return found;
}

/// A member whose bucket rules out this value; empty if there is none.
std::string bucket_against(const cluster_setting& setting, std::uint64_t value,
                           const flags_by_member& members) {
  if (setting.value != &cluster_settings::retention_bytes || value == 0) return {};
  for (const auto& [node, flags] : members) {
    if (flags.value_or(member_flags{}).has_bucket) return node;
  }
  return {};
}

std::optional<settings_conflict> conflict_in(const settings_report& report, std::size_t number) {
  const cluster_setting& setting = k_cluster_settings[number];
  const std::optional<std::uint64_t> set = report.set[number];
  const std::uint64_t applies = set.value_or(careful_value(setting, report.members));
  const std::string reset = fmt::format("'cairn settings reset {}'", setting.name);
  if (const auto node = bucket_against(setting, applies, report.members); !node.empty()) {
    return settings_conflict{
        number,
        fmt::format("{} is set to {}, but does not apply, because node {} has --history-target",
                    setting.name, applies, node),
        "Run " + reset};
  }
  std::map<std::uint64_t, std::string> nodes_by_value;
  bool is_beaten = false;
  for (const auto& member : report.members) {
    const std::optional<member_flags>& flags = member.second;
    if (!flags) continue;
    const std::uint64_t value = flags->values.*setting.value;
    std::string& nodes = nodes_by_value[value];
    nodes += (nodes.empty() ? "" : ", ") + member.first;
    is_beaten |= set && value != applies && (flags->given >> number & 1U) != 0;
  }
  if (nodes_by_value.size() < 2 && !is_beaten) return std::nullopt;
  std::string values;
  for (const auto& [value, nodes] : nodes_by_value)
    values += fmt::format("{}{} on {}", values.empty() ? "" : "; ", value, nodes);
  if (set) {
    return settings_conflict{
        number,
        fmt::format("{} is set to {}, so {} is ignored ({})", setting.name, applies, setting.flag,
                    values),
        fmt::format("Remove {} from the nodes, or run {}", setting.flag, reset)};
  }
  return settings_conflict{
      number,
      fmt::format("{} differs between the nodes ({}), so {} is {}", setting.flag, values,
                  setting.name, applies),
      fmt::format("Correct {}, or remove it and run 'cairn settings set {} VALUE'", setting.flag,
                  setting.name)};
}

}  // namespace

std::optional<std::size_t> setting_number(std::string_view name) {
  const auto* const found = std::ranges::find(k_cluster_settings, name, &cluster_setting::name);
  if (found == k_cluster_settings.end()) return std::nullopt;
  return static_cast<std::size_t>(found - k_cluster_settings.begin());
}

status check_setting(const cluster_setting& setting, std::uint64_t value) {
  const bool allows_zero = setting.careful != careful_rule::largest;
  if (value > setting.most) return invalid("expected at most {}", setting.most);
  if (value >= setting.least || (value == 0 && allows_zero)) return {};
  return invalid("expected {}at least {}s", allows_zero ? "0, or " : "", setting.least / 1000);
}

status check_patch(const settings_patch& patch, const flags_by_member& members) {
  for (const auto& change : patch) {
    const cluster_setting& setting = k_cluster_settings.at(change.first);
    const std::optional<std::uint64_t> value = change.second;
    if (!value) continue;
    if (const status valid = check_setting(setting, *value); !valid)
      return invalid("{} is {}; {}", setting.name, *value, valid.error().detail);
    if (const auto node = bucket_against(setting, *value, members); !node.empty()) {
      return invalid(
          "{} would delete the oldest records, also in the bucket of node {} (--history-target). "
          "To limit the history, use retention_ms",
          setting.name, node);
    }
  }
  return {};
}

cluster_settings settings_in_effect(const set_values& set, const flags_by_member& members) {
  cluster_settings values;
  for (std::size_t i = 0; i < set.size(); ++i) {
    const cluster_setting& setting = k_cluster_settings[i];
    const std::uint64_t value = set[i].value_or(careful_value(setting, members));
    values.*setting.value = bucket_against(setting, value, members).empty() ? value : 0;
  }
  return values;
}

// A round of erasure waits this long, and must not become urgent by that alone.
std::uint64_t undo_window_ms(const cluster_settings& settings) {
  if (settings.erase_within_ms == 0) return settings.undo_ms;
  return std::min(settings.undo_ms, settings.erase_within_ms / 6);
}

bool keeps_less(const cluster_setting& setting, std::uint64_t from, std::uint64_t to) {
  if (setting.least == 0) return to < from;
  return setting.careful == careful_rule::zero_or_largest && to != 0 && (from == 0 || to < from);
}

std::vector<settings_conflict> conflicts_of(const settings_report& report) {
  std::vector<settings_conflict> all;
  for (std::size_t i = 0; i < k_cluster_settings.size(); ++i) {
    if (auto conflict = conflict_in(report, i)) all.push_back(*std::move(conflict));
  }
  return all;
}

}  // namespace cairn
