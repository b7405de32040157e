// A checkpoint that comes late, or does not fit on the disk, has several run tables.
#include "tests/unit/streams/stored_streams.hpp"

namespace cairn::testing::late_checkpoint_test {

TEST_CASE("store: a late checkpoint does not keep the cleaner from freeing a full disk") {
  stored_streams s;
  s.saves_in_time = false;
  s.fill(200, 1);  // more than six segments
  s.saves_in_time = true;
  for (int i = 0; i < 200; ++i)
    s.write(append_of(std::string(500, 'x'), "junk"));
  s.delete_junk();
  REQUIRE(s.store->save().ok());
  const std::uint64_t full_bytes = s.env.used_bytes();
  s.env.set_capacity_bytes(full_bytes + 3 * k_segment);
  s.work();
  CHECK(s.env.used_bytes() - s.copy_bytes() < full_bytes - 4 * k_segment);
  CHECK(s.store->is_idle());
  CHECK(s.has(s.kept));
}

TEST_CASE("store: a late checkpoint loses nothing to a power cut or a full disk at any step") {
  for (std::uint64_t step = 1, steps = 1; step <= steps + 1; ++step) {
    stored_streams s;
    s.saves_in_time = false;
    s.fill(100, 2);
    const std::uint64_t before = s.env.operations();
    if (step > 1) s.env.stop_at(before + step - 1);
    static_cast<void>(s.store->save());
    if (step == 1) steps = s.env.operations() - before;
    s.env.crash(crash_keep::at_random);
    REQUIRE(s.open().ok());
    REQUIRE(s.has(s.kept));
  }
  stored_streams s;
  s.saves_in_time = false;
  s.fill(100, 2);
  const auto run_files = [&s] {
    return std::ranges::count_if(s.env.names("/log/streams"),
                                 [](const auto& name) { return name.ends_with(".runs"); });
  };
  const std::uint64_t used_bytes = s.env.used_bytes();
  for (std::uint64_t room = 0; run_files() == 0; room += 1024) {
    s.env.set_capacity_bytes(s.env.used_bytes() + room);
    const status saved = s.store->save();
    REQUIRE((saved.ok() || saved.code() == errc::disk_full));
    REQUIRE(room < used_bytes);
  }
  CHECK(run_files() > 2);
  CHECK(run_files() == std::ssize(s.log->streams()->tables()->files));
  CHECK(s.has(s.kept));
}

TEST_CASE("store: the dead bytes of all unsaved tables are counted") {
  stored_streams s;
  const auto dead_bytes_on_full_disk = [&s] {
    s.env.set_capacity_bytes(s.env.used_bytes());
    s.work(5);
    s.env.set_capacity_bytes(std::nullopt);
    std::uint64_t bytes = 0;
    for (const auto& segment : s.log->streams()->all_segments(s.log->log().segments()))
      bytes += segment.dead_bytes;
    return bytes;
  };
  s.saves_in_time = false;
  s.fill(40, 1);
  REQUIRE(dead_bytes_on_full_disk() == 0);  // it takes a checkpoint, but cannot write it
  for (int i = 0; i < 200; ++i)
    s.write(append_of(std::string(500, 'x'), "junk"));
  s.delete_junk();
  CHECK(dead_bytes_on_full_disk() >= 200 * 500);

  // There is room for that checkpoint, but not for the one that has the junk.
  for (std::uint64_t room = 0; s.log->streams()->tables()->files.empty(); room += 1024) {
    s.env.set_capacity_bytes(s.env.used_bytes() + room);
    REQUIRE(s.store->save().code() == errc::disk_full);
  }
  CHECK(dead_bytes_on_full_disk() >= 200 * 500);
}

TEST_CASE("store: each table of a late checkpoint can be rebuilt from the log") {
  stored_streams s;
  s.fill(10, 2);
  REQUIRE(s.store->save().ok());
  s.saves_in_time = false;
  s.fill(100, 2);
  REQUIRE(s.store->save().ok());
  const auto tables = s.log->streams()->tables()->files.all();
  REQUIRE(tables.size() > 3);
  for (const auto& table : tables)
    s.env.put_file(table->path, as_byte_span(std::string(table->info.file_bytes, '\0')));
  REQUIRE(s.open().ok());
  s.work();
  CHECK(s.has(s.kept));
}

}  // namespace cairn::testing::late_checkpoint_test
