// A store or a keeper that says it is idle changes nothing more.
#include "tests/unit/streams/tiered_streams.hpp"

namespace cairn::testing::idle_test {

void check_work_ends_with_idle(stored_streams& s) {
  REQUIRE_FALSE(s.store->is_idle());
  for (int rounds = 0; !s.store->is_idle(); ++rounds) {
    REQUIRE(rounds < 1000);
    s.work(1);
  }
  const std::uint64_t operations = s.env.operations();
  s.work(30);
  CHECK(s.env.operations() == operations);
  CHECK(s.store->is_idle());
}

TEST_CASE("idle: a deletion makes work due at once, until its space is free") {
  stored_streams s;
  s.fill(400, 4);
  s.work();
  REQUIRE(s.store->is_idle());
  s.delete_junk();
  check_work_ends_with_idle(s);
  CHECK(s.store->counts().freed_bytes > 200 * 500);
}

TEST_CASE("idle: compression is due once the records are old") {
  stored_streams s({.compress_after_ms = 100'000});
  s.fill(200, 1);
  s.work(10);
  REQUIRE(s.store->is_idle());
  s.env.advance_ms(100'000);
  check_work_ends_with_idle(s);
  CHECK(s.store->counts().saved_bytes > 0);
}

TEST_CASE("idle: erasure is due from the time of its round until its result is stored") {
  stored_streams s({.erase_within_ms = 90'000});
  s.work(1);
  s.fill(4, 2);
  s.delete_junk();
  s.work(3);
  REQUIRE(s.store->is_idle());
  s.env.advance_ms(30'000);
  check_work_ends_with_idle(s);
  CHECK(s.store->counts().erasure.erased_to == s.log->range().next);
}

TEST_CASE("idle: uploads are due until the records have left the disk") {
  bucket_test::tiered s;
  s.fill(300, 1);
  s.env.advance_ms(10'000);
  for (int seconds = 0; s.idle_at != s.store->applied() || !s.store->is_idle(); ++seconds) {
    REQUIRE(seconds < 1000);
    s.run(1);
  }
  CHECK(s.counts().record_bytes == 300 * 500);
  CHECK(s.counts().local_from.value() >= 300);
  CHECK_FALSE(s.env.exists(k_first_store));
}

TEST_CASE("idle: a follower is not idle while it expects an upload") {
  bucket_test::tiered s;
  s.run(1);  // the first catalog
  s.keeper->set_leading(false);
  s.fill(10, 1);
  CHECK_FALSE(s.step());
  CHECK(s.idle_at == s.store->applied());
  s.run(10);
  CHECK(s.idle_at == log_index{});
}

}  // namespace cairn::testing::idle_test
