#include "apps/node/data_directory.hpp"

#include "storage/files/retired_file.hpp"
#include "storage/files/whole_file.hpp"
#include "storage/sim/sim_env.hpp"

#include <doctest/doctest.h>

namespace cairn::apps {
namespace {

using testing::sim_env;
using testing::sim_op;

std::string text_of(const std::vector<std::byte>& bytes) {
  return std::string(as_text(byte_span(bytes)));
}

TEST_CASE("data directory: the first start binds it durably to a node and a random cluster") {
  sim_env env;
  node_identity first;
  {
    auto data = data_directory::open(env, "/data", "n1", first_start::alone);
    REQUIRE(data.ok());
    first = data->identity();
    CHECK(first.node_id == "n1");
    CHECK(first.cluster_id.size() == 32);
    CHECK(first.data_id.size() == 32);
    CHECK(first.number == 1);
  }
  env.crash(testing::crash_keep::none);
  auto again = data_directory::open(env, "/data", "n1", first_start::alone);
  REQUIRE(again.ok());
  CHECK(again->identity() == first);
  sim_env other(99);
  CHECK(data_directory::open(other, "/data", "n1", first_start::alone)->identity().cluster_id !=
        first.cluster_id);
}

TEST_CASE("data directory: a joining node has no cluster until it is bound, and then keeps it") {
  sim_env env;
  std::string data_id;
  {
    auto data = data_directory::open(env, "/data", "n4", first_start::join);
    REQUIRE(data.ok());
    CHECK_FALSE(data->identity().is_member());
    CHECK(data->identity().cluster_id.empty());
    data_id = data->identity().data_id;
  }
  env.crash(testing::crash_keep::none);
  {
    // Without --join it does not begin a cluster of its own by accident.
    auto data = data_directory::open(env, "/data", "n4", first_start::alone);
    REQUIRE(data.ok());
    CHECK_FALSE(data->identity().is_member());
    CHECK(data->identity().data_id == data_id);
    REQUIRE(data->bind("c0ffee", 4).ok());
  }
  env.crash(testing::crash_keep::none);
  for (const auto how : {first_start::join, first_start::bootstrap, first_start::alone}) {
    auto data = data_directory::open(env, "/data", "n4", how);
    REQUIRE(data.ok());
    CHECK(data->identity() ==
          node_identity{.node_id = "n4", .data_id = data_id, .cluster_id = "c0ffee", .number = 4});
  }
}

TEST_CASE("data directory: binding that is cut off leaves a joiner or a member") {
  for (std::uint64_t operation = 1; operation < 8; ++operation) {
    CAPTURE(operation);
    sim_env env(operation);
    auto data = data_directory::open(env, "/data", "n4", first_start::join);
    REQUIRE(data.ok());
    env.stop_at(env.operations() + operation);
    const bool bound = data->bind("c0ffee", 4).ok();
    env.crash();
    const auto again = data_directory::open(env, "/data", "n4", first_start::alone);
    REQUIRE(again.ok());
    if (bound) CHECK(again->identity().number == 4);
    CHECK(again->identity().data_id == data->identity().data_id);
    CHECK(again->identity().cluster_id == (again->identity().is_member() ? "c0ffee" : ""));
  }
}

TEST_CASE("data directory: the cluster version never falls, and keeps older programs out") {
  sim_env env;
  const auto open = [&](std::uint32_t version_max) {
    return data_directory::open(env, "/data", "n1", first_start::alone, version_max);
  };
  CHECK(open(1)->identity().cluster_version == 1);
  CHECK(open(3)->identity().cluster_version == 1);
  // Programs of version 1 look only at the format.
  const auto has_format_2 = [&] {
    const auto meta = storage::read_whole_file(env, "/data/meta.toml", 4096);
    return meta->text().find("format = 2") != std::string_view::npos;
  };
  CHECK(has_format_2());
  REQUIRE(open(3)->raise_version(3).ok());
  REQUIRE(open(3)->raise_version(2).ok());
  env.crash(testing::crash_keep::none);
  CHECK_FALSE(has_format_2());
  CHECK(open(2).code() == errc::unsupported);
  CHECK(open(3)->identity().cluster_version == 3);
}

TEST_CASE("data directory: a recovery that is cut off at any write happens wholly or not at all") {
  bool done = false;
  for (std::uint64_t operation = 1; !done; ++operation) {
    REQUIRE(operation < 100);
    sim_env env(operation);
    env.stop_at(operation);
    std::string old_id;
    if (auto data = data_directory::open(env, "/data", "n1", first_start::alone, 1)) {
      old_id = data->identity().cluster_id;
      done = data->begin_recovery().ok();
    }
    env.crash();
    if (old_id.empty()) continue;
    const auto after = data_directory::open_existing(env, "/data");
    REQUIRE(after.ok());
    CHECK(after->identity().recovering == (after->identity().cluster_id != old_id));
    if (done) CHECK(after->identity().recovering);
  }
}

TEST_CASE("data directory: it remembers the latest 16 clusters that it has replaced") {
  sim_env env;
  std::vector<std::string> replaced;
  for (int i = 0; i < 20; ++i) {
    auto data = data_directory::open(env, "/data", "n1", first_start::alone);
    REQUIRE(data.ok());
    CHECK(data->identity().replaced_clusters == replaced);
    const std::string old_id = data->identity().cluster_id;
    const bool replaces = i != 3;
    REQUIRE(data->begin_recovery(replaces).ok());
    CHECK(data->identity().recovered_from == old_id);
    if (replaces) replaced.push_back(old_id);
    if (replaced.size() > 16) replaced.erase(replaced.begin());
  }
}

TEST_CASE("data directory: the file 'retired' keeps cause and detail, and any text retires") {
  sim_env env;
  REQUIRE(env.make_directories("/data").ok());
  const auto read = [&env] { return *storage::read_retired_file(env, "/data"); };
  CHECK_FALSE(read().has_value());
  using enum retirement_cause;
  for (const retirement_cause cause : {copy, replaced, removed, deleted, unknown}) {
    for (const char* const detail : {"", "n2 (at 10.0.0.2:7080): said so"}) {
      REQUIRE(storage::write_retired_file(env, "/data", {cause, detail}).ok());
      env.crash(testing::crash_keep::none);
      CHECK(read().value().cause == cause);
      CHECK(read().value().detail == detail);
    }
  }
  const std::string whole = retirement_facts{copy, "x"}.reason() + std::string(5000, '\0');
  for (std::size_t size = 0; size < whole.size(); size += 1 + size / 100) {
    const std::string_view cut = std::string_view(whole).substr(0, size);
    REQUIRE(storage::replace_whole_file(env, "/data/retired", as_byte_span(cut)).ok());
    CHECK(read().has_value());
  }
  // The directory has no identity, so the file is left over from another node.
  REQUIRE(data_directory::open(env, "/data", "n1", first_start::join).ok());
  CHECK_FALSE(read().has_value());
}

TEST_CASE("data directory: another node id is refused with both names") {
  sim_env env;
  REQUIRE(data_directory::open(env, "/data", "n1", first_start::alone).ok());
  const auto other = data_directory::open(env, "/data", "n2", first_start::alone);
  REQUIRE_FALSE(other.ok());
  CHECK(other.code() == errc::invalid_argument);
  CHECK(other.error().detail.find("n1") != std::string::npos);
  CHECK(other.error().detail.find("n2") != std::string::npos);
}

TEST_CASE("data directory: a second owner is refused while the first one lives") {
  sim_env env;
  auto first = data_directory::open(env, "/data", "n1", first_start::alone);
  REQUIRE(first.ok());
  CHECK(data_directory::open(env, "/data", "n1", first_start::alone).code() == errc::locked);
}

TEST_CASE("data directory: a start that is cut off at any write can be repeated") {
  for (std::uint64_t operation = 1; operation < 20; ++operation) {
    CAPTURE(operation);
    sim_env env(operation);
    env.stop_at(operation);
    (void)data_directory::open(env, "/data", "n1", first_start::alone);
    env.crash();
    CHECK(data_directory::open(env, "/data", "n1", first_start::alone).ok());
  }
}

TEST_CASE("data directory: a lost or damaged identity is not recreated") {
  sim_env env;
  REQUIRE(data_directory::open(env, "/data", "n1", first_start::alone).ok());
  env.erase_file("/data/meta.toml.copy");
  env.put_file("/data/meta.toml", as_byte_span("format = 2\nnode_id = \"n1\"\n"));
  CHECK(data_directory::open(env, "/data", "n1", first_start::alone).code() == errc::corruption);
  env.put_file("/data/meta.toml", as_byte_span("format = 4\n"));
  CHECK(data_directory::open(env, "/data", "n1", first_start::alone).code() == errc::corruption);
  env.put_file("/data/meta.toml", as_byte_span(std::string(100, '\0')));
  CHECK(data_directory::open(env, "/data", "n1", first_start::alone).code() == errc::corruption);
  env.put_file("/data/meta.toml",
               as_byte_span("format = 2\nnode_id = \"n1\"\ndata_id = \"d\"\nnumber = 3\n"));
  CHECK(data_directory::open(env, "/data", "n1", first_start::alone).code() == errc::corruption);
  env.erase_file("/data/meta.toml");
  env.put_file("/data/logs/default/x", as_byte_span("records"));
  CHECK(data_directory::open(env, "/data", "n1", first_start::alone).code() == errc::corruption);
}

TEST_CASE("data directory: any flipped bit in the identity is mended from its copy") {
  sim_env env;
  const auto identity = data_directory::open(env, "/data", "n1", first_start::alone)->identity();
  const auto good = env.bytes("/data/meta.toml");
  for (const char* path : {"/data/meta.toml", "/data/meta.toml.copy"}) {
    for (std::size_t at = 0; at < good.size(); ++at) {
      env.flip_bit(path, at, static_cast<unsigned>(at % 8));
      REQUIRE(data_directory::open_existing(env, "/data")->identity() == identity);
      REQUIRE(env.bytes(path) == good);
    }
  }
}

TEST_CASE("data directory: a copy that an older program may have outdated is not used") {
  sim_env env;
  REQUIRE(data_directory::open(env, "/data", "n1", first_start::alone, 2).ok());
  env.put_file("/data/meta.toml", as_byte_span("format = 2\nnode_id = \"n1\"\ndata_id = \"d\"\n"));
  CHECK(data_directory::open_existing(env, "/data")->identity().data_id == "d");
  env.erase_file("/data/meta.toml");
  CHECK(data_directory::open_existing(env, "/data").code() == errc::not_found);
}

TEST_CASE("data directory: ports.json says where the node listens, and goes with it") {
  sim_env env;
  auto data = data_directory::open(env, "/data", "n1", first_start::alone);
  REQUIRE(data.ok());
  REQUIRE(data->write_ports({.http = "127.0.0.1:1", .grpc = "", .peer = "", .process_id = 7}).ok());
  CHECK(text_of(env.bytes("/data/ports.json")) ==
        "{\"http\":\"127.0.0.1:1\",\"grpc\":null,\"peer\":null,\"pid\":7}\n");
  data->remove_ports();
  CHECK_FALSE(env.exists("/data/ports.json"));
}

TEST_CASE("data directory: ports.json is written on a full disk, too, again and again") {
  sim_env env;
  const listening_ports ports{.http = "127.0.0.1:1", .grpc = "", .peer = "", .process_id = 7};
  const listening_ports longer{.http = "[1111:2222:3333:4444:5555:6666:7777:8888]:65535",
                               .grpc = "",
                               .peer = "",
                               .process_id = 1};
  REQUIRE(data_directory::open(env, "/data", "n1", first_start::alone).ok());
  env.set_capacity_bytes(env.used_bytes());
  for (int life = 0; life < 4; ++life) {
    auto data = data_directory::open(env, "/data", "n1", first_start::alone);
    REQUIRE(data.ok());
    data->remove_ports();  // of the previous run, which was killed
    CHECK_FALSE(env.exists("/data/ports.json"));
    const auto told = data->write_ports(life % 2 == 0 ? ports : longer);
    CHECK_MESSAGE(told.ok(), told.error().detail);
    CHECK(env.exists("/data/ports.json"));
  }
}

TEST_CASE(
    "data directory: ports.json is written even if it was removed before the disk filled up") {
  sim_env env;
  auto data = data_directory::open(env, "/data", "n1", first_start::alone);
  REQUIRE(data.ok());
  const listening_ports ports{.http = "127.0.0.1:1", .grpc = "", .peer = "", .process_id = 7};
  REQUIRE(data->write_ports(ports).ok());
  REQUIRE(env.remove("/data/ports.json").ok());
  env.set_capacity_bytes(env.used_bytes());
  CHECK(data->write_ports(ports).ok());
  CHECK(env.exists("/data/ports.json"));
}

}  // namespace
}  // namespace cairn::apps
