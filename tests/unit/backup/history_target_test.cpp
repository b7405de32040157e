// A history's directory that is missing, and requests that get no answer.
#include "apps/backup/history_target.hpp"

#include "storage/objects/silence_watch.hpp"
#include "tests/support/temporary_directory.hpp"

#include <doctest/doctest.h>

namespace cairn::backup {

TEST_CASE("history target: a missing directory is not an empty one") {
  testing::temporary_directory home;
  const auto place = *open_history_target(home.file("mount/history"));
  const auto store = *place->open(storage::object_target::patience::background);
  for (const errc code :
       {store->put("a", "1").code(), store->get("a").code(), store->get_range("a", 0, 1).code(),
        store->list("").code(), store->remove("a").code()})
    CHECK(code == errc::invalid_argument);
  REQUIRE(store->create().ok());
  CHECK(store->get("a").code() == errc::not_found);
  CHECK(store->list("")->empty());
  CHECK(store->put("a", "1").ok());
}

TEST_CASE("history target: silence ends with progress, but not with the next request") {
  using std::chrono::seconds;
  using storage::silence_watch;
  const auto at = [](int second) { return silence_watch::clock::time_point(seconds(second)); };
  silence_watch watch;
  {
    silence_watch::request upload(watch, at(1));
    upload.progressed(at(100));
    CHECK(watch.longest(at(102)).count() == 2000);
    silence_watch::request(watch, at(110)).progressed(at(111));
    CHECK(watch.longest(at(120)).count() == 20'000);
    upload.gave_up(at(130));
  }
  CHECK(watch.longest(at(135)).count() == 0);
  silence_watch::request next(watch, at(130));
  CHECK(watch.longest(at(135)).count() == 35'000);
  next.progressed(at(136));
  CHECK(watch.longest(at(136)).count() == 0);
}

}  // namespace cairn::backup
