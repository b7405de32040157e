// What has happened in runs, to show that they have tested something.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace cairn::sim {

/// Numbers by group and name. Names are static text.
class counters {
public:
  void add(std::string_view group, std::string_view name, std::uint64_t number = 1) {
    if (number != 0) groups_[group][name] += number;
  }
  void add(const counters& other);

  [[nodiscard]] std::uint64_t of(std::string_view group, std::string_view name) const;
  /// A line for each group, without zeros: "backups: 2 full, 5 incremental".
  [[nodiscard]] std::string text() const;

private:
  std::map<std::string_view, std::map<std::string_view, std::uint64_t>> groups_;
};

}  // namespace cairn::sim
