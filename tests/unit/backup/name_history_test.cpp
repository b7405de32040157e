// The search for streams that had a name between a deletion and the name's holder.
#include "apps/backup/undo/name_history.hpp"

#include "proto/merge_event.hpp"

#include <doctest/doctest.h>

namespace cairn::backup::name_history_test {

using enum name_history::finding;

/// A log with one run in each page. It begins with the deletion of the stream 2.
struct one_run_pages {
  one_run_pages() { add_event(2, {"s", proto::op::remove{}}); }

  void add(proto::saved_run r) {
    r.position = pages.size();
    pages.push_back({.begin = r.position, .end = r.position + 1, .time_ms = 1, .runs = {r}});
  }
  void add_event(std::uint64_t id, const proto::command& c) {
    add({.stream = id, .bytes = proto::encode_write({&c, 1}).payload});
  }
  result<name_history::finding> search() {
    const auto read = [this](const read_request& request) -> result<shared_bytes> {
      const std::uint64_t from = request.as<saved_runs_query>()->from;
      if (from >= pages.size()) return error{errc::unavailable, "no such page"};
      return shared_bytes::from(proto::encode_page(pages[from]));
    };
    return history.search({.id = "c", .read = read});
  }

  std::vector<proto::backup_page> pages;
  name_history history{.name = "s", .time_ms = 100, .holder = 9, .end = 1000, .kept = {2}};
};

TEST_CASE_FIXTURE(one_run_pages, "name history: only a deletion that nothing keeps is a loss") {
  add_event(3, {"s", proto::op::trim{1}});
  add_event(4, {"s2", proto::op::remove{}});
  add_event(5, {.stream = "s", .what = proto::op::remove{}, .only_if = proto::k_merge_event_mark});
  name_history::finding expected = none;
  SUBCASE("nothing else") {}
  SUBCASE("an expiry") {
    add_event(3, {"s", proto::op::expire{200}});
    expected = lost_stream;
  }
  SUBCASE("a deletion that is final") {
    add_event(3, {"s", proto::op::remove{}});
    expected = lost_stream;
  }
  SUBCASE("a deletion that is kept") {
    add_event(3, {"s", proto::op::remove{}});
    history.kept.insert(3);
  }
  add_event(history.holder, {"s", proto::op::trim{1}});  // the search must end here
  const auto found = search();
  REQUIRE(found.ok());
  CHECK((*found == expected));
}

TEST_CASE_FIXTURE(one_run_pages, "name history: events are in doubt only after a lost pack") {
  history.end = 1;
  backup::lost_events{.position = 1, .time_ms = 500}.add_to(pages[0]);
  CHECK((*search() == none));
  history.has_lost_packs = true;
  CHECK((*search() == name_history::finding::lost_events));
}

TEST_CASE_FIXTURE(one_run_pages, "name history: a page that cannot be read is an error") {
  CHECK(search().code() == errc::unavailable);
}

}  // namespace cairn::backup::name_history_test
