// The work for a page does not depend on the size of its append, or on the number of its segments.
#include "proto/record_walk.hpp"
#include "tests/unit/streams/tiered_streams.hpp"

namespace cairn::testing::page_cost_test {
namespace {

constexpr std::uint32_t k_batch_records = 8000;

std::string value_at(std::uint64_t offset) {
  return fmt::format("{:100}", offset);
}

void append_large_batch(stored_streams& s) {
  proto::batch_encoder encoder;
  for (std::uint32_t i = 0; i < k_batch_records; ++i)
    encoder.append(as_byte_span(value_at(i)), proto::value_kind::json);
  const proto::encoded_records batch = encoder.finish();
  s.write(append_of(batch.payload.text(), "kept", batch.record_count));
  s.seal();
  REQUIRE(s.store->save().ok());
}

actors::stream_reader reader_for(const stored_streams& s) {
  return {s.log->streams(), s.log->reader()};
}

/// The page must have `count` records from `first` on, in at most `pieces`.
void check_page(const stored_streams& s, const read_page& page, std::uint64_t first,
                std::uint64_t count, std::uint64_t pieces) {
  const auto got = reader_for(s).read_history({records_query{.stream = "kept", .page = page}});
  REQUIRE(got.code == errc::none);
  CHECK(actors::payload_bytes(got.reply) <= pieces * storage::k_piece_bytes);
  proto::record_walk walk(got.as<records_reply>().frames, record_offset(first));
  proto::record_view record;
  for (std::uint64_t i = first; i < first + count; ++i)
    REQUIRE((walk.next(record) && as_text(record.value) == value_at(i)));
}

void check_pages(const stored_streams& s) {
  for (std::uint64_t first = 0; first + 100 < k_batch_records; first += 617) {
    check_page(s, {record_offset(first), 1}, first, 1, 1);
    check_page(s, {record_offset(first), 100}, first, 100, 2);
    check_page(s, {record_offset(first), 10'000, 10'400}, first, 100, 2);
  }
  check_page(s, {start_before_end{10}}, k_batch_records - 10, 10, 2);
  check_page(s, {record_offset(0), 10'000}, 0, k_batch_records, 26);
}

TEST_CASE("page cost: only the needed pieces are loaded, from the log, compressed or in a pack") {
  stored_streams s(actors::history_config{.compress_after_ms = 60'000});
  append_large_batch(s);
  check_pages(s);
  s.work(150);
  REQUIRE(s.store->counts().saved_bytes > 0);
  check_pages(s);
  for (std::uint64_t offset = 0; offset < k_batch_records - 400; offset += 617) {
    s.env.fail(sim_op::read, 2, errc::io_error, ".cleaned");  // a second block
    CHECK(s.read(offset, 1).code == errc::none);
    s.env.clear_faults();
  }
  bucket_test::tiered old;
  append_large_batch(old);
  old.run();
  REQUIRE(old.read(0).pack != nullptr);
  check_pages(old);
}

TEST_CASE("page cost: records over the query's limit are not loaded") {
  stored_streams s;
  s.fill(2, 1);
  for (const std::uint64_t limit : {499U, 500U}) {
    const read_request request{records_query{.stream = "kept", .record_bytes_max = limit}};
    CHECK(reader_for(s).read(request, false).code == (limit < 500 ? errc::too_large : errc::none));
  }
}

TEST_CASE("page cost: more segments than stay open take one step, and few are opened again") {
  constexpr std::size_t k_segments = 100;
  stored_streams s;
  for (std::size_t i = 0; i < k_segments; ++i) {
    s.fill(1, 1);
    s.seal();
  }
  REQUIRE(s.open().ok());
  REQUIRE(s.has(s.kept));
  const auto frames_at_once = [&] {
    const auto got = reader_for(s).read({records_query{.stream = "kept"}}, true);
    return got.as<records_reply>().frames.size();
  };
  CHECK(frames_at_once() == k_segments);
  s.env.fail(sim_op::open, 1, errc::io_error, ".index");
  s.env.fail(sim_op::read, 1, errc::io_error, ".index");
  s.env.fail(sim_op::open, k_segments / 2, errc::io_error, ".store");
  s.env.fail(sim_op::read, k_segments + 1, errc::io_error, ".store");
  CHECK(frames_at_once() == k_segments);
  CHECK(s.env.faults_left() == 4);
}

constexpr std::size_t k_tables = 20;

void fill_tables(stored_streams& s, int runs_in_each) {
  for (std::size_t i = 0; i < k_tables; ++i) {
    s.fill(runs_in_each, 1);
    s.seal();
    REQUIRE(s.store->save().ok());
  }
  REQUIRE(s.has(s.kept));
}

TEST_CASE("page cost: cold records that are scattered over many tables take one step") {
  stored_streams s;
  fill_tables(s, 1);
  const read_request request{records_query{.stream = "kept"}};
  for (const unsigned first_cold : {1U, 5U}) {
    s.env.fail(sim_op::read, first_cold, errc::would_block, ".store");
    const auto quick = reader_for(s).read(request, true);
    CHECK(quick.code == errc::would_block);
    CHECK(quick.unread == nullptr);
  }
  s.env.set_reads_cached(false);
  const auto got = reader_for(s).find(request);
  REQUIRE(got.code == errc::none);
  std::string all;
  for (const record_frame& frame : got.as<records_reply>().frames)
    all += frame.payload.text();
  CHECK(all == s.kept);
}

TEST_CASE("page cost: a scattered page ends before a failed read") {
  stored_streams s;
  fill_tables(s, 1);
  s.env.fail(sim_op::read, 5, errc::io_error, ".store");
  const auto got = reader_for(s).find({records_query{.stream = "kept"}});
  REQUIRE(got.code == errc::none);
  CHECK(got.as<records_reply>().frames.size() == 4);
  CHECK(got.as<records_reply>().searched_to == record_offset(4));
}

TEST_CASE("page cost: one step waits for a limited number of scattered runs") {
  stored_streams s;
  fill_tables(s, 8);
  fill_tables(s, 8);
  const auto got =
      reader_for(s).find({records_query{.stream = "kept", .page = {record_offset(0), 1000}}});
  REQUIRE(got.code == errc::none);
  CHECK(got.as<records_reply>().frames.size() == 256);
  CHECK(got.as<records_reply>().searched_to == record_offset(256));
}

TEST_CASE("page cost: much that the page cache has is served before a cold scattered record") {
  stored_streams s;
  append_large_batch(s);
  s.fill(1, 1);
  for (std::size_t i = 0; i < k_tables; ++i) {
    s.seal();
    REQUIRE(s.store->save().ok());
    s.fill(1, 1);
  }
  const read_request request{records_query{.stream = "kept", .page = {record_offset(0), 10'000}}};
  const std::uint64_t all = reader_for(s).read(request, false).as<records_reply>().frames.size();
  s.env.fail(sim_op::read, k_tables, errc::would_block, ".store");
  const auto got = reader_for(s).read(request, true);
  REQUIRE(got.code == errc::none);
  CHECK(got.as<records_reply>().searched_to.value() >= k_batch_records);
  CHECK(got.as<records_reply>().frames.size() < all);
}

TEST_CASE("page cost: many cold runs of one table are left to their segment") {
  stored_streams s;
  fill_tables(s, 9);
  const auto got = reader_for(s).find({records_query{.stream = "kept"}});
  REQUIRE(got.unread != nullptr);
  CHECK(got.unread->read.runs.size() == 9);
}

}  // namespace
}  // namespace cairn::testing::page_cost_test
