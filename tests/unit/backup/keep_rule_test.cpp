// Which backups a prune keeps.
#include "apps/backup/archive.hpp"
#include "storage/sim/sim_bucket.hpp"
#include "storage/sim/sim_env.hpp"

#include <doctest/doctest.h>

namespace cairn::backup {
namespace {

using kept_numbers = std::vector<std::uint64_t>;

kept_numbers kept_of(std::initializer_list<unix_ms> days, const keep_rule& keep) {
  testing::sim_env clock;
  testing::sim_bucket bucket(clock);
  const auto to = bucket.open();
  manifest next;
  for (const unix_ms day : days) {
    ++next.number;
    next.taken_ms = (20'000 + day) * 86'400'000;
    next.streams = {*write_parcel(*to, next, {.last_stream_id = next.number}, true)};
    REQUIRE(write_manifest(*to, next).ok());
  }
  REQUIRE(prune(*to, keep, [](auto&) { return status(); }).ok());
  kept_numbers left = *backup_numbers(*to);
  for (const std::uint64_t number : left)
    CHECK(check_present(*read_manifest(*to, number), *to->list("")).ok());
  return left;
}

}  // namespace

TEST_CASE("prune: keeps the first backup of each recent day beside the newest") {
  CHECK(kept_of({0, 0, 1, 1, 3, 3, 3, 3}, {2, 0}) == kept_numbers{7, 8});
  CHECK(kept_of({0, 0, 1, 1, 3, 3, 3, 3}, {2, 1}) == kept_numbers{5, 7, 8});
  CHECK(kept_of({0, 0, 1, 1, 3, 3, 3, 3}, {2, 2}) == kept_numbers{3, 5, 7, 8});
  CHECK(kept_of({0, 0, 1, 1, 3, 3, 3, 3}, {1, 9}) == kept_numbers{1, 3, 5, 8});
}

TEST_CASE("prune: a clock in the wrong year does not take the daily backups") {
  CHECK(kept_of({0, 1, 2, 367}, {1, 2}) == kept_numbers{2, 3, 4});
  CHECK(kept_of({0, 1, 2, -363, 2}, {1, 3}) == kept_numbers{2, 3, 4, 5});
}

}  // namespace cairn::backup
