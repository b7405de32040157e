// Compares the translation of positions with a model that renumbers every record at each recovery.
#include "storage/base/jumps.hpp"

#include "storage/sim/sim_random.hpp"

#include <doctest/doctest.h>
#include <map>

namespace cairn::testing::jumps_test {

struct jumping_log {
  static constexpr std::uint64_t k_lost_max = 5;  // positions that a lost cluster has used

  void append(std::uint64_t count) {
    for (; count > 0; --count, ++end)
      records[end] = end;
  }

  void recover(sim_random& random) {
    const record_offset stable = jumps.before(record_offset(random.below(end + 1)));
    const bool from_stable = !random.one_in(3);
    const std::uint64_t length = k_lost_max + 1 + (from_stable ? end - stable.value() : 0);
    for (std::uint64_t lost = 1; lost <= k_lost_max; ++lost)
      refused.emplace(end + lost, stable.value());
    for (auto& [stored, shown] : records) {
      if (!from_stable || stored < stable.value()) continue;
      refused.emplace(shown + 1, stable.value());  // a reader that has applied this record
      shown += length;
    }
    jumps.add(record_offset(end), record_offset(end + length), stable, from_stable);
    end += length;
  }

  /// The stored position of the first record that a reader gets, or the end.
  [[nodiscard]] std::uint64_t first_from(shown_position position) const {
    const auto first = std::ranges::find_if(
        records, [&](const auto& one) { return one.second >= position.value(); });
    return first == records.end() ? end : first->first;
  }
  [[nodiscard]] std::uint64_t first_from(record_offset position) const {
    const auto first = records.lower_bound(position.value());
    return first == records.end() ? end : first->first;
  }

  void check_records() const {
    std::uint64_t passed = 0;
    for (const auto& [stored, shown] : records) {
      REQUIRE(jumps.shown(record_offset(stored)).value() == shown);
      REQUIRE((jumps.stored(shown_position(shown)) == record_offset(stored)));
      REQUIRE(jumps.stored(shown_position(shown + 1)).has_value());
      REQUIRE(shown >= passed);
      passed = shown + 1;
    }
    for (const auto& [saved, stable] : refused) {
      REQUIRE(!jumps.stored(shown_position(saved)).has_value());
      REQUIRE(first_from(jumps.resume_position(shown_position(saved)).value()) <=
              first_from(record_offset(stable)));
    }
  }

  void check_number(std::uint64_t number) const {
    const record_offset place(number);
    for (const shown_position told : {jumps.shown_limit(place), jumps.shown(jumps.after(place)),
                                      jumps.shown(jumps.before(place))}) {
      REQUIRE(jumps.stored(told).has_value());
      REQUIRE(first_from(told) == first_from(place));
    }
    const shown_position given(number);
    REQUIRE(jumps.stored(jumps.resume_position(given).value()).has_value());
    const auto stored = jumps.stored(given);
    if (!stored) return;
    REQUIRE(first_from(*stored) == first_from(given));
    // A page does not go back, and a retention that ends at the reader's place has not passed it.
    REQUIRE(jumps.shown(*stored).value() >= number);
    REQUIRE(jumps.shown_limit(jumps.lowest(record_offset(first_from(given)))).value() <= number);
  }

  log_jumps jumps;
  std::uint64_t end = 0;
  std::map<std::uint64_t, std::uint64_t> records;  // shown positions, by stored ones
  std::map<std::uint64_t, std::uint64_t> refused;  // saved positions, with the stable one
};

TEST_CASE("jumps: a position keeps its meaning or is refused, through any series of recoveries") {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    CAPTURE(seed);
    sim_random random(seed);
    jumping_log log;
    log.append(1 + random.below(6));
    for (int recoveries = 0; recoveries < 4; ++recoveries) {
      log.recover(random);
      log.append(random.below(4));
      log.check_records();
      for (std::uint64_t number = 0; number <= log.end; ++number)
        log.check_number(number);
    }
  }
}

TEST_CASE("jumps: a recovery can resume at position 0, but a restore cannot") {
  log_jumps recovered;
  recovered.add(record_offset(10), record_offset(1000), {}, true);
  CHECK((recovered.resume_position(shown_position(5)) == shown_position(0)));
  log_jumps restored;
  restored.add({}, record_offset(1000), {}, false);
  CHECK(!restored.resume_position(shown_position(5)).has_value());
}

}  // namespace cairn::testing::jumps_test
