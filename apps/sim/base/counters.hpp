// What has happened in runs, to show that they have tested something.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace cairn::sim {

/// Numbers by group and name, in the order in which they were first added. Names are static text.
class counters {
public:
  using named = std::pair<std::string_view, std::uint64_t>;

  void add(std::string_view group, std::initializer_list<named> numbers);
  void add(const counters& other);

  /// 0: there is no such counter.
  [[nodiscard]] std::uint64_t of(std::string_view group, std::string_view name) const;
  /// A line for each group: "backups: 2 full, 5 incremental".
  [[nodiscard]] std::string text() const;

private:
  struct group_row {
    std::string_view name;
    std::vector<named> numbers{};
  };

  std::vector<group_row> groups_;
};

}  // namespace cairn::sim
