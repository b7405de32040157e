// The parameters of a run, all drawn from the seed (swarm testing). Many runs with a few kinds of
// fault each find more bugs than runs with all faults at once.
#pragma once

#include "storage/sim/sim_random.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace cairn::sim {

/// A parameter. Its owner declares it as a constant in namespace `opt`; its address identifies it.
/// An interval is the mean time between two events, in virtual milliseconds; 0 means never.
struct option {
  std::string_view name;
  std::uint64_t default_value = 0;  ///< in a run without faults
  std::uint64_t least = 0;
  const option* most = nullptr;
};

/// A value for each option. One that was not set has its default.
class swarm {
public:
  using setting = std::pair<const option*, std::uint64_t>;

  [[nodiscard]] std::uint64_t operator[](const option& which) const {
    for (const auto& [one, value] : settings_) {
      if (one == &which) return value;
    }
    return which.default_value;
  }
  void set(const option& which, std::uint64_t value);

  /// In the order in which they were first set.
  [[nodiscard]] const std::vector<setting>& settings() const { return settings_; }
  /// Null: none of the settings has this name.
  [[nodiscard]] const option* find(std::string_view name) const;
  /// Names and values in a few lines, without those that are off.
  [[nodiscard]] std::string text() const;

private:
  std::vector<setting> settings_;
};

/// Draws the values of options.
class dice : public testing::sim_random {
public:
  using sim_random::sim_random;

  std::uint64_t between(std::uint64_t least, std::uint64_t most) {
    return least + below(most - least + 1);
  }
  /// Like between() in one of `n` runs; otherwise 0.
  std::uint64_t sometimes(std::uint64_t n, std::uint64_t least, std::uint64_t most) {
    return one_in(n) ? between(least, most) : 0;
  }
  std::uint64_t one_of(std::initializer_list<std::uint64_t> values) {
    return values.begin()[below(values.size())];
  }
};

}  // namespace cairn::sim
